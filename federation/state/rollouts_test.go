package state

import (
	"encoding/json"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// A rollout's objects are named ID@REGION. The local region, us-west, may write only its own, only of the rollout kinds, and
// only if it has seen their current generation.
func TestPutRolloutChecksWriterAndGeneration(t *testing.T) {
	write := func(kind catalog.ObjectKind, name string, seen uint64) RolloutWrite {
		return RolloutWrite{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: json.RawMessage(`{}`), Seen: seen}
	}
	put := func(writes ...RolloutWrite) *PutRollout { return &PutRollout{Rollout: "r", Writes: writes} }
	f := newUpgradedFixture(t)
	f.mustApply(put(write(catalog.KindRolloutBallot, "r@us-west", 0)))
	if f.state.About().Protocol != raftprotocol.Traffic {
		t.Errorf("expected protocol %d to be in force, found %d", raftprotocol.Traffic, f.state.About().Protocol)
	}
	// The last argument is the generation that the writer has seen. The ballot is now at generation 1, so 0 is out of date.
	f.mustRefuse(put(write(catalog.KindRolloutRun, "r@us-west", 0), write(catalog.KindRolloutBallot, "r@us-west", 0)), ErrConflict)
	f.mustRefuse(put(write(catalog.KindRolloutBallot, "r@eu-central", 0)), ErrInvalid)
	if put(write(catalog.KindOperator, "r@us-west", 0)).validate() == nil {
		t.Error("an object of another kind passed validation")
	}
	f.mustApply(put(write(catalog.KindRolloutBallot, "r@us-west", 1)))
	f.state.about.ObjectsSuspect = true // a restored region may have forgotten its final vote
	f.mustRefuse(put(write(catalog.KindRolloutBallot, "r@us-west", 2)), ErrConflict)
}
