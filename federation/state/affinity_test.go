package state

import (
	"errors"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

func putWithAffinity(seconds uint32) *PutSets {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].AffinitySeconds = seconds
	return cmd
}

// A command's envelope names the oldest protocol version that can read it. Only a set that uses session affinity requires the
// version that introduced that field.
func TestAffinityRequiresProtocol(t *testing.T) {
	for seconds, want := range map[uint32]int{0: MinProtocol, 10800: raftprotocol.Affinity} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithAffinity(seconds))
		if err != nil || env.Version != want {
			t.Errorf("affinity %d: expected protocol %d, found %d, %v", seconds, want, env.Version, err)
		}
	}
}

// Session affinity is refused until the region's only replica is upgraded. Its first use raises the region's protocol.
func TestAffinityIsRefusedWithOlderReplica(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustRefuse(putWithAffinity(60), ErrProtocol) // the fixture's replica supports only protocol 1
	f.mustApply(putWithAffinity(0))
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.Affinity
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithAffinity(60))
	if set := f.state.Set(putWithAffinity(0).Upserts[0].SetKey); set.AffinitySeconds != 60 || f.state.About().Protocol != raftprotocol.Affinity {
		t.Fatalf("got affinity %d and protocol %d, want 60 and raftprotocol.Affinity", set.AffinitySeconds, f.state.About().Protocol)
	}
	f.mustRefuse(putWithAffinity(24*60*60+1), ErrInvalid) // the limit is one day
}

// An envelope that claims protocol 1 but has a newer field must be invalid. It would pass the check for older replicas, and halt
// them.
func TestEnvelopeRejectsNewFieldWithOldProtocol(t *testing.T) {
	env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithAffinity(60))
	if err != nil {
		t.Fatal(err)
	}
	env.Version = MinProtocol
	if _, err := env.Command(); !errors.Is(err, ErrInvalid) {
		t.Fatalf("expected ErrInvalid, found %v", err)
	}
}
