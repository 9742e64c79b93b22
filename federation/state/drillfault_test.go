package state

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

func TestOnlyDrillsWithAFaultRequireTheTrafficProtocol(t *testing.T) {
	plain, fault := versionOf(&StartDrill{}), versionOf(&StartDrill{Drill: catalog.Drill{Fault: &traffic.Fault{}}})
	if plain != DrillProtocol || fault != TrafficProtocol {
		t.Errorf("expected the protocols %d and %d, found %d and %d", DrillProtocol, TrafficProtocol, plain, fault)
	}
}
