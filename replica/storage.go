package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/rollback"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/replica/readiness"
)

// storage is the second stage of a [Replica]: the Raft state of its region, and its copies of the other regions.
type storage struct {
	*trust

	port      *port.Port
	cache     *replication.Cache
	tee       *replication.Tee // writes records to the catalog, to the feed for other replicas, and to the cache
	follower  *follower        // copies the Raft state into the catalog
	departure *departure
	ready     *readiness.Readiness
}

func openStorage(ctx context.Context, t *trust) (*storage, error) {
	r := &storage{trust: t}
	if err := r.openPort(ctx); err != nil {
		return nil, err
	}
	if err := r.openState(); err != nil {
		return nil, err
	}
	r.departure = &departure{dir: r.dir, region: r.region, members: r.members, log: r.log, hasLeft: make(chan struct{})}
	r.ready = &readiness.Readiness{Region: r.region, Where: &r.addrs, Superseded: r.follower.rollback.IsSuperseded, Log: r.log}
	if r.pod != nil {
		r.ready.Restarting = r.pod.Restarting
	}
	return r, nil
}

// openPort listens on the mTLS peer port. Raft and gossip take their listeners from it.
func (r *storage) openPort(ctx context.Context) (err error) {
	address, err := r.addrs.ListenAddress(ctx, r.cfg.Listen.Peer, r.info.Replica.PeerAddress)
	if err != nil {
		return err
	}
	r.port, err = port.ListenContext(ctx, port.Options{Address: address, TLS: r.tls(), Protocols: r.protocols(),
		Guard: r.guard, Firewall: r.peers.Dialer.Firewall, Log: r.log, Metrics: r.metrics})
	if err != nil {
		return addresses.Occupied(err, interfaces.HolderOf) // says what holds the port, if it is in use
	}
	r.closeQuietly(r.port)
	r.addrs.Bound = append(r.addrs.Bound, r.port.Addr())
	return nil
}

// protocols returns the protocols of the peer port, and who may use each.
func (r *storage) protocols() map[string]identity.Authoriser {
	td := r.info.TrustDomain
	return map[string]identity.Authoriser{
		port.Raft:   identity.AllowRegion(td, r.info.Replica.Region),
		port.Gossip: identity.AllowReplica(td),
		port.GRPC:   identity.AllowAny(identity.AllowReplica(td), identity.AllowOperator(td)),
	}
}

// openState starts Raft and loads the cached catalog. At a restart it loads the catalog while Raft waits for
// its first election. Reading both at once would only delay that election, because the cache is read on all cores.
func (r *storage) openState() error {
	if !state.Used(r.dir.Raft()) { // without a Raft log, only a cached catalog tells a lost log from a first start
		return inOrder(r.openCache, r.openCatalog, r.renewMembership, r.openRaft)
	}
	release := r.region.HoldConnections() // Raft must not dial until the catalog has the other replicas' addresses
	defer release()
	return inOrder(r.openRaft, r.openCache, r.openCatalog)
}

func (r *storage) openCache() (err error) {
	r.cache, err = replication.OpenCache(r.dir.Imports(), replication.CacheConfig{Logger: r.log})
	if err == nil {
		r.onClose(r.cache.Close)
	}
	return err
}

