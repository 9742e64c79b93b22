package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// Cache keeps the records of other regions on disk, so that a restarted replica can serve them before it reaches those regions.
// It writes in batches. A region's version and records change in one transaction, so after a crash the replication stream
// resumes from a consistent state. It is safe for concurrent use.
type Cache struct {
	path     string
	log      *slog.Logger
	now      func() time.Time
	interval time.Duration
	dirty    chan struct{}

	writing sync.Mutex // held while a transaction runs
	db      *bolt.DB

	mu       sync.Mutex
	loaded   []catalog.Snapshot
	versions map[string]catalog.Version
	partial  map[string]bool // see [catalog.Snapshot.Partial]
	pending  map[string]*change
	err      error
}

// CacheConfig has the optional settings of a [Cache].
type CacheConfig struct {
	Logger *slog.Logger     // default: discard
	Now    func() time.Time // default: time.Now
	// Interval is the least time between two writes (default 500 ms).
	Interval time.Duration
}

// change holds the unwritten changes of one region, merged into at most one entry for each record.
type change struct {
	version catalog.Version
	replace bool                                  // records is the region's complete state
	partial bool                                  // an older release imported that state, and may have dropped fields
	forget  bool                                  // the region must be deleted
	records map[catalog.RecordKey]*catalog.Record // a nil value deletes the record
}

// OpenCache opens or creates the cache file. A damaged file, or one with another schema, is
// renamed with a warning, and its intact regions are kept. If the disk is full, the file is
// created later. OpenCache fails if another process has locked the file or permission is
// denied.
func OpenCache(path string, cfg CacheConfig) (*Cache, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Interval = cmp.Or(cfg.Interval, 500*time.Millisecond)
	c := &Cache{
		path:     path,
		log:      cfg.Logger,
		now:      cfg.Now,
		interval: cfg.Interval,
		dirty:    make(chan struct{}, 1),
		versions: map[string]catalog.Version{},
		partial:  map[string]bool{},
		pending:  map[string]*change{},
	}
	if err := c.open(); err != nil {
		return nil, fmt.Errorf("opening the cache of imported regions %s: %w", path, err)
	}
	for _, s := range c.loaded {
		c.versions[s.Region], c.partial[s.Region] = s.Version, s.Partial
	}
	return c, nil
}

// Load returns the snapshots that the cache held when it was opened. Later calls return nothing.
func (c *Cache) Load() []catalog.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.loaded
	c.loaded = nil
	return s
}

// Reset replaces a region with a complete snapshot, if the snapshot is newer.
func (c *Cache) Reset(s catalog.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.Replaces(c.versions[s.Region], c.partial[s.Region]) {
		return
	}
	ch := &change{version: s.Version, replace: true, partial: s.Partial, records: make(map[catalog.RecordKey]*catalog.Record, len(s.Records))}
	for i := range s.Records {
		ch.records[s.Records[i].Key()] = &s.Records[i]
	}
	c.partial[s.Region] = s.Partial
	c.add(s.Region, ch)
}

// Apply adds one delta of a region. It ignores a delta that was already applied, and returns catalog.ErrGap if the previous
// one is missing.
func (c *Cache) Apply(d catalog.Delta) error {
	ch := &change{version: d.Version, records: make(map[catalog.RecordKey]*catalog.Record, len(d.Upserts)+len(d.Deletes))}
	for _, k := range d.Deletes {
		ch.records[k] = nil
	}
	for i := range d.Upserts {
		ch.records[d.Upserts[i].Key()] = &d.Upserts[i]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.versions[d.Region]
	switch {
	case d.Version.Compare(held) <= 0:
		return nil
	case !follows(d.Version, held):
		return catalog.ErrGap
	}
	c.add(d.Region, ch)
	return nil
}

// Forget removes a region.
func (c *Cache) Forget(region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(region, &change{forget: true})
}

// add merges a change into the next batch. The caller holds the lock.
func (c *Cache) add(region string, ch *change) {
	c.versions[region] = ch.version
	if ch.forget {
		delete(c.versions, region)
		delete(c.partial, region)
	}
	c.pending[region] = c.pending[region].then(ch)
	wait.Wake(c.dirty)
}

// then returns the combined effect of ch followed by next.
func (ch *change) then(next *change) *change {
	if ch == nil || next.replace || next.forget {
		return next
	}
	maps.Copy(ch.records, next.records)
	ch.version = next.version
	return ch
}

// Run writes batches of changes until ctx ends, and then writes the last one.
func (c *Cache) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return c.Flush()
		case <-c.dirty:
			_ = c.Flush() // Flush logs the error and keeps the changes for a retry
		}
		wait.For(ctx, c.interval)
	}
}

// Flush writes the pending changes. After an error, it keeps them for the next call.
func (c *Cache) Flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	batch := c.pending
	c.pending = map[string]*change{}
	c.mu.Unlock()
	if len(batch) == 0 {
		return c.Err()
	}
	err := c.write(batch)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.requeue(batch)
		if c.err == nil {
			c.log.Warn("cannot write the cache of imported regions; after a restart, this replica must fetch them again",
				"path", c.path, "error", err)
		}
	}
	c.err = err
	return err
}

// requeue requeues unwritten changes ahead of newer ones.
func (c *Cache) requeue(batch map[string]*change) {
	for region, ch := range batch {
		if later, ok := c.pending[region]; ok {
			ch = ch.then(later)
		}
		c.pending[region] = ch
	}
	wait.Wake(c.dirty)
}

// Err returns the error of the last write, or nil.
func (c *Cache) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close writes the pending changes and closes the file.
func (c *Cache) Close() error {
	err := c.Flush()
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.db == nil {
		return err
	}
	return errors.Join(err, c.db.Close())
}
