package replication

import (
	"fmt"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

// The region is in epoch 3, and has published more deltas than the feed keeps (feedDeltas). Each case is the version that a
// receiver holds. The feed returns up to feedBatch following deltas, or false if the receiver needs a snapshot.
func TestFeedResumesWithinHistoryAndOtherwiseRequiresSnapshot(t *testing.T) {
	const currentEpoch = 3
	o := newOrigin("eu", currentEpoch)
	for i := range feedDeltas + 10 {
		o.publish([]catalog.Record{endpointSet("web", i)})
	}
	last := o.Version("eu")
	at := func(epoch, seq uint64) catalog.Version { return catalog.Version{Epoch: epoch, Seq: seq} }
	for name, c := range map[string]struct {
		from       catalog.Version
		wantDeltas int
		wantOK     bool
	}{
		"nothing held":             {from: catalog.Version{}, wantDeltas: 0, wantOK: false},
		"an older epoch":           {from: at(currentEpoch-1, last.Seq), wantDeltas: 0, wantOK: false},
		"next delta was dropped":   {from: at(currentEpoch, last.Seq-feedDeltas-1), wantDeltas: 0, wantOK: false},
		"next delta is the oldest": {from: at(currentEpoch, last.Seq-feedDeltas), wantDeltas: feedBatch, wantOK: true},
		"two behind":               {from: at(currentEpoch, last.Seq-2), wantDeltas: 2, wantOK: true},
		"up to date":               {from: last, wantDeltas: 0, wantOK: true},
		// A receiver with newer data than the feed needs neither deltas nor a snapshot.
		"ahead of the feed": {from: at(currentEpoch, last.Seq+5), wantDeltas: 0, wantOK: true},
		"a newer epoch":     {from: at(currentEpoch+1, 1), wantDeltas: 0, wantOK: true},
	} {
		deltas, ok := o.Feed.DeltasSince("eu", c.from)
		if len(deltas) != c.wantDeltas || ok != c.wantOK {
			t.Errorf("%s: %d deltas, %t; want %d, %t", name, len(deltas), ok, c.wantDeltas, c.wantOK)
		}
		if c.wantDeltas > 0 && !follows(deltas[0].Version, c.from) {
			t.Errorf("%s: the first delta is %s, want the one after the receiver's version", name, deltas[0].Version)
		}
	}
	if n := len(o.Feed.regions["eu"].deltas); n > feedDeltas {
		t.Errorf("%d deltas are kept, want at most %d", n, feedDeltas)
	}
}

// A hundred large deltas exceed a region's memory limit, feedBytes. The feed must keep exactly as many as fit.
func TestFeedLimitsMemory(t *testing.T) {
	large := endpointSet("web", 0)
	large.Set.Endpoints = slices.Repeat(large.Set.Endpoints, 10_000)
	for name, upserts := range map[string][]catalog.Record{
		"many records": slices.Repeat([]catalog.Record{endpointSet("web", 0)}, 10_000),
		"a large one":  {large},
	} {
		feed := newOrigin("eu", firstEpoch).Feed
		d := catalog.Delta{Region: "eu", Upserts: upserts}
		d.Version = feed.Version("eu")
		for range 100 {
			d.Version.Seq++
			feed.Publish(d)
		}
		if kept, fit := len(feed.regions["eu"].deltas), feedBytes/d.Footprint(); kept != fit {
			t.Errorf("%s: expected the %d deltas that fit, found %d", name, fit, kept)
		}
	}
}

// Changed returns a channel that the region's next change closes: a delta, a new epoch, or the removal of the region.
func TestFeedNotifiesSubscribers(t *testing.T) {
	o := newOrigin("eu", firstEpoch)
	for name, change := range map[string]func(){
		"delta":  func() { o.publish(nil) },
		"epoch":  func() { o.startEpoch(2) },
		"forget": func() { o.Forget("eu") },
	} {
		changed := o.Feed.Changed("eu")
		change()
		select {
		case <-changed:
		default:
			t.Errorf("%s: the subscriber was not notified", name)
		}
		if name == "forget" {
			o.startEpoch(1) // recreates the region, because the cases run in random order
		}
		o.Feed.Changed("eu") // subscribing again must be possible after each change
	}
}

// Ten busy regions together exceed feedTotalBytes. The feed must drop their deltas, and keep all those of a quiet region.
func TestFeedSharesMemoryLimitAmongRegions(t *testing.T) {
	large := endpointSet("web", 0)
	large.Set.Endpoints = slices.Repeat(large.Set.Endpoints, 10_000)
	feed := NewFeed(newModel())
	publish := func(region string, record catalog.Record, deltas uint64) {
		feed.Replaced(region, catalog.Version{Epoch: 1, Seq: 1})
		for i := range deltas {
			feed.Publish(catalog.Delta{Region: region, Version: catalog.Version{Epoch: 1, Seq: 2 + i}, Upserts: []catalog.Record{record}})
		}
	}
	const quietDeltas, busyDeltas = 10, 25
	publish("quiet", endpointSet("web", 0), quietDeltas)
	for i := range 10 {
		publish(fmt.Sprint("busy-", i), large, busyDeltas)
	}
	total := 0
	for _, h := range feed.regions {
		for _, d := range h.deltas {
			total += d.Footprint()
		}
	}
	if total > feedTotalBytes || total < feedTotalBytes*9/10 {
		t.Errorf("the feed keeps %d bytes, want just under %d", total, feedTotalBytes)
	}
	if deltas, _ := feed.DeltasSince("quiet", catalog.Version{Epoch: 1, Seq: 1}); len(deltas) != quietDeltas {
		t.Errorf("the quiet region has %d deltas left, want all 10", len(deltas))
	}
	// Once all histories are dropped, the count of bytes must be back at zero.
	feed.Replaced("quiet", catalog.Version{Epoch: 2, Seq: 1})
	for i := range 10 {
		feed.Forget(fmt.Sprint("busy-", i))
	}
	if feed.bytes != 0 {
		t.Errorf("an empty feed counts %d bytes", feed.bytes)
	}
}
