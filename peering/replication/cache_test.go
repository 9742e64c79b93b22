package replication

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// noLog makes openTestCache record no log.
var noLog *bytes.Buffer

func openTestCache(t interface {
	Fatal(...any)
	Helper()
}, path string, log *bytes.Buffer) *Cache {
	t.Helper()
	cfg := CacheConfig{Interval: time.Millisecond}
	if log != nil {
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	}
	c, err := OpenCache(path, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func sorted(all []catalog.Snapshot) []catalog.Snapshot {
	slices.SortFunc(all, func(a, b catalog.Snapshot) int { return strings.Compare(a.Region, b.Region) })
	for _, s := range all {
		slices.SortFunc(s.Records, func(a, b catalog.Record) int { return strings.Compare(string(a.Key()), string(b.Key())) })
	}
	return all
}

// Two regions publish random changes, both to the cache and to an in-memory model, while the cache is flushed and reopened at
// random. At the end, a reopened cache must hold the same snapshots as the model.
func TestCacheKeepsFlushedStateAcrossRestarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "cache")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, "imports.db")
		c := openTestCache(t, path, noLog)
		want := newModel()
		tee := &Tee{View: want, Cache: c, Now: time.Now}
		origins := map[string]*origin{}
		for _, region := range []string{"eu", "us"} {
			o := newOrigin(region, firstEpoch)
			origins[region] = o
			o.Tee = &Tee{View: tee.View, Feed: o.Feed, Cache: c, Now: time.Now}
			o.startEpoch(firstEpoch) // sends an empty snapshot to the model and the cache
		}
		for range rapid.IntRange(0, 20).Draw(t, "steps") {
			o := origins[rapid.SampledFrom([]string{"eu", "us"}).Draw(t, "region")]
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0: // restart
				must.OK(t, c.Close())
				c = openTestCache(t, path, noLog)
				origins["eu"].Cache, origins["us"].Cache = c, c
			case 1:
				must.OK(t, c.Flush())
			case 2: // the region is removed, and joins again
				epoch := o.Version(o.region).Epoch
				o.Forget(o.region)
				o.startEpoch(epoch + 1)
			default:
				mutate(t, o)
			}
		}
		must.OK(t, c.Close())
		c = openTestCache(t, path, noLog)
		got := sorted(c.Load())
		must.OK(t, c.Close())
		for i, region := range slices.Sorted(maps.Keys(origins)) {
			s, _ := want.Snapshot(region)
			if len(s.Records) == 0 {
				s.Records = nil // DeepEqual tells an empty slice from nil
			}
			if i >= len(got) || !reflect.DeepEqual(got[i], s) {
				t.Fatalf("got %+v\nwant %+v", got, s)
			}
		}
	})
}

// A copy of the open file stands for the disk after a crash. It must have the flushed version 1.2, and nothing of the later change.
func TestCacheStaysConsistentAfterCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "imports.db")
	c := openTestCache(t, path, noLog)
	o := newOrigin("eu", firstEpoch) // starts at version 1.1, and each publish adds one to the sequence
	o.Cache = c
	o.publish([]catalog.Record{endpointSet("web", 1)})
	// The cache was attached after the origin's first snapshot, so it needs one of the current version before it can follow deltas.
	c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 2}, Records: []catalog.Record{endpointSet("web", 1)}})
	must.OK(t, c.Flush())
	o.publish([]catalog.Record{endpointSet("web", 2), endpointSet("api", 2)})
	crashed := filepath.Join(t.TempDir(), "imports.db")
	copyFile(t, path, crashed)
	must.OK(t, c.Close())
	got := openTestCache(t, crashed, noLog)
	defer got.Close()
	all := got.Load()
	if len(all) != 1 || all[0].Version.Seq != 2 || !reflect.DeepEqual(all[0].Records, []catalog.Record{endpointSet("web", 1)}) {
		t.Fatalf("got %+v, want version 1.2 with only the first record of web", all)
	}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// populatedCache makes a cache file with two regions.
func populatedCache(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "imports.db")
	c := openTestCache(t, path, noLog)
	for _, region := range []string{"eu", "us"} {
		var records []catalog.Record
		for i := range 50 {
			records = append(records, endpointSet(region+string(rune('a'+i%26))+string(rune('a'+i/26)), i))
		}
		c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 7}, Records: records})
	}
	must.OK(t, c.Close())
	return path
}

