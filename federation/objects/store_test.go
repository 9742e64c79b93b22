package objects

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// Every object is in one command that Raft accepts, and a change is divided only if it cannot be one command.
func TestBatchesKeepAChangeTogether(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var objects []catalog.Object
		fits := map[uint64]bool{} // by the number of a change, which serves as the generation of its objects
		for change := range uint64(rapid.IntRange(1, 5).Draw(t, "changes")) {
			count, size := rapid.IntRange(1, 9).Draw(t, "objects"), rapid.SampledFrom([]int{1, 1, 1, 100_000, 600_000}).Draw(t, "bytes")
			fits[change] = count*size < state.MaxCommandBytes*9/10
			for i := range count {
				objects = append(objects, catalog.Object{
					Spec:    append([]byte("1"), bytes.Repeat([]byte("0"), size)...),
					Version: catalog.ObjectVersion{Generation: change, HLC: int64(change)*int64(time.Second) + int64(i)},
				})
			}
		}
		batches := batchesOf(rapid.Permutation(objects).Draw(t, "order"))
		batchOf := map[uint64]int{}
		for i, batch := range batches {
			if encoded, _ := json.Marshal(batch); len(batch) == 0 || len(encoded) > state.MaxCommandBytes {
				t.Fatalf("a command has %d objects and %d bytes", len(batch), len(encoded))
			}
			for _, o := range batch {
				if first, seen := batchOf[o.Version.Generation]; seen && first != i && fits[o.Version.Generation] {
					t.Fatalf("change %d is in the commands %d and %d", o.Version.Generation, first, i)
				}
				batchOf[o.Version.Generation] = i
			}
		}
		if got := len(slices.Concat(batches...)); got != len(objects) {
			t.Fatalf("got %d objects, want %d", got, len(objects))
		}
	})
}

func TestBatchesLimitTheNumberOfObjects(t *testing.T) {
	batches := batchesOf(make([]catalog.Object, state.MaxObjects+1))
	if len(batches) != 2 || len(batches[0]) != state.MaxObjects {
		t.Errorf("got %d commands, the first with %d objects", len(batches), len(batches[0]))
	}
}
