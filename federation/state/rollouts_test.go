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
	r := newDrillFixture(t)
	r.accept(put(write(catalog.KindRolloutBallot, "r@us-west", 0)))
	if r.s.About().Protocol != TrafficProtocol {
		t.Errorf("expected protocol %d to be in force, found %d", TrafficProtocol, r.s.About().Protocol)
	}
	r.refuse(put(write(catalog.KindRolloutRun, "r@us-west", 0), write(catalog.KindRolloutBallot, "r@us-west", 0)), ErrConflict)
	r.refuse(put(write(catalog.KindRolloutBallot, "r@eu-central", 0)), ErrInvalid)
	if put(write(catalog.KindOperator, "r@us-west", 0)).validate() == nil {
		t.Error("the command may write other kinds")
	}
	r.accept(put(write(catalog.KindRolloutBallot, "r@us-west", 1)))
	r.s.about.ObjectsSuspect = true // a restored region may have forgotten its final vote
	r.refuse(put(write(catalog.KindRolloutBallot, "r@us-west", 2)), ErrConflict)
}
