package replication

import (
	"cmp"
	"slices"
	"sync"

	"github.com/federator/federator/catalog"
)

// Exports provides the data that a [Server] streams: the local region and the imported ones.
type Exports interface {
	// Version returns the stored version of a region, or zero.
	Version(region string) catalog.Version
	// Snapshot returns the complete state of a region, and false if none is held.
	Snapshot(region string) (catalog.Snapshot, bool)
	// DeltasSince returns consecutive changes after v, oldest first. It may return only some
	// of them, and returns none if v is current. It returns false if the next change is no
	// longer kept, in which case the caller needs a snapshot.
	DeltasSince(region string, v catalog.Version) ([]catalog.Delta, bool)
	// Changed returns a channel that is closed at the next change of a region.
	Changed(region string) <-chan struct{}
}

// State is the full state that a [Feed] keeps recent changes for. catalog.Catalog implements it.
type State interface {
	Version(region string) catalog.Version
	Snapshot(region string) (catalog.Snapshot, bool)
}

// Limits on the deltas that a feed keeps for each region, and on those that it returns in one call.
const (
	feedDeltas = 2048
	feedBytes  = 32 << 20
	feedBatch  = 64
)

// feedTotalBytes limits the deltas of all regions together.
const feedTotalBytes = 128 << 20

// Feed keeps the recent changes of each region, and notifies subscribers of new ones. It is
// safe for concurrent use. Always update the state before the feed.
// It also keeps digests, the hashes of a region's content by which replicas detect that their copies differ; see digest.go.
type Feed struct {
	State
	// Local is the replica's own region. Set it before the feed is used.
	Local string

	// hashingImport lets one imported region be hashed at a time. After a restart every link needs a digest, and together
	// they would take all cores while the replica prepares its first answers.
	hashingImport sync.Mutex

	mu      sync.Mutex
	regions map[string]*history
	bytes   int // the total size of all histories
}

// history holds the recent deltas of one region, up to version.
type history struct {
	version catalog.Version
	deltas  []catalog.Delta
	bytes   int // the memory that the deltas use
	changed chan struct{}
	digests *digests // replaced together with the state
}

// NewFeed returns a feed for the given state.
func NewFeed(state State) *Feed {
	return &Feed{State: state, regions: map[string]*history{}}
}

// Publish records a delta that was applied to the state. A known delta is ignored. After a gap, the history starts over.
func (f *Feed) Publish(d catalog.Delta) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.history(d.Region)
	if d.Version.Compare(h.version) <= 0 {
		return
	}
	if !follows(d.Version, h.version) {
		f.drop(h, len(h.deltas))
	}
	h.version = d.Version
	h.deltas = append(h.deltas, d)
	size := d.Footprint()
	h.bytes += size
	f.bytes += size
	for len(h.deltas) > feedDeltas || h.bytes > feedBytes {
		f.drop(h, 1)
	}
	for f.bytes > feedTotalBytes {
		f.drop(f.largest(), 1)
	}
	h.wake()
}

// drop forgets the n oldest deltas of a region.
func (f *Feed) drop(h *history, n int) {
	for i := range n {
		size := h.deltas[i].Footprint()
		h.bytes -= size
		f.bytes -= size
	}
	clear(h.deltas[:n])
	h.deltas = h.deltas[n:]
}

// largest returns the history that uses the most memory, so that a busy region does not displace
// the deltas of quiet ones.
func (f *Feed) largest() (largest *history) {
	for _, h := range f.regions {
		if largest == nil || h.bytes > largest.bytes {
			largest = h
		}
	}
	return largest
}

// Replaced notifies the feed that the state of a region was replaced as a whole.
func (f *Feed) Replaced(region string, v catalog.Version) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if h := f.history(region); v.Compare(h.version) > 0 {
		f.drop(h, len(h.deltas))
		h.version = v
		h.digests = &digests{first: cmp.Or(h.digests.first, v)} // hash again, but remember the first version that was held
		h.wake()
	}
}

// rewritten notifies the feed that the records of a region may have changed without a new version, as when a wrong copy is repaired.
func (f *Feed) rewritten(region string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.history(region)
	f.drop(h, len(h.deltas))
	h.digests = &digests{first: h.digests.first}
}

// Forget drops the history of a region.
func (f *Feed) Forget(region string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if h, ok := f.regions[region]; ok {
		f.drop(h, len(h.deltas))
		delete(f.regions, region)
		h.wake()
	}
}

// DeltasSince implements [Exports].
func (f *Feed) DeltasSince(region string, v catalog.Version) ([]catalog.Delta, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.history(region)
	if v.Compare(h.version) >= 0 {
		return nil, true
	}
	if len(h.deltas) == 0 || v.Epoch != h.version.Epoch || v.Seq+1 < h.deltas[0].Version.Seq { // the delta after v is not kept
		return nil, false
	}
	rest := h.deltas[v.Seq+1-h.deltas[0].Version.Seq:]
	return slices.Clone(rest[:min(len(rest), feedBatch)]), true
}

// Changed implements [Exports].
func (f *Feed) Changed(region string) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.history(region).changed
}

// history returns a region's history. A new one starts at the current state.
func (f *Feed) history(region string) *history {
	h, ok := f.regions[region]
	if !ok {
		version := f.State.Version(region)
		h = &history{version: version, changed: make(chan struct{}), digests: &digests{first: version}}
		f.regions[region] = h
	}
	return h
}

func (h *history) wake() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// follows reports whether next is the version right after v.
func follows(next, v catalog.Version) bool {
	return next.Epoch == v.Epoch && next.Seq == v.Seq+1
}
