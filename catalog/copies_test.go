package catalog

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// copyFeeder gives the regions of a catalog copies of one policy that the region "a" writes.
type copyFeeder struct {
	*Catalog
	fail func(...any)
	key  string // signs the copies, unless it is empty
}

var copiedPolicy = ObjectKey{KindPolicy, "shop/checkout"}

func newCopyFeeder(fail func(...any), holders ...string) copyFeeder {
	f := copyFeeder{Catalog: New("own", "own"), fail: fail}
	for _, holder := range holders {
		if err := f.Reset(Snapshot{Region: holder, Version: Version{Epoch: 1, Seq: 1}}, time.Time{}); err != nil {
			fail(err)
		}
	}
	return f
}

// publishCopy replaces a region's copy. Generation 0 removes it.
func (f copyFeeder) publishCopy(holder string, generation uint64) {
	record := Record{
		Object: &Object{ObjectKey: copiedPolicy, Version: ObjectVersion{Generation: generation, Region: "a"}, Spec: []byte("{}")},
	}
	if f.key != "" {
		record.Object = signedBy(f.key, record.Object)
	}
	d := Delta{Region: holder, Version: Version{Epoch: 1, Seq: f.Version(holder).Seq + 1}, Upserts: []Record{record}}
	if generation == 0 {
		d.Upserts, d.Deletes = nil, []RecordKey{record.Key()}
	}
	if err := f.Apply(d, time.Time{}); err != nil {
		f.fail(err)
	}
}

// Region a writes a policy, and b and c forward the same version. Its signature follows. Conditions returns a new pointer after each rebuild, so the
// pointer must stay the same.
func TestForwardedCopiesOfAWriteRebuildNothing(t *testing.T) {
	f := newCopyFeeder(t.Fatal, "own", "a", "b", "c")
	for generation := uint64(1); generation <= 2; generation++ {
		f.key = ""
		f.publishCopy("a", generation)
		f.publishCopy("own", generation)
		before := f.Conditions()
		f.publishCopy("b", generation)
		f.key = "a"
		for _, holder := range []string{"a", "b", "c", "own"} {
			f.publishCopy(holder, generation)
		}
		if f.Conditions() != before {
			t.Errorf("copies of generation %d rebuilt the conditions", generation)
		}
	}
}

// The catalog skips copies that repeat the effective version of an object. After any sequence of copies, its result must still equal
// that of objects.winner, which evaluates all copies again.
func TestSkippingRepeatedCopiesLeavesTheSameWinner(t *testing.T) {
	holders := []string{"own", "a", "b", "c"}
	rapid.Check(t, func(t *rapid.T) {
		f := newCopyFeeder(t.Fatal, holders...)
		if rapid.Bool().Draw(t, "forwarded copies need a signature") {
			f.SetSigners(signers())
		}
		for range 30 {
			// Region a is always the writer, so other holders only forward the object. Generation 0 removes the holder's copy.
			f.key = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "signing key")
			f.publishCopy(rapid.SampledFrom(holders).Draw(t, "holder"), rapid.Uint64Range(0, 3).Draw(t, "generation"))
			got, unsigned := f.Object(copiedPolicy), len(f.UnsignedCopies()) // the full evaluation must change neither
			want := f.objects.winner(copiedPolicy)
			if (got == nil) != (want == nil) || got != nil && got.Version != want.Version {
				t.Fatalf("got %v, want %v", got, want)
			}
			if after := len(f.UnsignedCopies()); after != unsigned {
				t.Fatalf("got %d unsigned copies, but %d after the full evaluation", unsigned, after)
			}
		}
	})
}

func TestSizeFollowsSnapshotsDeltasAndRemovals(t *testing.T) {
	set := func(name string, endpoints int) Record {
		return Record{
			Set: &EndpointSet{
				SetKey:    SetKey{Cluster: "c", Service: ServiceName{Namespace: "n", Name: name}},
				Endpoints: make([]Endpoint, endpoints),
			},
		}
	}
	c, gone := New("own", "own"), set("b", 0)
	expect := func(err error, want size) {
		t.Helper()
		if sets, endpoints := c.Size(); err != nil || sets != want.sets || endpoints != want.endpoints {
			t.Fatalf("got %d sets and %d endpoints, want %+v: %v", sets, endpoints, want, err)
		}
	}
	first := Snapshot{Region: "eu", Version: Version{Epoch: 1, Seq: 1}, Records: []Record{set("a", 2), set("b", 3)}}
	expect(c.Reset(first, time.Time{}), size{sets: 2, endpoints: 2 + 3})

	// The delta grows a to four endpoints, and deletes b.
	delta := Delta{Region: "eu", Version: Version{Epoch: 1, Seq: 2}, Upserts: []Record{set("a", 4)}, Deletes: []RecordKey{gone.Key()}}
	expect(c.Apply(delta, time.Time{}), size{sets: 1, endpoints: 4})

	second := Snapshot{Region: "eu", Version: Version{Epoch: 1, Seq: 9}, Records: []Record{set("a", 4), set("c", 1)}}
	expect(c.Reset(second, time.Time{}), size{sets: 2, endpoints: 4 + 1})

	c.Forget("eu")
	expect(nil, size{sets: 0, endpoints: 0})
}

// Region a holds generation 2 of a policy. UnadoptedObjects lists the policy unless the local region, "own", is known to store
// exactly that generation.
func TestUnadoptedObjects(t *testing.T) {
	f := newCopyFeeder(t.Fatal, "own", "a")
	expect := func(when string, local Version, want int) {
		t.Helper()
		if got := f.UnadoptedObjects("a", local); len(got) != want {
			t.Errorf("%s: got %v, want %d objects", when, got, want)
		}
	}
	f.publishCopy("a", 2)
	expect("not stored", f.Version("own"), 1)
	f.publishCopy("own", 2)
	expect("stored", f.Version("own"), 0)
	// The second argument is the version of the local Raft state. A catalog at another version cannot tell what is stored.
	expect("the catalog lags behind the Raft state", Version{Epoch: 1, Seq: 9}, 1)
	f.publishCopy("own", 3) // a's generation 2 is now the older one
	expect("an older version, which may be a lost write", f.Version("own"), 1)
}
