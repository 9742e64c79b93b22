package state

import (
	"encoding/json"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestPutRolloutChecksWriterAndGeneration(t *testing.T) {
	write := func(kind catalog.ObjectKind, name string, seen uint64) RolloutWrite {
		return RolloutWrite{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: json.RawMessage(`{}`), Seen: seen}
	}
	put := func(writes ...RolloutWrite) *PutRollout { return &PutRollout{Rollout: "r", Writes: writes} }
	f := newDrillFixture(t)
	f.accept(put(write(catalog.KindRolloutBallot, "r@us-west", 0)))
	if f.s.About().Protocol != TrafficProtocol {
		t.Errorf("expected protocol %d to be in force, found %d", TrafficProtocol, f.s.About().Protocol)
	}
	// The last argument is the generation that the writer has seen. The ballot is now at generation 1, so 0 is out of date.
	f.refuse(put(write(catalog.KindRolloutRun, "r@us-west", 0), write(catalog.KindRolloutBallot, "r@us-west", 0)), ErrConflict)
	f.refuse(put(write(catalog.KindRolloutBallot, "r@eu-central", 0)), ErrInvalid)
	if put(write(catalog.KindOperator, "r@us-west", 0)).validate() == nil {
		t.Error("the command may write other kinds")
	}
	f.accept(put(write(catalog.KindRolloutBallot, "r@us-west", 1)))
	f.s.about.ObjectsSuspect = true // a restored region may have forgotten its final vote
	f.refuse(put(write(catalog.KindRolloutBallot, "r@us-west", 2)), ErrConflict)
}
