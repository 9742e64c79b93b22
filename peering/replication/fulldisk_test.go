package replication

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/smalldisk"
)

// largeSnapshot is a region with n services.
func largeSnapshot(region string, n int) catalog.Snapshot {
	s := catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}}
	for i := range n {
		s.Records = append(s.Records, endpointSet(fmt.Sprint("web-", i), 1))
	}
	return s
}

// A replica whose disk is full must still start. The cache opens and returns what it holds. A write fails, and succeeds once
// there is space again.
func TestCacheOpensOnAFullDisk(t *testing.T) {
	for name, exists := range map[string]bool{"an existing cache": true, "a new cache": false} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "small")
			const mebibytes = 2
			release, err := smalldisk.Make(dir, mebibytes)
			if errors.Is(err, smalldisk.ErrUnavailable) {
				t.Skip(err)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = release() }()
			path := filepath.Join(dir, "imports.db")
			regionsBefore := 0
			if exists {
				c := openTestCache(t, path, noLog)
				c.Reset(largeSnapshot("us", 3))
				if err := c.Close(); err != nil {
					t.Fatal(err)
				}
				regionsBefore = 1
			}
			if err := smalldisk.Fill(dir); err != nil {
				t.Fatal(err)
			}
			c, err := OpenCache(path, CacheConfig{})
			if err != nil {
				t.Fatalf("expected the cache to open anyway, found %v", err)
			}
			if got := len(c.Load()); got != regionsBefore {
				t.Errorf("expected %d regions, found %d", regionsBefore, got)
			}
			c.Reset(largeSnapshot("eu", 500))
			if err := c.Flush(); !files.NoRoom(err) {
				t.Errorf("expected that there is no room, found %v", err)
			}
			if err := errors.Join(smalldisk.Free(dir), c.Flush(), c.Close()); err != nil {
				t.Fatalf("expected it to be written once there is room, found %v", err)
			}
			again := openTestCache(t, path, noLog)
			if got := len(again.Load()); got != regionsBefore+1 {
				t.Errorf("expected %d regions on disk, found %d", regionsBefore+1, got)
			}
			must.OK(t, again.Close())
			// This file counts unfinished attempts to open the cache. After three, the cache would be discarded as damaged.
			if _, err := os.Stat(path + ".opening"); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("expected no open attempt to be left, found %v", err)
			}
		})
	}
}
