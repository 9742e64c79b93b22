package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// The sender updates its digest for each change. A receiver that hashes what it was sent must get the same.
func TestDigestEqualsThatOfAReceiver(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sender := newOrigin("eu", firstEpoch)
		sender.Feed.Local = "eu"
		sender.Feed.updateDigests("eu")
		for _, r := range rapid.SliceOfN(genRecord(), 1, 12).Draw(t, "records") {
			sender.publish([]catalog.Record{r})
			if rapid.Bool().Draw(t, "delete") {
				sender.publish(nil, r.Key())
			}
		}
		sent, _ := sender.View.Snapshot("eu")
		received := catalog.Snapshot{Region: "eu", Version: sent.Version}
		for i := range sent.Records {
			// A random record may be invalid. Such a record is never sent, and adds nothing to the digest.
			if r, err := publishedFromPB("eu", overWire(t, RecordToPB(&sent.Records[i]))); err == nil {
				received.Records = append(received.Records, r)
			}
		}
		var receiver digests
		const isLocalRegion = false
		receiver.read(received, isLocalRegion)
		if got, want := sender.Feed.digest("eu", sent.Version), receiver.at(sent.Version); got == nil || got.GetSum() != want.GetSum() {
			t.Fatalf("the sender has the digest %v, and the receiver %v", got, want)
		}
	})
}

func TestForkedAtHashesOnlyForVersionsSinceTheStart(t *testing.T) {
	o := newOrigin("eu", firstEpoch)
	loaded := o.Version("eu")
	other := &pb.Digest{Format: digestFormat, Sum: 1}
	o.publish([]catalog.Record{endpointSet("web", 1)})
	if o.Feed.forkedAt("eu", loaded, other) {
		t.Error("a version that was only loaded counts as forked")
	}
	if o.Feed.digest("eu", o.Version("eu")) != nil {
		t.Error("the region was hashed although the answer did not depend on it")
	}
	if !o.Feed.forkedAt("eu", o.Version("eu"), other) {
		t.Error("another digest at a new version does not count as forked")
	}
}

func (r *replica) keepDigests() {
	ctx, cancel := context.WithCancel(context.Background())
	r.stops = append(r.stops, cancel)
	go func() { panicOn(r.Feed.KeepDigests(ctx)) }()
}

// corrupt changes a replica's copy of a region without changing its version.
func (r *replica) corrupt(region string, records ...catalog.Record) {
	panicOn(r.Reset(catalog.Snapshot{Region: region, Version: r.Version(region), Records: records, Repair: true}))
}

// eu exports the endpoint e1. The test twice corrupts the copy in us, to e2 and then to e3, without changing its version. The
// digests in eu's heartbeats reveal both. The first is repaired at once, and the second only after repairPause.
func TestDigestMismatchIsRepairedAtMostOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		eu, us := n.region("eu", replicaCount(1), endpointSet("web", 1))[0], n.region("us", replicaCount(1))[0]
		eu.keepDigests()
		us.keepDigests()
		type state struct {
			endpoint   string
			diverged   bool
			mismatches float64
		}
		expectAfter := func(d time.Duration, want state) {
			t.Helper()
			time.Sleep(d)
			held, _ := us.catalog.Snapshot("eu")
			got := state{held.Records[0].Set.Endpoints[0].ID, us.link("eu").Diverged, us.metric("digest_mismatches_total", "eu")}
			if got != want {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
		expectAfter(3*time.Second, state{endpoint: "e1"})
		us.corrupt("eu", endpointSet("web", 2))
		expectAfter(3*time.Second, state{endpoint: "e1", mismatches: 1})
		us.corrupt("eu", endpointSet("web", 3))
		expectAfter(3*time.Second, state{endpoint: "e3", diverged: true, mismatches: 2})
		expectAfter(repairPause, state{endpoint: "e1", mismatches: 2})
	})
}
