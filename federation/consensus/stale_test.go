package consensus

import (
	"errors"
	"testing"
)

func TestAReplicaCatchesUpOnceAfterEachDoubt(t *testing.T) {
	var f freshness
	behind := func() error { return errors.New("still replaying") }
	if f.confirm(behind) {
		t.Error("a replica that has just started and cannot catch up counts as up to date")
	}
	if !f.confirm(func() error { return nil }) || !f.confirm(behind) {
		t.Error("expected one confirmation to be enough")
	}
	f.doubt()
	f.confirm(func() error { f.doubt(); return nil })
	if f.confirm(behind) {
		t.Error("a doubt during a confirmation was forgotten")
	}
}
