package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/ca/workloads"
	"github.com/federator/federator/federation/clock"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/publicdns"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/machine/hostendpoints"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/readiness"
	"github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/telemetry/endpointhistory"
	"github.com/federator/federator/telemetry/lookups"
)

// Replica is one running agent. It holds the components and connects them. [Run] creates a new Replica for
// each run.
type Replica struct {
	cfg     Config
	info    datadir.ReplicaInfo
	dir     datadir.Dir
	names   names
	log     *slog.Logger
	metrics *prometheus.Registry
	started time.Time
	clock   *clock.Clock
	lock    *datadir.Lock

	schedule wait.Schedule // aligns the wake-ups of the replica's loops and streams

	wallClock   func() time.Time // the machine's clock; nil means time.Now
	beforeWrite func()           // for tests: delays Raft's writes to the disk

	keys      datadir.Keys
	verifier  *identity.Verifier
	keystore  *keystore.Store
	certs     *issuer.Issuer
	rotator   *rotator.Rotator
	refusals  *admission.Refusals // audits refused requests for certificates
	authority *registry.Registry  // the registry of regions, which the authority region keeps
	admission *admission.Admission
	workloads *workloads.Workloads

	provenance *provenance.Tracker
	endpoint   *federatedbundles.Endpoint // nil without a bundle endpoint

	catalog        *catalog.Catalog
	members        *membership.Members
	cache          *replication.Cache
	tee            *replication.Tee // writes records to the catalog, to the feed for other replicas, and to the cache
	guard          *identity.Guard
	port           *port.Port
	socket         localSocket
	http           net.Listener
	peers          *membership.Peers
	region         *consensus.Region // the local region's Raft group
	departure      *departure
	follower       *follower // copies the Raft state into the catalog
	reach          reach
	importer       *replication.Importer // replicates the other regions
	gossip         *gossip.Gossip
	gossipOnceOpen atomic.Pointer[gossip.Gossip] // gossip, for TLS handshakes; atomic because Raft dials before gossip is open
	observer       *reachability.Observer
	publisher      *publisher.Publisher  // writes the local cluster's services and their health to Raft
	services       *file.Source          // nil without a services file
	fileHosts      *hostendpoints.Source // resolves the host names of services
	kube           *kubecluster.Cluster  // nil without Kubernetes
	pod            *Pod                  // nil outside a pod
	process        Process
	moved          Advertise // new addresses from Process.Moved, for the next run
	dns            *dns.Server
	xds            *xdsserver.Port
	servers        *rpc.Servers
	queues         callQueues
	founding       *datadir.Founding // the initial state of a new or restored region; otherwise nil

	probeFault probeFault
	health     *health.Monitor

	drills *drillrun.Runner
	panics diagnose.Panics
	addrs  addresses.Tracker
	ready  *readiness.Readiness
	gaps   gaps

	// A feature has a field of its own only if other components use it; see features.go.
	features   []feature.Feature
	gateways   *eastwest.Monitor
	leases     *leases.Keeper
	load       *loadreport.Exchange
	demand     *demand.Exchange
	lookups    *lookups.Exchange
	history    *endpointhistory.History
	outside    *outside.Exchange
	rollouts   *rolloutrun.Runner
	ingress    *compile.Follower
	external   *external.Directory
	publicZone *publicdns.Zone
	publicDNS  *dns.Server // nil unless the replica serves that zone

	founded chan struct{} // closed once founding is committed to Raft, or at the start if it is nil
}

// Pod describes the StatefulSet pod that a replica runs in.
type Pod struct {
	Namespace, StatefulSet string
	// Rights holds what is already known about this process's Kubernetes permissions, or is nil. The caller
	// that created it must run it.
	Rights *kube.Rights
	// Restarting, if set, becomes true when the process is about to exit by itself. The replica then still serves, but is not ready.
	Restarting *atomic.Bool
}

// Run calls [RunIn] with the zero [Process].
func Run(ctx context.Context, cfg Config, log *slog.Logger, pod *Pod) error {
	return RunIn(ctx, cfg, log, pod, Process{})
}

// RunIn runs the replica of cfg.DataDir until ctx ends, and then shuts it down gracefully. It returns an
// error if the replica could not start or had to stop. pod is nil if the process does not run in a pod.
func RunIn(ctx context.Context, cfg Config, log *slog.Logger, pod *Pod, process Process) error {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	return keepRunning(ctx, cfg, log, pod, process, interfaces.Look)
}

// keepRunning runs the replica, and restarts it when the machine's address changes, because the listeners and
// the advertised addresses depend on that address.
func keepRunning(ctx context.Context, cfg Config, log *slog.Logger, pod *Pod, process Process,
	look func() (interfaces.Machine, error)) error {
	previous := &addresses.Tracker{}
	for {
		r := &Replica{cfg: cfg, pod: pod, process: process, dir: datadir.Dir(cfg.DataDir), started: time.Now(), founded: make(chan struct{})}
		r.addrs.Look = look
		r.addrs.Resume(previous)
		err := r.open(ctx, log)
		if err == nil {
			err = r.run(ctx)
		}
		closeErr := r.close()
		cfg = r.cfg // includes reloaded fields
		previous = &r.addrs
		cfg.Advertise.Peer = cmp.Or(r.moved.Peer, cfg.Advertise.Peer)
		cfg.Advertise.Gossip = cmp.Or(r.moved.Gossip, cfg.Advertise.Gossip)
		cfg.Advertise.DNS = cmp.Or(r.moved.DNS, cfg.Advertise.DNS)
		cfg.Advertise.Zone = cmp.Or(r.moved.Zone, cfg.Advertise.Zone)
		if !errors.Is(err, addresses.ErrMoved) || ctx.Err() != nil {
			return errors.Join(err, closeErr)
		}
		log.Info("restarting, because the address of this replica has changed", "error", closeErr)
	}
}

// open builds the components in dependency order, starting with the data directory.
//
// The directory is locked before anything is written, so that two processes never share a Raft log. The peer port precedes
// Raft and gossip, which take their listeners from it. Some components refer to later ones through closures, which must not
// be called before [Replica.run]. Raft is the exception, because it dials as soon as it is open; see the field gossipOnceOpen.
// Any step may fail, so [Replica.close] must accept a replica that is only partly built.
func (r *Replica) open(ctx context.Context, log *slog.Logger) error {
	return inOrder(
		func() error { return r.openDirectory(log) },
		r.openIdentity,
		func() error { return r.openPort(ctx) },
		r.openStorage, r.openImports,
		func() error { return r.openGossip(ctx) },
		r.openIngress, r.openFeatures, r.openPublisher, r.openXDS, r.openServers,
		func() error { return r.openListeners(ctx) },
	)
}

// close stops what open started, in reverse.
func (r *Replica) close() error {
	var errs []error
	if r.region != nil && r.region.Node != nil {
		errs = append(errs, r.region.Shutdown())
	}
	if r.servers != nil { // they have stopped already, unless the replica failed to open
		r.servers.Main.Stop()
		r.servers.Enroll.Stop()
	}
	if r.peers != nil {
		r.peers.Close()
	}
	for _, l := range []net.Listener{r.socket.listener, r.http} {
		if l != nil {
			_ = l.Close() // a server that ran has closed it already
		}
	}
	if r.port != nil {
		_ = r.port.Close()
	}
	if r.cache != nil {
		errs = append(errs, r.cache.Close())
	}
	if r.lock != nil {
		_ = r.lock.Close()
	}
	return errors.Join(errs...)
}
