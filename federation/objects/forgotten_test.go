package objects

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// A stored object is dropped if the region that wrote it no longer has it. That is certain only once the writer has signed its
// objects in its current epoch, and after the write.
//
// The writer, east, is in epoch 2. The local region stores generation 2 of a policy that east wrote at second 100.
func TestForgotten(t *testing.T) {
	policy := func(generation uint64) catalog.Object {
		return catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/a"},
			Version:   catalog.ObjectVersion{Generation: generation, HLC: time.Unix(100, 0).UnixNano(), Region: "east"},
		}
	}
	for _, c := range []struct {
		name           string
		signedInEpoch  int
		signedAtSecond uint64
		atWriter       []catalog.Object
		deleted        bool
		wantDropped    bool
	}{
		{name: "the writer lacks it", signedInEpoch: 2, signedAtSecond: 101, wantDropped: true},
		{
			name:           "the writer has an older version",
			signedInEpoch:  2,
			signedAtSecond: 101,
			atWriter:       []catalog.Object{policy(1)},
			wantDropped:    true,
		},
		{name: "the writer has it", signedInEpoch: 2, signedAtSecond: 101, atWriter: []catalog.Object{policy(2)}},
		{name: "the writer has a newer version", signedInEpoch: 2, signedAtSecond: 101, atWriter: []catalog.Object{policy(3)}},
		{name: "the writer is still recovering its objects", signedInEpoch: 1, signedAtSecond: 101},
		{name: "the write may still be on the stream", signedInEpoch: 2, signedAtSecond: 99},
		{name: "the writer has swept the tombstone", signedInEpoch: 2, signedAtSecond: 101, deleted: true},
	} {
		signature := catalog.Object{
			ObjectKey: catalog.SignatureKey("east", 0),
			// The generation of a signature is its time in milliseconds.
			Version: catalog.ObjectVersion{Generation: c.signedAtSecond * 1000, Region: "east"},
			Spec:    fmt.Appendf(nil, `{"epoch": %d}`, c.signedInEpoch),
		}
		stored := policy(2)
		stored.Deleted = c.deleted
		const currentEpoch = 2
		lost := forgotten("east", currentEpoch, time.Time{}, append(c.atWriter, signature), []*catalog.Object{&stored})
		if dropped := len(lost) > 0; dropped != c.wantDropped {
			t.Errorf("%s: dropped is %t, want %t", c.name, dropped, c.wantDropped)
		}
	}
}
