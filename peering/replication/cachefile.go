package replication

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"runtime/debug"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// File layout: the bucket "meta" holds the schema. The bucket "regions" has one bucket per
// region, with a head (version and number of records) and a bucket of records by key. Each
// head and record starts with a CRC-32C of region, key and content, because bbolt does not
// detect corrupted pages. A separate entry records the writer's knownFields and the version
// that it applies to. Older releases ignore that entry.
const (
	cacheSchema = "1"
	// knownFields is a revision number that must increase whenever records gain fields. An older release drops the fields that
	// it does not know, and a region does not resend unchanged records. So after an upgrade, a lower stored number makes the
	// replica request a new snapshot.
	knownFields    = 10
	fieldsBytes    = 24   // knownFields, epoch and sequence
	maxCacheRegion = 1024 // the number of regions
	headBytes      = 24   // epoch, sequence and number of records
)

func metaBucket() []byte    { return []byte("meta") }
func schemaKey() []byte     { return []byte("schema") }
func regionsBucket() []byte { return []byte("regions") }
func recordsBucket() []byte { return []byte("records") }
func headKey() []byte       { return []byte("head") }
func fieldsKey() []byte     { return []byte("fields") }

var errSchema = errors.New("written with another schema")

func addChecksum(region, key string, content []byte) []byte {
	out := make([]byte, 4, 4+len(content))
	binary.BigEndian.PutUint32(out, checksum(region, key, content))
	return append(out, content...)
}

func verifyChecksum(region, key string, b []byte) ([]byte, error) {
	if len(b) < 4 || binary.BigEndian.Uint32(b) != checksum(region, key, b[4:]) {
		return nil, fmt.Errorf("region %q, entry %q: checksum differs", printable(region, maxName), printable(key, maxKey))
	}
	return b[4:], nil
}

func checksum(region, key string, content []byte) uint32 {
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for _, part := range []string{region, "\x00", key, "\x00"} {
		h.Write([]byte(part))
	}
	h.Write(content)
	return h.Sum32()
}

// head is the version and the number of records of a region.
type head struct {
	version catalog.Version
	count   uint64
}

func (h head) bytes() []byte {
	b := binary.BigEndian.AppendUint64(nil, h.version.Epoch)
	b = binary.BigEndian.AppendUint64(b, h.version.Seq)
	return binary.BigEndian.AppendUint64(b, h.count)
}

func parseHead(region string, b []byte) (head, error) {
	b, err := verifyChecksum(region, string(headKey()), b)
	if err != nil {
		return head{}, err
	}
	if len(b) != headBytes {
		return head{}, fmt.Errorf("region %q: head of %d bytes, expected %d", region, len(b), headBytes)
	}
	h := head{catalog.Version{Epoch: binary.BigEndian.Uint64(b), Seq: binary.BigEndian.Uint64(b[8:])}, binary.BigEndian.Uint64(b[16:])}
	if h.version.Epoch == 0 || h.count > maxRecords {
		return head{}, fmt.Errorf("region %q: head %s with %d records is not valid", region, h.version, h.count)
	}
	return h, nil
}

func encodeKnownFields(v catalog.Version) []byte {
	b := binary.BigEndian.AppendUint64(nil, knownFields)
	b = binary.BigEndian.AppendUint64(b, v.Epoch)
	return binary.BigEndian.AppendUint64(b, v.Seq)
}

// hasAllFields reports whether all data up to a version was written by releases that know all current fields. After a downgrade, an
// older release advances the head but not the entry b, so their versions differ.
func hasAllFields(region string, v catalog.Version, b []byte) bool {
	b, err := verifyChecksum(region, string(fieldsKey()), b)
	if err != nil || len(b) != fieldsBytes {
		return false
	}
	writerKnewAllFields := binary.BigEndian.Uint64(b) >= knownFields
	sameVersion := bytes.Equal(b[8:], encodeKnownFields(v)[8:])
	return writerKnewAllFields && sameVersion
}

// parseRecord reads one record and checks that it is the one the key names.
func parseRecord(region, key string, b []byte) (catalog.Record, error) {
	b, err := verifyChecksum(region, key, b)
	if err != nil {
		return catalog.Record{}, err
	}
	var p pb.Record
	if err := proto.Unmarshal(b, &p); err != nil {
		return catalog.Record{}, fmt.Errorf("region %q, record %q: %w", region, key, err)
	}
	r, err := publishedFromMessage(len(b), region, &p)
	if err == nil && string(r.Key()) != key {
		err = fmt.Errorf("region %q: record %q under key %q", region, r.Key(), key)
	}
	return r, err
}

// readAll reads every region. It returns the intact regions even if others cause an error.
func readAll(db *bolt.DB) (all []catalog.Snapshot, err error) {
	err = recoverFaults(func() error {
		return db.View(func(tx *bolt.Tx) error {
			meta, regions := tx.Bucket(metaBucket()), tx.Bucket(regionsBucket())
			if meta == nil && regions == nil {
				return nil // the file is new
			}
			if meta == nil || string(meta.Get(schemaKey())) != cacheSchema {
				return errSchema
			}
			if regions == nil {
				return errors.New("no regions")
			}
			var names []string
			if err := regions.ForEachBucket(func(k []byte) error {
				names = append(names, string(k))
				if len(names) > maxCacheRegion {
					return fmt.Errorf("more than %d regions", maxCacheRegion)
				}
				return nil
			}); err != nil {
				return err
			}
			var errs []error
			for _, name := range names {
				s, err := readRegion(regions.Bucket([]byte(name)), name)
				errs = append(errs, err)
				if err == nil {
					all = append(all, s)
				}
			}
			return errors.Join(errs...)
		})
	})
	return all, err
}

