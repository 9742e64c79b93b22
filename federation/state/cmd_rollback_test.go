package state

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog/raftprotocol"
)

// A region in epoch 1 finds that it was started from an old copy of its data. It must drop its tokens, and publish nothing until
// it has a new epoch. A note for another epoch, and a second note, are stale.
func TestNoteRollbackContinuesAsAfterARestore(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: testTime.Add(time.Hour)})
	f.mustRefuse(&NoteRollback{Epoch: 2, Started: testTime}, ErrStale)
	f.mustApply(&NoteRollback{Epoch: 1, Started: testTime, Evidence: "region eu holds version 1.9"})
	about := f.state.About()
	// ObjectsSuspect means that the objects must be refilled from other regions. The note raises the protocol to the one it requires.
	if f.state.Publishes() || !about.ObjectsSuspect || about.Protocol != raftprotocol.Rollback || len(f.state.Tokens()) > 0 {
		t.Errorf("got %+v with %d tokens; want a region without tokens that waits for an epoch and for its objects",
			about, len(f.state.Tokens()))
	}
	f.mustRefuse(&NoteRollback{Epoch: 1, Started: testTime}, ErrStale)
	f.mustApply(&SetEpoch{Epoch: 2})
	if !f.state.Publishes() || !f.state.About().RolledBack.Equal(testTime) {
		t.Errorf("in the new epoch: got %+v, want a region that publishes, and remembers the time of the rollback", f.state.About())
	}
}
