package drill

import (
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

func TestAPlanIncludesTheVersionsOfAService(t *testing.T) {
	// The parent is only in asia-east. All of its traffic goes to a version with another port.
	parent, version := served("checkout", "asia-east"), served("v2", "eu-central", "us-west")
	for number, s := range map[uint16]*catalog.Service{80: parent, 81: version} {
		s.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: number}}
		for _, b := range s.Backends {
			b.Set.Ports = s.Ports
		}
	}
	backend := traffic.Backend{Service: traffic.Name(version.Name), Port: 81, Weight: 1}
	parent.Versions = map[traffic.Target]*catalog.Service{backend.Target(): version}
	parent.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Backends: []traffic.Backend{backend}}}}

	got := told(MakePlan(newWorld(parent).safety("shop/checkout", catalog.Safety{MinRegions: 1}), evacuation("us-west")))
	if want := "from us-west: us-west(drilled) 100->0 eu-central 0->100"; !strings.Contains(got, want) || strings.Contains(got, "blocks") {
		t.Errorf("want %q and no blocking finding in:\n%s", want, got)
	}
	got = told(MakePlan(newWorld(parent).safety("shop/checkout", catalog.Safety{MinRegions: 2}), evacuation("us-west")))
	if want := "blocks under-min-regions service shop/checkout"; !strings.Contains(got, want) {
		t.Errorf("want %q in:\n%s", want, got)
	}
}
