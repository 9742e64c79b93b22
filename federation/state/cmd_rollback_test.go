package state

import (
	"testing"
	"time"
)

func TestNoteRollbackContinuesAsAfterARestore(t *testing.T) {
	f, found := newFixture(t), foundUSWest()
	found.Replica.MaxProtocol = Protocol
	f.accept(found)
	f.accept(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: epoch0.Add(time.Hour)})
	f.refuse(&NoteRollback{Epoch: 2, Started: epoch0}, ErrStale)
	f.accept(&NoteRollback{Epoch: 1, Started: epoch0, Evidence: "region eu holds version 1.9"})
	about := f.s.About()
	if f.s.Publishes() || !about.ObjectsSuspect || about.Protocol != rollbackProtocol || len(f.s.Tokens()) > 0 {
		t.Errorf("got %+v with %d tokens; want a region without tokens that waits for an epoch and for its objects", about, len(f.s.Tokens()))
	}
	f.refuse(&NoteRollback{Epoch: 1, Started: epoch0}, ErrStale)
	f.accept(&SetEpoch{Epoch: 2})
	if !f.s.Publishes() || !f.s.About().RolledBack.Equal(epoch0) {
		t.Errorf("in the new epoch: %+v", f.s.About())
	}
}