// openCatalog builds the follower, and fills the catalog from the cache of the previous run.
func (r *storage) openCatalog() (err error) {
	feed := replication.NewFeed(r.catalog)
	feed.Local = r.info.Replica.Region
	if err := r.metrics.Register(refusedExportsGauge(r.catalog)); err != nil {
		return err
	}
	r.tee = &replication.Tee{View: r.catalog, Feed: feed, Cache: r.cache, Now: time.Now}
	r.follower = &follower{
		region:         r.region,
		members:        r.members,
		catalog:        r.catalog,
		tee:            r.tee,
		log:            r.log,
		importsChanged: make(chan struct{}, 1),
		now:            r.clock.Now,
		rollback: &rollback.Detector{
			Region: r.region, Members: r.members, Peers: r.peers, Started: r.clock.Now(), Log: r.log,
			Unserved: rollback.LoadUnserved(r.region, r.dir.UnservedFile()),
		},
		repair: make(chan struct{}, 1),
	}
	loader := &replication.Tee{View: sharingView{r.catalog, r.trust}, Feed: feed, Cache: r.cache, Now: time.Now}
	regions, err := loader.Restore()
	if err != nil {
		return err
	}
	_, err = os.Stat(r.dir.RejoinMark())
	r.follower.keepsCache = err == nil && r.catalog.Version(r.info.Replica.Region) != (catalog.Version{})
	if regions > 0 {
		r.log.Info("loaded the cached state of the federation", "regions", regions)
	}
	return nil
}

// sharingView loads cached regions into the catalog. For the local region it reuses the equal endpoint sets of the Raft
// state, so that they are not in memory twice.
type sharingView struct {
	*catalog.Catalog
	r *trust
}

// Reset implements [replication.View].
func (v sharingView) Reset(s catalog.Snapshot, now time.Time) error {
	if s.Region == v.r.info.Replica.Region && v.r.region.Node != nil { // Node is nil until Raft is open
		v.r.region.Read(func(stored *state.State) { stored.ShareSets(s.Records) })
	}
	return v.Catalog.Reset(s, now)
}

func refusedExportsGauge(c *catalog.Catalog) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "federator_catalog_refused_exports",
		Help: "Exports that export rules deny, counted for each service and cluster. federator check lists them.",
	}, func() float64 { return float64(len(c.Refusals())) })
}

const snapshotCheckInterval = 10 * time.Second

func (r *storage) openRaft() (err error) {
	err = r.region.Open(state.Options{
		Dir: r.dir.Raft(), Clock: r.clock.Now, Running: &r.running, Logger: r.log, Registerer: r.metrics,
		SnapshotThreshold: r.cfg.Raft.SnapshotThreshold, SnapshotInterval: snapshotCheckInterval, TrailingLogs: r.cfg.Raft.SnapshotThreshold,
		Bootstrap: r.founding != nil && !r.founding.Restored, BeforeWrite: r.beforeWrite,
	}, r.port.Listener(port.Raft))
	if err != nil {
		return err
	}
	r.onClose(r.region.Shutdown)
	return r.dir.CheckRegion(r.info, r.region.About())
}

// renewMembership makes this replica a new member if its log was lost. It moves the remaining Raft files aside.
// Raft identifies a member by name and disk ID. Under its old ID, the replica would have forgotten its votes and entries.
func (r *storage) renewMembership() error {
	cached := r.catalog.Version(r.info.Replica.Region) != (catalog.Version{})
	if r.founding != nil || !r.dir.LostLog(cached) {
		return nil
	}
	if len(r.members.Siblings()) == 0 {
		return fmt.Errorf("the Raft log in %s is gone, and this replica knows no other replica in region %s that has a copy; "+
			"check that all disks are mounted, and put back a copy of the data directory if there is one; only if there is none, restore the region from a backup (federator restore FILE)",
			r.dir.Raft(), r.info.Replica.Region)
	}
	aside, err := r.dir.RenewDiskID(&r.info)
	if err != nil {
		return err
	}
	r.members.Self = r.info.Replica
	r.follower.keepsCache = cached
	r.log.Error("the Raft log is gone, although this replica ran before; it rejoins its region as a new member", "path", r.dir.Raft(), "aside", aside)
	return nil
}

// rejoin asks the region to admit this replica under its new disk ID, if renewMembership has given it one.
func (r *storage) rejoin(ctx context.Context) error {
	if _, err := os.Stat(r.dir.RejoinMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !r.region.Readmit(ctx) { // the marker file stays for the next start
		return nil
	}
	return os.Remove(r.dir.RejoinMark())
}
