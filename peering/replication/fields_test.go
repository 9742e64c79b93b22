package replication

import (
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// rewriteAsOlderRelease rewrites the cached region eu as a release without properties would have stored it. The entry for knownFields is
// outdated or missing.
func rewriteAsOlderRelease(t *testing.T, path string, v catalog.Version, editFieldsEntry func(*bolt.Bucket) error) {
	t.Helper()
	edit(t, path, func(regions *bolt.Bucket) error {
		b := regions.Bucket([]byte("eu"))
		h, err := parseHead("eu", b.Get(headKey()))
		must.OK(t, err)
		h.version = v
		r := endpointSet("web", 1)
		record, err := proto.Marshal(RecordToPB(&r))
		must.OK(t, err)
		must.OK(t, b.Bucket(recordsBucket()).Put([]byte(r.Key()), addChecksum("eu", string(r.Key()), record)))
		must.OK(t, b.Put(headKey(), addChecksum("eu", string(headKey()), h.bytes())))
		return editFieldsEntry(b)
	})
}

func setWithProperties() catalog.Record {
	r := endpointSet("web", 1)
	r.Set.Properties = &catalog.Properties{Labels: map[string]string{"team": "checkout"}}
	return r
}

func (r *replica) properties(region string) *catalog.Properties {
	record := endpointSet("web", 1)
	if s := r.catalog.Set(region, record.Set.SetKey); s != nil {
		return s.Properties
	}
	return nil
}

// An older release has cached a record without its properties. After the upgrade, the replica serves and relays that partial copy
// while the region is unreachable. It then fetches one full snapshot, and needs no other after the next restart.
func TestPartialCacheOfOlderReleaseIsFetchedAgain(t *testing.T) {
	// The entry under fieldsKey records up to which version the cached records have all known fields. Each case invalidates it.
	for name, editFieldsEntry := range map[string]func(*bolt.Bucket) error{
		"the older release wrote everything": func(b *bolt.Bucket) error { return b.Delete(fieldsKey()) },
		// After a temporary downgrade, the entry for knownFields applies to an earlier version.
		"the older release wrote the latest changes": func(b *bolt.Bucket) error {
			return b.Put(fieldsKey(), addChecksum("eu", string(fieldsKey()), encodeKnownFields(catalog.Version{Epoch: 1, Seq: 1})))
		},
		"the entry for knownFields is damaged": func(b *bolt.Bucket) error { return b.Put(fieldsKey(), []byte("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetwork(t)
			eu := n.region("eu", replicaCount(1), setWithProperties())[0]
			eu.publish(endpointSet("api", 1))
			path := cachePath(t)
			us := n.start("us", "us-0", options{epoch: 1, cache: path})
			us.startEpoch(1)
			await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) && us.properties("eu") != nil })
			us.stop()
			rewriteAsOlderRelease(t, path, eu.Version("eu"), editFieldsEntry)

			// The upgraded replica starts while eu is unreachable.
			n.disconnect("us-0", "eu-0")
			us = n.start("us", "us-0", options{epoch: 1, cache: path})
			us.startEpoch(1)
			web := us.catalog.Service(endpointSet("web", 1).Set.Service)
			if web == nil || us.Version("eu") != eu.Version("eu") || us.properties("eu") != nil {
				t.Fatalf("expected the cached records to be served, without properties, found version %v", us.Version("eu"))
			}
			// A new replica can get eu's records only through us-0.
			n.disconnect("us-1", "eu-0")
			late := n.start("us", "us-1", options{epoch: 1})
			late.startEpoch(1)
			await.True(t, time.Minute, "us-1 gets the partial copy from us-0", func() bool {
				return late.Version("eu") == eu.Version("eu") && late.Partial("eu")
			})
			// Each replica replaces its partial copy once it reaches eu.
			n.reconnect("us-0", "eu-0")
			await.True(t, time.Minute, "us-0 has the properties", func() bool {
				return us.isSyncedWith(eu) && us.properties("eu").Equal(setWithProperties().Set.Properties)
			})
			n.reconnect("us-1", "eu-0")
			await.True(t, time.Minute, "us-1 has the properties", func() bool {
				return late.isSyncedWith(eu) && late.properties("eu").Equal(setWithProperties().Set.Properties)
			})
			late.stop()
			eu.publish(endpointSet("api", 2))
			await.True(t, time.Minute, "a change", func() bool { return us.isSyncedWith(eu) })
			us.stop()

			us = n.start("us", "us-0", options{epoch: 1, cache: path})
			if us.Version("eu") != eu.Version("eu") || us.properties("eu") == nil {
				t.Fatalf("expected a complete cache after the next start, found version %v and %v", us.Version("eu"), us.properties("eu"))
			}
			await.True(t, time.Minute, "synced again", func() bool { return us.isSyncedWith(eu) })
			if got := us.metric("received_snapshots_total", "eu"); got != 0 {
				t.Fatalf("%v snapshots, although nothing was missing", got)
			}
		})
	}
}