// The cache has the regions eu and us. "usaa" is a service of us, so damage to its record leaves eu intact.
func TestCacheRenamesDamagedFileAndKeepsIntactRegions(t *testing.T) {
	for name, c := range map[string]struct {
		damage        func(t *testing.T, path string)
		intactRegions int
	}{
		"garbage": {
			damage:        func(t *testing.T, p string) { must.OK(t, os.WriteFile(p, bytes.Repeat([]byte("no"), 9000), 0o600)) },
			intactRegions: 0,
		},
		"100 bytes left": {damage: func(t *testing.T, p string) { must.OK(t, os.Truncate(p, 100)) }, intactRegions: 0},
		"truncated": {
			damage:        func(t *testing.T, p string) { must.OK(t, os.Truncate(p, 3*int64(os.Getpagesize()))) },
			intactRegions: 0,
		},
		"a record with a wrong checksum": {
			damage: func(t *testing.T, p string) {
				b, err := os.ReadFile(p)
				must.OK(t, err)
				// Corrupt every copy of the text, including those in free pages.
				must.OK(t, os.WriteFile(p, bytes.ReplaceAll(b, []byte("usaa"), []byte("usab")), 0o600))
			},
			intactRegions: 1,
		},
		"a lost record": {
			damage: func(t *testing.T, p string) {
				edit(t, p, func(regions *bolt.Bucket) error {
					r := endpointSet("usaa", 0)
					return regions.Bucket([]byte("us")).Bucket(recordsBucket()).Delete([]byte(r.Key()))
				})
			},
			intactRegions: 1,
		},
		"a record that breaks the rules": {
			damage: func(t *testing.T, p string) {
				edit(t, p, func(regions *bolt.Bucket) error {
					r := endpointSet("usaa", 0)
					r.Set.Endpoints[0].Weight = 0
					b, err := proto.Marshal(RecordToPB(&r))
					must.OK(t, err)
					return regions.Bucket([]byte("us")).Bucket(recordsBucket()).Put([]byte(r.Key()), addChecksum("us", string(r.Key()), b))
				})
			},
			intactRegions: 1,
		},
		"another schema": {
			damage: func(t *testing.T, p string) {
				edit(t, p, func(regions *bolt.Bucket) error {
					return regions.Tx().Bucket(metaBucket()).Put(schemaKey(), []byte("99"))
				})
			},
			intactRegions: 0,
		},
		"three earlier attempts to open it crashed": {
			damage:        func(t *testing.T, p string) { must.OK(t, os.WriteFile(p+".opening", []byte("3"), 0o600)) },
			intactRegions: 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := populatedCache(t)
			c.damage(t, path)
			var log bytes.Buffer
			cache := openTestCache(t, path, &log)
			if got := cache.Load(); len(got) != c.intactRegions || c.intactRegions == 1 && got[0].Region != "eu" {
				t.Fatalf("got %d regions, want %d", len(got), c.intactRegions)
			}
			if !strings.Contains(log.String(), "damaged") {
				t.Fatalf("no warning: %s", log.String())
			}
			if leftovers, _ := filepath.Glob(path + ".damaged-*"); len(leftovers) != 1 {
				t.Fatalf("%d files were renamed, want 1", len(leftovers))
			}
			must.OK(t, cache.Close())
			log.Reset()
			cache = openTestCache(t, path, &log)
			defer cache.Close()
			if log.Len() > 0 || len(cache.Load()) != c.intactRegions {
				t.Fatalf("want the new file to load the intact regions without a warning, got the log: %s", log.String())
			}
		})
	}
}

func edit(t *testing.T, path string, change func(regions *bolt.Bucket) error) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	must.OK(t, err)
	defer db.Close()
	must.OK(t, db.Update(func(tx *bolt.Tx) error { return change(tx.Bucket(regionsBucket())) }))
}

