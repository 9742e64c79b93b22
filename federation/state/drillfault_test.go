package state

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
)

// Replicas before protocol 19 do not know the Calls field. A drill or a schedule that sets it must require that protocol, and a
// schedule without it must require none.
func TestCallBudgetRequiresTheFailoverProtocol(t *testing.T) {
	drill := versionOf(&StartDrill{Drill: catalog.Drill{Calls: catalog.CallBudget{RecordOnly: true}}})
	schedule := catalog.KindSchedule.ProtocolFor(encodeValue(catalog.Schedule{Calls: catalog.CallBudget{RecordOnly: true}}))
	plain := catalog.KindSchedule.ProtocolFor(encodeValue(catalog.Schedule{}))
	const failoverProtocol, noRequirement = 19, 0
	if drill != failoverProtocol || schedule != failoverProtocol || plain != noRequirement {
		t.Errorf("expected the protocols 19, 19 and 0, found %d, %d and %d", drill, schedule, plain)
	}
}

// Injected faults are newer than drills, so only a drill with a fault requires the newer protocol of its replicas.
func TestDrillFaultRequiresTrafficProtocol(t *testing.T) {
	plain, fault := versionOf(&StartDrill{}), versionOf(&StartDrill{Drill: catalog.Drill{Fault: &traffic.Fault{}}})
	if plain != raftprotocol.Drills || fault != raftprotocol.Traffic {
		t.Errorf("expected the protocols %d and %d, found %d and %d", raftprotocol.Drills, raftprotocol.Traffic, plain, fault)
	}
}