// A replica with an older protocol drops the fields that it does not know, so it must not relay to a newer one.
func TestRelayOfOlderReleaseIsNotUsed(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), setWithProperties())[0]
	old := n.start("us", "us-old", options{epoch: 1, protocol: 3})
	old.startEpoch(1)
	await.True(t, time.Minute, "the older one is synced", func() bool { return old.isSyncedWith(eu) })

	// The new replica cannot reach eu, so the old one is its only possible source.
	n.disconnect("us-new", "eu-0")
	current := n.start("us", "us-new", options{epoch: 1, protocol: 4})
	current.startEpoch(1)
	for range 3 { // several failed dials give the new replica the chance to fall back to the relay
		before := current.dials.Load()
		await.True(t, time.Minute, "the new replica dials again", func() bool { return current.dials.Load() > before })
	}
	if v := current.Version("eu"); v != (catalog.Version{}) {
		t.Fatalf("expected nothing of the older sibling, found version %v", v)
	}
	n.reconnect("us-new", "eu-0")
	await.True(t, time.Minute, "the region itself answers", func() bool {
		return current.isSyncedWith(eu) && current.properties("eu") != nil
	})
	if got := old.metric("served_snapshots_total", "eu"); got != 0 {
		t.Fatalf("the older sibling served %v snapshots", got)
	}
}

// A copy of a region is partial if its records may lack fields, because an older release has stored them. The cache must keep that
// mark through deltas and restarts, until a complete snapshot replaces the copy. The cache is reopened after each step.
func TestRegionInTheCacheIsPartialUntilAllOfItIsReplaced(t *testing.T) {
	path := cachePath(t)
	v := func(seq uint64) catalog.Version { return catalog.Version{Epoch: 1, Seq: seq} }
	const partial, complete = true, false
	snapshot := func(seq uint64, partial bool) catalog.Snapshot {
		records := []catalog.Record{setWithProperties(), endpointSet("api", 1)}
		return catalog.Snapshot{Region: "eu", Version: v(seq), Partial: partial, Records: records}
	}
	for _, step := range []struct {
		name        string
		do          func(*Cache)
		wantPartial bool
	}{
		{name: "a complete snapshot", do: func(c *Cache) { c.Reset(snapshot(1, complete)) }, wantPartial: false},
		{name: "a change", do: func(c *Cache) { must.OK(t, c.Apply(catalog.Delta{Region: "eu", Version: v(2)})) }, wantPartial: false},
		{
			name:        "a partial snapshot of the same version is ignored",
			do:          func(c *Cache) { c.Reset(snapshot(2, partial)) },
			wantPartial: false,
		},
		{name: "a newer partial snapshot", do: func(c *Cache) { c.Reset(snapshot(3, partial)) }, wantPartial: true},
		{
			name:        "a delta to a partial copy",
			do:          func(c *Cache) { must.OK(t, c.Apply(catalog.Delta{Region: "eu", Version: v(4)})) },
			wantPartial: true,
		},
		{
			name: "a partial snapshot and a delta in one batch",
			do: func(c *Cache) {
				c.Reset(snapshot(5, partial))
				must.OK(t, c.Apply(catalog.Delta{Region: "eu", Version: v(6)}))
			},
			wantPartial: true,
		},
		{name: "a complete snapshot of the same version", do: func(c *Cache) { c.Reset(snapshot(6, complete)) }, wantPartial: false},
	} {
		c := openTestCache(t, path, noLog)
		c.Load()
		step.do(c)
		must.OK(t, c.Close())
		c = openTestCache(t, path, noLog)
		if held := c.Load(); len(held) != 1 || held[0].Partial != step.wantPartial {
			t.Errorf("%s: expected partial %v, found %+v", step.name, step.wantPartial, held)
		}
		must.OK(t, c.Close())
	}
}
