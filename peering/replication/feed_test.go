package replication

import (
	"fmt"
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestFeedResumesWithinHistoryAndOtherwiseRequiresSnapshot(t *testing.T) {
	o := newOrigin("eu", 3)
	for i := range feedDeltas + 10 {
		o.publish([]catalog.Record{set("web", i)})
	}
	last := o.Version("eu")
	at := func(epoch, seq uint64) catalog.Version { return catalog.Version{Epoch: epoch, Seq: seq} }
	for name, c := range map[string]struct {
		from catalog.Version
		n    int
		ok   bool
	}{
		"nothing held":      {at(0, 0), 0, false},
		"an older epoch":    {at(2, last.Seq), 0, false},
		"just forgotten":    {at(3, last.Seq-feedDeltas-1), 0, false},
		"the oldest":        {at(3, last.Seq-feedDeltas), feedBatch, true},
		"the last but two":  {at(3, last.Seq-2), 2, true},
		"everything":        {last, 0, true},
		"more than is here": {at(3, last.Seq+5), 0, true},
		"a newer epoch":     {at(4, 1), 0, true},
	} {
		deltas, ok := o.Feed.DeltasSince("eu", c.from)
		if len(deltas) != c.n || ok != c.ok {
			t.Errorf("%s: %d deltas, %t; want %d, %t", name, len(deltas), ok, c.n, c.ok)
		}
		if c.n > 0 && !follows(deltas[0].Version, c.from) {
			t.Errorf("%s: begins at %s", name, deltas[0].Version)
		}
	}
	if n := len(o.Feed.regions["eu"].deltas); n > feedDeltas {
		t.Errorf("%d deltas remembered", n)
	}
}

func TestFeedLimitsMemory(t *testing.T) {
	large := set("web", 0)
	large.Set.Endpoints = slices.Repeat(large.Set.Endpoints, 10_000)
	for name, upserts := range map[string][]catalog.Record{
		"many records": slices.Repeat([]catalog.Record{set("web", 0)}, 10_000),
		"a large one":  {large},
	} {
		feed, d := newOrigin("eu", 1).Feed, catalog.Delta{Region: "eu", Upserts: upserts}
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

func TestFeedNotifiesSubscribers(t *testing.T) {
	o := newOrigin("eu", 1)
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
			o.startEpoch(1)
		}
		o.Feed.Changed("eu")
	}
}

func TestFeedSharesMemoryLimitAmongRegions(t *testing.T) {
	large := set("web", 0)
	large.Set.Endpoints = slices.Repeat(large.Set.Endpoints, 10_000)
	feed := NewFeed(newModel())
	publish := func(region string, record catalog.Record, deltas uint64) {
		feed.Replaced(region, catalog.Version{Epoch: 1, Seq: 1})
		for i := range deltas {
			feed.Publish(catalog.Delta{Region: region, Version: catalog.Version{Epoch: 1, Seq: 2 + i}, Upserts: []catalog.Record{record}})
		}
	}
	publish("quiet", set("web", 0), 10)
	for i := range 10 {
		publish(fmt.Sprint("busy-", i), large, 25)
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
	if deltas, _ := feed.DeltasSince("quiet", catalog.Version{Epoch: 1, Seq: 1}); len(deltas) != 10 {
		t.Errorf("the quiet region has %d deltas left, want all 10", len(deltas))
	}
	feed.Replaced("quiet", catalog.Version{Epoch: 2, Seq: 1})
	for i := range 10 {
		feed.Forget(fmt.Sprint("busy-", i))
	}
	if feed.bytes != 0 {
		t.Errorf("an empty feed counts %d bytes", feed.bytes)
	}
}
