package replication

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
)

// Dial opens a connection to the peering port of a replica. The importer closes
// it when the stream ends, so it should not be shared.
type Dial func(context.Context, catalog.Replica) (grpc.ClientConnInterface, io.Closer, error)

// Directory lists the known regions and replicas.
type Directory struct {
	// Regions maps each region to import to its known replicas, which may be none.
	Regions map[string][]catalog.Replica
	// Siblings are the other replicas of the local region.
	Siblings []catalog.Replica
}

// ImporterConfig configures an [Importer]. Fields without a default are required.
type ImporterConfig struct {
	// Region is the local region, which is never imported.
	Region string
	// Epoch returns the current epoch of the local region.
	Epoch func() uint64
	// PeerAddress and GossipAddress are advertised to upstreams. They are optional.
	PeerAddress, GossipAddress string
	// Protocol is the newest Raft protocol that this release supports. Local replicas with an
	// older one are not used as relays, because their records may lack fields. 0 disables the
	// check.
	Protocol int
	// Sink stores the data that links receive. It is called by one goroutine per region.
	Sink *Tee
	// BeforeSnapshot is called before a snapshot replaces the copy of its region. It may be nil.
	BeforeSnapshot func(catalog.Snapshot)
	Dial           Dial
	// Directory is read at the start, and again after each signal on Changed.
	Directory func() Directory
	Changed   <-chan struct{}
	// Broke is called when the stream from a region has failed, and must not block. It may be nil.
	Broke func(region string)
	// Removed reports whether an epoch of a region was removed from the
	// federation; nothing is imported from it. Nil means that none was.
	Removed    func(region string, epoch uint64) bool
	Logger     *slog.Logger          // default: discard
	Registerer prometheus.Registerer // default: none
	Now        func() time.Time      // default: time.Now
	Random     func() float64        // in [0, 1), safe for concurrent use; default: math/rand
	// Stall is how long a stream may be idle before another upstream is tried (default 3 s).
	// It is also the maximum age of a link that counts as synced.
	Stall time.Duration
	// Slow reports whether an upstream is alive, but answers late. It then gets up to four times as long. Optional.
	Slow func(catalog.Replica) bool
	// RetryBase and RetryLimit bound the delay after failures of an upstream
	// (default 250 ms and 4 s).
	RetryBase, RetryLimit time.Duration
}

// Importer keeps one link for every other region. It is safe for concurrent use.
type Importer struct {
	cfg     ImporterConfig
	metrics *importMetrics
	mu      sync.Mutex
	dir     Directory
	links   map[string]*link
}

// LinkStatus is the state of the link to one region, derived from the freshness
// of its data.
type LinkStatus struct {
	Region string
	// Upstream is the replica that the stream comes from, "" while there is none.
	Upstream string
	// Direct is true if the upstream belongs to the region itself, and is not a local relay.
	Direct bool
	// Version is the version that this replica has. Announced is the newest version that the region is known to have.
	Version, Announced catalog.Version
	// LastEvent is when the region was last heard from, or zero. For a relayed stream, it is when the relay last heard from
	// the region.
	LastEvent time.Time
	// Synced is true if everything announced is held and the region was heard from within the stall limit.
	Synced bool
	// Error is why the link is not synced, "" if it is.
	Error string
	// RemovedEpoch is set if the other region reports that this epoch of the local region was
	// removed from the federation.
	RemovedEpoch uint64
	// Leaderless is true if the upstream gets no changes from a Raft leader, so the region may have newer data.
	Leaderless bool
	// Diverged is true if the digest of the local copy differs from the region's. LastDivergence is when the latest
	// difference was found, or zero.
	Diverged       bool
	LastDivergence time.Time
}

// Lag returns the number of announced changes that have not arrived. If the epoch has changed, all changes of the new epoch
// count.
func (s LinkStatus) Lag() uint64 {
	switch {
	case s.Announced.Compare(s.Version) <= 0:
		return 0
	case s.Announced.Epoch != s.Version.Epoch:
		return s.Announced.Seq
	}
	return s.Announced.Seq - s.Version.Seq
}

// NewImporter returns an importer. It fails only if its metrics cannot be registered.
func NewImporter(cfg ImporterConfig) (*Importer, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Removed == nil {
		cfg.Removed = func(string, uint64) bool { return false }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Random == nil {
		cfg.Random = rand.Float64
	}
	cfg.Stall = cmp.Or(cfg.Stall, 3*time.Second)
	cfg.RetryBase = cmp.Or(cfg.RetryBase, 250*time.Millisecond)
	cfg.RetryLimit = cmp.Or(cfg.RetryLimit, 4*time.Second)
	im := &Importer{cfg: cfg, links: map[string]*link{}}
	var err error
	im.metrics, err = newImportMetrics(cfg.Registerer, newLinkCollector(im.Status, cfg.Now))
	return im, err
}

// Run maintains the links until ctx ends, and then returns nil.
func (im *Importer) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		im.update(ctx, &running)
		select {
		case <-ctx.Done():
			return nil
		case _, ok := <-im.cfg.Changed:
			if !ok {
				<-ctx.Done()
				return nil
			}
		}
	}
}

// update starts and stops links to match the directory.
func (im *Importer) update(ctx context.Context, running *sync.WaitGroup) {
	dir := im.cfg.Directory()
	im.mu.Lock()
	defer im.mu.Unlock()
	im.dir = dir
	for region, l := range im.links {
		if _, ok := dir.Regions[region]; !ok {
			l.stop(errLeft)
			delete(im.links, region)
		}
	}
	for region := range dir.Regions {
		if l, ok := im.links[region]; ok {
			l.directoryChanged()
		} else if region != im.cfg.Region {
			l := newLink(im, region)
			linkCtx, stop := context.WithCancelCause(ctx)
			l.stop = stop
			im.links[region] = l
			running.Go(func() { defer stop(nil); l.run(linkCtx) })
		}
	}
}

var errLeft = errors.New("the region is no longer a member of the federation")

// candidates lists the upstreams that a region's state can come from.
func (im *Importer) candidates(region string) []upstream {
	im.mu.Lock()
	defer im.mu.Unlock()
	var out []upstream
	for _, r := range im.dir.Regions[region] {
		out = append(out, upstream{Replica: r})
	}
	for _, r := range im.dir.Siblings {
		if r.MaxProtocol >= im.cfg.Protocol {
			out = append(out, upstream{Replica: r, relays: true})
		}
	}
	return out
}

func (im *Importer) link(region string) *link {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.links[region]
}

// Status returns the state of all links, ordered by region.
func (im *Importer) Status() []LinkStatus {
	im.mu.Lock()
	links := slices.Collect(maps.Values(im.links))
	im.mu.Unlock()
	out := make([]LinkStatus, len(links))
	for i, l := range links {
		out[i] = l.status()
	}
	slices.SortFunc(out, func(a, b LinkStatus) int { return strings.Compare(a.Region, b.Region) })
	return out
}

// Evidence returns when a region was last heard from on its stream, which shows that it was reachable then. It is zero if that never
// happened, or if the region last reported that it cannot hear this one; see [LinkStatus.LastEvent].
func (im *Importer) Evidence(region string) time.Time {
	if l := im.link(region); l != nil {
		return l.lastHeard()
	}
	return time.Time{}
}

// Synced reports whether all announced changes of a region have arrived, and the region was heard from within the stall
// limit.
func (im *Importer) Synced(region string) bool {
	l := im.link(region)
	return l != nil && l.status().Synced
}
