package imports

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"

	"github.com/federator/federator/catalog"
)

// Another controller can delete an object between its write and the Event about that write.
func TestDeletedObjectGetsNoEvent(t *testing.T) {
	for uid, want := range map[types.UID]int{"uid-1": 1, "": 0} { // a deleted object has no UID
		recorder := record.NewFakeRecorder(1)
		e := newEvents("federator-system", "replica-0", func(string, catalog.ServiceName) types.UID { return uid })
		e.recorder = recorder
		e.note(checkout, Note{Reason: "Imported"})
		if got := len(recorder.Events); got != want {
			t.Errorf("an object with the UID %q got %d Events, want %d", uid, got, want)
		}
	}
}
