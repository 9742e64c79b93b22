package replication

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// digests follows the content of one region from version to version.
//
// Equal versions are supposed to mean equal records. A digest checks that, whatever might have broken it. It is the sum of the
// hashes of the records as other regions receive them, so a change costs only the hashes of its own records.
// The [Feed], which keeps each region's recent deltas, owns the digests and brings them up to date when they are read.
type digests struct {
	mu      sync.Mutex
	hashes  map[catalog.RecordKey]uint64 // nil until the region has been hashed, and while its copy may lack fields
	version catalog.Version
	// sums has the digests of the latest versions, up to version.
	sums []uint64
	// first is the earliest version of the region that this process has held; see [Feed.forkedAt]. It never changes.
	first catalog.Version
}

func (d *digests) read(s catalog.Snapshot, local bool) {
	d.hashes = make(map[catalog.RecordKey]uint64, len(s.Records))
	hasher := recordHasher{region: s.Region, local: local}
	var sum uint64
	for i := range s.Records {
		hash := hasher.hash(&s.Records[i])
		d.hashes[s.Records[i].Key()] = hash
		sum += hash
	}
	d.version = s.Version
	d.sums = []uint64{sum}
}

func (d *digests) apply(delta catalog.Delta, local bool) {
	sum := d.sums[len(d.sums)-1]
	for _, key := range delta.Deletes {
		sum -= d.hashes[key]
		delete(d.hashes, key)
	}
	hasher := recordHasher{region: delta.Region, local: local}
	for i := range delta.Upserts {
		key := delta.Upserts[i].Key()
		hash := hasher.hash(&delta.Upserts[i])
		sum += hash - d.hashes[key]
		d.hashes[key] = hash
	}
	d.version = delta.Version
	d.sums = append(d.sums[max(0, len(d.sums)-feedDeltas):], sum) // as far back as a stream can resume
}

// at returns nil if the digest of that version is not known.
func (d *digests) at(v catalog.Version) *pb.Digest {
	behind := d.version.Seq - v.Seq
	if d.hashes == nil || v.Epoch != d.version.Epoch || v.Seq > d.version.Seq || behind >= uint64(len(d.sums)) {
		return nil
	}
	return &pb.Digest{Format: digestFormat, Sum: d.sums[uint64(len(d.sums))-1-behind]}
}

// differ reports whether two digests are known, comparable and different.
func differ(a, b *pb.Digest) bool {
	return a != nil && b != nil && a.GetFormat() == b.GetFormat() && a.GetSum() != b.GetSum()
}

// digester is implemented by a [Feed], and by the [Exports] that embed one.
type digester interface {
	digest(region string, v catalog.Version) *pb.Digest
	forkedAt(region string, v catalog.Version, other *pb.Digest) bool
}

func (f *Feed) digestsOf(region string) *digests {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.history(region).digests
}

// catchUp applies the deltas that the digests lack. The caller holds their lock.
func (f *Feed) catchUp(region string, d *digests) {
	for d.hashes != nil {
		deltas, ok := f.DeltasSince(region, d.version)
		if !ok {
			d.hashes = nil // the deltas are no longer kept, so updateDigests must hash the whole region again
		}
		if len(deltas) == 0 {
			return
		}
		for _, delta := range deltas {
			d.apply(delta, region == f.Local)
		}
	}
}

// digest returns the digest of a recent version, or nil. It does not wait while the whole region is being hashed, which can take
// longer than a stream may be silent.
func (f *Feed) digest(region string, v catalog.Version) *pb.Digest {
	d := f.digestsOf(region)
	if !d.mu.TryLock() {
		return nil
	}
	defer d.mu.Unlock()
	f.catchUp(region, d)
	return d.at(v)
}

// forkedAt reports whether another replica has other content at a version that was created after this process started. That happens
// when this region was restored from an old copy, and has used the same sequence numbers for different changes. Versions up to
// the first one were only loaded here, so a difference there does not show that this process has reused a number.
func (f *Feed) forkedAt(region string, v catalog.Version, other *pb.Digest) bool {
	isNew := func() bool { return v.Compare(f.digestsOf(region).first) > 0 }
	// The first check spares the stream the wait for a digest. The second is for a region that was loaded meanwhile.
	return other != nil && isNew() && differ(f.awaitDigest(region, v), other) && isNew()
}

// Differs reports whether the feed's records at the snapshot's version differ from the snapshot's. It is false if that is
// unknown.
func (f *Feed) Differs(s catalog.Snapshot) bool {
	var other digests
	other.read(s, s.Region == f.Local)
	return differ(f.awaitDigest(s.Region, s.Version), other.at(s.Version))
}

// awaitDigest is like digest, but hashes the region if that is necessary.
func (f *Feed) awaitDigest(region string, v catalog.Version) *pb.Digest {
	d := f.updateDigests(region)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at(v)
}

func (f *Feed) updateDigests(region string) *digests {
	d := f.digestsOf(region)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hashes == nil {
		if region != f.Local {
			f.hashingImport.Lock()
			defer f.hashingImport.Unlock()
		}
		if s, ok := f.Snapshot(region); ok && !s.Partial {
			d.read(s, region == f.Local)
		}
	}
	f.catchUp(region, d)
	return d
}

// KeepDigests hashes each region's records when they have been loaded or replaced, until ctx ends. Without it, streams carry
// no digests.
func (f *Feed) KeepDigests(ctx context.Context) error {
	for {
		f.updateDigests(f.Local) // first, because it must know the version at which the replica started
		f.mu.Lock()
		regions := slices.Collect(maps.Keys(f.regions))
		f.mu.Unlock()
		for _, region := range regions {
			f.updateDigests(region)
		}
		if !wait.Poll(ctx, time.Second) {
			return nil
		}
	}
}
