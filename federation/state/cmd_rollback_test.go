package state

import (
	"testing"
	"time"
)

func TestNoteRollbackContinuesAsAfterARestore(t *testing.T) {
	r, found := newFixture(t), foundUSWest()
	found.Replica.MaxProtocol = Protocol
	r.accept(found)
	r.accept(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: epoch0.Add(time.Hour)})
	r.refuse(&NoteRollback{Epoch: 2, Started: epoch0}, ErrStale)
	r.accept(&NoteRollback{Epoch: 1, Started: epoch0, Evidence: "region eu holds version 1.9"})
	about := r.s.About()
	if r.s.Publishes() || !about.ObjectsSuspect || about.Protocol != rollbackProtocol || len(r.s.Tokens()) > 0 {
		t.Errorf("got %+v with %d tokens; want a region without tokens that waits for an epoch and for its objects", about, len(r.s.Tokens()))
	}
	r.refuse(&NoteRollback{Epoch: 1, Started: epoch0}, ErrStale)
	r.accept(&SetEpoch{Epoch: 2})
	if !r.s.Publishes() || !r.s.About().RolledBack.Equal(epoch0) {
		t.Errorf("in the new epoch: %+v", r.s.About())
	}
}
