package state

import (
	"testing"
	"time"
)

func TestNoteRollbackContinuesAsAfterARestore(t *testing.T) {
	f, found := newFixture(t), foundUSWest()
	found.Replica.MaxProtocol = Protocol
	f.accept(found)
	f.accept(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: testTime.Add(time.Hour)})
	f.refuse(&NoteRollback{Epoch: 2, Started: testTime}, ErrStale)
	f.accept(&NoteRollback{Epoch: 1, Started: testTime, Evidence: "region eu holds version 1.9"})
	about := f.s.About()
	if f.s.Publishes() || !about.ObjectsSuspect || about.Protocol != rollbackProtocol || len(f.s.Tokens()) > 0 {
		t.Errorf("got %+v with %d tokens; want a region without tokens that waits for an epoch and for its objects", about, len(f.s.Tokens()))
	}
	f.refuse(&NoteRollback{Epoch: 1, Started: testTime}, ErrStale)
	f.accept(&SetEpoch{Epoch: 2})
	if !f.s.Publishes() || !f.s.About().RolledBack.Equal(testTime) {
		t.Errorf("in the new epoch: %+v", f.s.About())
	}
}