func readRegion(b *bolt.Bucket, name string) (s catalog.Snapshot, err error) {
	err = recoverFaults(func() error {
		if err := catalog.ValidateLabel("region", name); err != nil {
			return err
		}
		h, err := parseHead(name, b.Get(headKey()))
		if err != nil {
			return err
		}
		s = catalog.Snapshot{Region: name, Version: h.version}
		s.Partial = !hasAllFields(name, h.version, b.Get(fieldsKey())) // partial data is used until a new snapshot arrives
		records := b.Bucket(recordsBucket())
		if records == nil {
			return fmt.Errorf("region %q has no records", name)
		}
		var entries []storedRecord
		if err := records.ForEach(func(k, v []byte) error {
			entries = append(entries, storedRecord{k, v})
			if uint64(len(entries)) > h.count {
				return fmt.Errorf("region %q has more than its %d records", name, h.count)
			}
			return nil
		}); err != nil {
			return err
		}
		if uint64(len(entries)) != h.count {
			return fmt.Errorf("region %q has %d records, expected %d", name, len(entries), h.count)
		}
		s.Records, err = parseRecords(name, entries)
		return err
	})
	return s, err
}

// storedRecord points into the mapped file, and is valid during its transaction.
type storedRecord struct{ key, value []byte }

// parseBatch is how many records one goroutine parses.
const parseBatch = 512

// parseRecords parses records on all cores, because DNS waits for them at startup.
func parseRecords(region string, entries []storedRecord) ([]catalog.Record, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	records := make([]catalog.Record, len(entries))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for first := 0; first < len(entries); first += parseBatch {
		group.Go(func() error {
			return recoverFaults(func() (err error) {
				for i := first; i < min(first+parseBatch, len(entries)) && err == nil; i++ {
					records[i], err = parseRecord(region, string(entries[i].key), entries[i].value)
				}
				return err
			})
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	new(portPool).share(records)
	return records, nil
}

// transactionRecords is the number of records after which a transaction takes no further region.
// bbolt keeps a transaction in memory twice until it commits.
const transactionRecords = 4096

// write writes a batch, and removes from it the regions that were written.
func (c *Cache) write(batch map[string]*change) error {
	if c.db == nil { // the disk was full when the cache was opened
		db, err := openFile(c.path)
		if err != nil {
			return err
		}
		c.db = db
	}
	for len(batch) > 0 {
		part, records := map[string]*change{}, 0
		for region, ch := range batch {
			if records >= transactionRecords {
				break
			}
			part[region] = ch
			records += len(ch.records)
		}
		if err := c.commit(part); err != nil {
			return err
		}
		for region := range part {
			delete(batch, region)
		}
	}
	return nil
}

func (c *Cache) commit(batch map[string]*change) error {
	return recoverFaults(func() error {
		return c.db.Update(func(tx *bolt.Tx) error {
			regions, err := prepare(tx)
			if err != nil {
				return err
			}
			for region, ch := range batch {
				if err := ch.write(regions, region); err != nil {
					return fmt.Errorf("region %q: %w", region, err)
				}
			}
			return nil
		})
	})
}

// prepare makes the outer buckets and returns that of the regions.
func prepare(tx *bolt.Tx) (*bolt.Bucket, error) {
	meta, err := tx.CreateBucketIfNotExists(metaBucket())
	if err != nil {
		return nil, err
	}
	if err := meta.Put(schemaKey(), []byte(cacheSchema)); err != nil {
		return nil, err
	}
	return tx.CreateBucketIfNotExists(regionsBucket())
}

func (ch *change) write(regions *bolt.Bucket, region string) error {
	if (ch.replace || ch.forget) && regions.Bucket([]byte(region)) != nil {
		if err := regions.DeleteBucket([]byte(region)); err != nil {
			return err
		}
	}
	if ch.forget {
		return nil
	}
	b, err := regions.CreateBucketIfNotExists([]byte(region))
	if err != nil {
		return err
	}
	var h head
	// allFields is true if no older release has dropped fields from the records. A snapshot states that itself (its old head was deleted
	// above). After a delta, it remains as it was for the stored data.
	allFields := ch.replace && !ch.partial
	if old := b.Get(headKey()); old != nil {
		if h, err = parseHead(region, old); err != nil {
			return err
		}
		allFields = hasAllFields(region, h.version, b.Get(fieldsKey()))
	}
	records, err := b.CreateBucketIfNotExists(recordsBucket())
	if err != nil {
		return err
	}
	if ch.replace {
		records.FillPercent = 0.9 // bbolt's default leaves half of each page empty
	}
	h.version = ch.version
	if err := ch.writeRecords(records, region, &h.count); err != nil {
		return err
	}
	if allFields {
		if err := b.Put(fieldsKey(), addChecksum(region, string(fieldsKey()), encodeKnownFields(h.version))); err != nil {
			return err
		}
	}
	return b.Put(headKey(), addChecksum(region, string(headKey()), h.bytes()))
}

// writeRecords writes in the order of the keys, which bbolt inserts fastest.
func (ch *change) writeRecords(b *bolt.Bucket, region string, count *uint64) error {
	for _, k := range sortedKeys(ch.records) {
		known := b.Get([]byte(k)) != nil
		r := ch.records[k]
		if r == nil {
			if known {
				*count--
			}
			if err := b.Delete([]byte(k)); err != nil {
				return err
			}
			continue
		}
		content, err := proto.Marshal(RecordToPB(r))
		if err != nil {
			return err
		}
		if !known {
			*count++
		}
		if err := b.Put([]byte(k), addChecksum(region, string(k), content)); err != nil {
			return err
		}
	}
	return nil
}

// recoverFaults turns the panics and memory faults of a damaged file into errors.
func recoverFaults(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the file is damaged: %v", r)
		}
	}()
	return f()
}
