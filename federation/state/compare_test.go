package state

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// ShareSets replaces a set with the state's own pointer only if all fields are equal. completeSet has no zero field, so clearing
// any one field of the set or of its endpoint must prevent that.
func TestShareSetsOnlyIfEqual(t *testing.T) {
	s := NewState()
	own := ptr(completeSet(t))
	s.store(catalog.Record{Set: own})
	shared := func(other catalog.EndpointSet) bool {
		records := []catalog.Record{{Cluster: &catalog.Cluster{}}, {Set: &other}}
		s.ShareSets(records)
		return records[1].Set == own
	}
	if !shared(completeSet(t)) {
		t.Error("an equal set is not shared")
	}
	for field := range reflect.TypeFor[catalog.EndpointSet]().Fields() {
		other := completeSet(t)
		reflect.ValueOf(&other).Elem().FieldByIndex(field.Index).SetZero()
		if shared(other) {
			t.Errorf("a set with another %s is shared", field.Name)
		}
	}
	for field := range reflect.TypeFor[catalog.Endpoint]().Fields() {
		other := completeSet(t)
		reflect.ValueOf(&other.Endpoints[0]).Elem().FieldByIndex(field.Index).SetZero()
		if shared(other) {
			t.Errorf("a set whose endpoint has another %s is shared", field.Name)
		}
	}
}

// sameRecord has a shortcut that avoids encoding. Its result must equal a comparison of the JSON, which earlier releases use, or
// replicas would produce different deltas.
func TestSameRecordMatchesEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := &fixture{t: t, state: NewState(), now: testTime}
		f.mustApply(createUSWest())
		for range 30 {
			before := f.state.clone()
			_, _, _ = f.do(drawCommand(t, f.now)) // many are rejected
			for _, now := range f.state.Own().Records {
				old, _ := before.Record(now.Key())
				if want := bytes.Equal(encodeValue(old), encodeValue(now)); sameRecord(old, now) != want {
					t.Fatalf("%s and %s: expected the same: %v", encodeValue(old), encodeValue(now), want)
				}
			}
		}
	})
}

func checkTombstoneIndex(t *rapid.T, s *State) {
	want := map[catalog.RecordKey]struct{}{}
	for _, o := range s.Objects() {
		if o.Deleted {
			want[objectKey(o.ObjectKey)] = struct{}{}
		}
	}
	if !reflect.DeepEqual(s.tombstones, want) {
		t.Fatalf("the index has the tombstones %v, the state has %v", s.tombstones, want)
	}
}