func TestCacheInUseIsAnErrorAndIsLeftAlone(t *testing.T) {
	path := populatedCache(t)
	c := openTestCache(t, path, noLog)
	defer c.Close()
	if _, err := OpenCache(path, CacheConfig{}); err == nil {
		t.Fatal("the cache was opened twice, want an error because the file is locked")
	}
	if leftovers, _ := filepath.Glob(path + ".*"); len(leftovers) != 0 {
		t.Fatalf("left behind %v", leftovers)
	}
}

func TestCacheKeepsOnlyLatestDamagedFiles(t *testing.T) {
	path := populatedCache(t)
	now := time.Unix(1700000000, 0)
	for range 6 {
		must.OK(t, os.WriteFile(path, []byte("broken"), 0o600))
		now = now.Add(time.Hour)
		c, err := OpenCache(path, CacheConfig{Now: func() time.Time { return now }})
		must.OK(t, err)
		must.OK(t, c.Close())
	}
	if leftovers, _ := filepath.Glob(path + ".damaged-*"); len(leftovers) != maxDamagedFiles {
		t.Fatalf("%d files kept, want %d", len(leftovers), maxDamagedFiles)
	}
}

// A change whose write has failed is kept, and is written together with a later change once the file works again.
func TestCacheRetriesFailedWrites(t *testing.T) {
	path := filepath.Join(t.TempDir(), "imports.db")
	c := openTestCache(t, path, noLog)
	c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{endpointSet("web", 1)}})
	must.OK(t, c.db.Close()) // makes the next write fail
	if c.Flush() == nil || c.Err() == nil {
		t.Fatal("wrote to a closed file")
	}
	must.OK(t, c.Apply(catalog.Delta{
		Region:  "eu",
		Version: catalog.Version{Epoch: 1, Seq: 2},
		Upserts: []catalog.Record{endpointSet("api", 2)},
	}))
	var err error
	c.db, err = openFile(path)
	must.OK(t, err)
	must.OK(t, c.Close())
	c = openTestCache(t, path, noLog)
	defer c.Close()
	if got := c.Load(); len(got) != 1 || len(got[0].Records) != 2 || got[0].Version.Seq != 2 {
		t.Fatalf("got %+v, want version 1.2 with the records from before and after the failed write", got)
	}
}

// Run writes a change without a call of Flush. A removal just before Run stops must reach the disk too.
func TestCacheFlushesWhileRunning(t *testing.T) {
	path := filepath.Join(t.TempDir(), "imports.db")
	c := openTestCache(t, path, noLog)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- c.Run(ctx) }()
	c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}})
	await.True(t, time.Minute, "the change is on disk", func() bool {
		all, err := readAll(c.db)
		return err == nil && len(all) == 1
	})
	c.Forget("eu")
	cancel()
	must.OK(t, <-done)
	must.OK(t, c.Close())
	c = openTestCache(t, path, noLog)
	defer c.Close()
	if got := c.Load(); len(got) != 0 {
		t.Fatalf("forgotten, but loaded: %+v", got)
	}
}

// No stored bytes make the parsers panic, and a record is accepted only under its own key.
func FuzzCacheEntries(f *testing.F) {
	r := endpointSet("web", 1)
	b, _ := proto.Marshal(RecordToPB(&r))
	f.Add(string(r.Key()), addChecksum("eu", string(r.Key()), b))
	f.Add("head", addChecksum("eu", "head", head{catalog.Version{Epoch: 1, Seq: 2}, 3}.bytes()))
	f.Fuzz(func(t *testing.T, key string, b []byte) {
		_, _ = parseHead("eu", b)
		_, _ = parseRecord("eu", key, b)
		// Also try the input with a valid checksum.
		_, _ = parseHead("eu", addChecksum("eu", "head", b))
		if r, err := parseRecord("eu", key, addChecksum("eu", key, b)); err == nil && string(r.Key()) != key {
			t.Fatalf("record %q under key %q", r.Key(), key)
		}
	})
}

// Whatever the file contains, the cache must open and accept a write.
func FuzzCacheFile(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte("not a database"))
	f.Add(bytes.Repeat([]byte{0xed, 0x0c, 0xda, 0xed}, 5000))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "imports.db")
		must.OK(t, os.WriteFile(path, b, 0o600))
		c, err := OpenCache(path, CacheConfig{})
		if err != nil {
			t.Fatal(err)
		}
		c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}})
		must.OK(t, c.Close())
	})
}
