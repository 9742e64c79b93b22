package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/rollback"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/replica/operator"
)

// openDirectory locks the data directory and reads the replica's identity.
func (r *Replica) openDirectory(log *slog.Logger) (err error) {
	if r.info, err = r.dir.ReplicaInfo(); err != nil {
		return err
	}
	r.log = log.With("region", r.info.Replica.Region, "replica", r.info.Replica.Name)
	// replica.json has the version that created it. The binary may have been upgraded since.
	r.info.Replica.Build = cmp.Or(operator.Build(), r.info.Replica.Build)
	if r.lock, err = r.dir.Lock(); err != nil {
		return err
	}
	if err := r.dir.Restored(); err != nil { // fails if a restore was interrupted
		return err
	}
	// replica.json may be older than a rotation of the replica's key, or than the new disk ID after a lost Raft log.
	if err := errors.Join(r.dir.FollowKey(&r.info.Replica), r.dir.AdoptDiskID(&r.info)); err != nil {
		return err
	}
	if err := r.moveTo(r.cfg.Advertise); files.NoRoom(err) { // a full disk must not prevent the start
		r.log.Warn("the new address of this replica could not be written to its data directory", "error", err)
	} else if err != nil {
		return err
	}
	r.addrs.Info, r.addrs.Dir = &r.info, r.dir
	r.addrs.Fixed = r.cfg.Listen.Peer != "" || r.cfg.Listen.Gossip != "" // the listeners then do not follow a host name
	// The tracker follows changes of the machine's address, unless the advertised addresses are set explicitly.
	// A pod's always count as set, because they may be unreachable from inside the pod.
	r.addrs.Configured = r.pod != nil || r.cfg.Advertise.Peer != "" || r.cfg.Advertise.Gossip != ""
	if r.pod == nil {
		r.addrs.At = r.info.Replica // the tracker keeps the machine's current addresses in this copy
	}
	if !r.addrs.Configured {
		_, _ = r.addrs.LocateSelf() // an error can be ignored, because the tracker tries again every second
	}
	if err := os.MkdirAll(r.dir.Raft(), 0o700); err != nil {
		return err
	}
	r.catalog = catalog.New(r.info.Replica.Region, r.info.Authority)
	r.members = &membership.Members{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Seeds: r.info.Seeds,
		Nearby: r.cfg.Advertise.Siblings, Catalog: r.catalog,
		HostOf: func(name string) string { return kubenames.PodOf(r.info.Replica.Cluster, name) },
	}
	r.founding, err = r.dir.Founding() // the initial state of a new or restored region; otherwise nil
	return err
}

// openStorage starts Raft and loads the cached catalog. At a restart it loads the catalog while Raft waits for
// its first election. Reading both at once would only delay that election, because the cache is read on all cores.
func (r *Replica) openStorage() error {
	if !state.Used(r.dir.Raft()) { // without a Raft log, only a cached catalog tells a lost log from a first start
		return inOrder(r.openCache, r.openCatalog, r.renewMembership, r.openRaft)
	}
	release := r.region.HoldConnections() // Raft must not dial until the catalog has the other replicas' addresses
	defer release()
	return inOrder(r.openRaft, r.openCache, r.openCatalog)
}

// inOrder runs the steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Replica) openCache() (err error) {
	r.cache, err = replication.OpenCache(r.dir.Imports(), replication.CacheConfig{Logger: r.log})
	return err
}

// openCatalog builds the drill runner and the follower, and fills the catalog from the cache of the previous run.
func (r *Replica) openCatalog() (err error) {
	feed := replication.NewFeed(r.catalog)
	feed.Local = r.info.Replica.Region
	r.drills = &drillrun.Runner{Region: r.region, Members: r.members, Peers: r.peers, Catalog: r.catalog, Gate: r.peers.Dialer.Gate, Log: r.log}
	r.drills.AlarmCredentials = r.cfg.AlarmCredentials
	if r.drills.Metrics, err = drillrun.NewMetrics(r.metrics); err != nil {
		return err
	}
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
		membersChanged: func() { r.gateways.Notify() },
		importsChanged: make(chan struct{}, 1),
		now:            r.clock.Now,
		rollback:       &rollback.Detector{Region: r.region, Members: r.members, Peers: r.peers, Started: r.clock.Now(), Log: r.log},
		repair:         make(chan struct{}, 1),
	}
	loader := &replication.Tee{View: sharingView{r.catalog, r}, Feed: feed, Cache: r.cache, Now: time.Now}
	regions, err := loader.Restore()
	if err != nil {
		return err
	}
	r.ready.Superseded = r.follower.rollback.IsSuperseded
	_, err = os.Stat(r.dir.RejoinMark())
	r.follower.keepsCache = err == nil && r.catalog.Version(r.info.Replica.Region) != (catalog.Version{})
	if regions > 0 {
		r.log.Info("loaded the cached state of the federation", "regions", regions)
	}
	const noPreviousDrill = ""
	r.drills.CutOff(noPreviousDrill) // blocks the other regions again if the cache shows a running isolation drill
	return nil
}

// sharingView loads cached regions into the catalog. For the local region it reuses the equal endpoint sets of the Raft
// state, so that they are not in memory twice.
type sharingView struct {
	*catalog.Catalog
	r *Replica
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

func (r *Replica) openRaft() (err error) {
	err = r.region.Open(state.Options{
		Dir: r.dir.Raft(), Clock: r.clock.Now, Logger: r.log, Registerer: r.metrics,
		SnapshotThreshold: r.cfg.Raft.SnapshotThreshold, SnapshotInterval: snapshotCheckInterval, TrailingLogs: r.cfg.Raft.SnapshotThreshold,
		Bootstrap: r.founding != nil && !r.founding.Restored, BeforeWrite: r.beforeWrite,
	}, r.port.Listener(port.Raft))
	if err != nil {
		return err
	}
	return r.dir.CheckRegion(r.info, r.region.About())
}

// renewMembership makes this replica a new member if its log was lost. It moves the remaining Raft files aside.
// Raft identifies a member by name and disk ID. Under its old ID, the replica would have forgotten its votes and entries.
func (r *Replica) renewMembership() error {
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
func (r *Replica) rejoin(ctx context.Context) error {
	if _, err := os.Stat(r.dir.RejoinMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !r.region.Readmit(ctx) { // the marker file stays for the next start
		return nil
	}
	return os.Remove(r.dir.RejoinMark())
}
