package objects

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// newestObjects keeps the highest generation of each object. firstObjects limits one Raft command by count and by size.
func TestAdoptDeduplicatesAndBatchesObjects(t *testing.T) {
	object := func(name string, generation uint64, size int) catalog.Object {
		return catalog.Object{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: name},
			Spec: make([]byte, size), Version: catalog.ObjectVersion{Generation: generation}}
	}
	const small, large = 1, 900 << 10 // bytes; two large objects exceed a batch
	got := newestObjects([]catalog.Object{object("x", 1, small), object("y", 4, small), object("x", 3, small), object("x", 2, small)})
	if len(got) != 2 || got[0].Version.Generation != 3 || got[1].Name != "y" {
		t.Errorf("expected x at generation 3 and y, found %v", got)
	}
	if n := len(firstObjects(make([]catalog.Object, state.MaxObjects+1))); n == 0 || n > state.MaxObjects {
		t.Errorf("expected 1 to MaxObjects objects in a command, found %d", n)
	}
	if n := len(firstObjects([]catalog.Object{object("x", 1, large), object("y", 1, large)})); n != 1 {
		t.Errorf("a command of %d large objects, expected 1", n)
	}
}

// Other regions accept forwarded objects when the signatures arrive, so these must all be in the last command.
func TestSignaturesAreAdoptedTogetherAndAfterTheirObjects(t *testing.T) {
	var remaining []catalog.Object // in the order of their keys
	for part := range catalog.SignatureParts {
		remaining = append(remaining, catalog.Object{ObjectKey: catalog.SignatureKey("west", part), Spec: make([]byte, catalog.MaxSpec)})
	}
	for range 40 { // too much for one command
		remaining = append(remaining, catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "trafficpolicy"}, Spec: make([]byte, 50<<10)})
	}
	for i := range remaining {
		remaining[i].Version.Generation = uint64(i) // makes each object identifiable
	}
	isSignature := func(o catalog.Object) bool { return o.Kind == catalog.KindSignature }
	for len(remaining) > 0 {
		command := firstObjects(remaining)
		remaining = slices.DeleteFunc(slices.Clone(remaining), func(o catalog.Object) bool {
			return slices.ContainsFunc(command, func(adopted catalog.Object) bool { return adopted.Version == o.Version })
		})
		if slices.ContainsFunc(command, isSignature) && len(remaining) > 0 {
			t.Fatalf("a signature was adopted before %d other objects", len(remaining))
		}
	}
}
