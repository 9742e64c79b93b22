package replica

import (
	"crypto/x509"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
	kubeexports "github.com/federator/federator/kube/exports"
	"github.com/federator/federator/machine/hostendpoints"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/source/hostnames/lookup"
	"github.com/federator/federator/source/probe"
)

// sources is the fifth stage of a [Replica]: where the services of its cluster come from, and the checks of their health.
type sources struct {
	*featureParts

	services   *file.Source          // nil without a services file
	fileHosts  *hostendpoints.Source // resolves the host names of services
	leases     *leases.Keeper
	publisher  *publisher.Publisher // writes the local cluster's services and their health to Raft
	observer   *reachability.Observer
	probeFault probeFault
	gaps       gaps
}

func openSources(f *featureParts) (*sources, error) {
	r := &sources{featureParts: f}
	return r, r.openPublisher()
}

// openPublisher builds the health checks, the sources of the cluster's services, and the publisher that writes both to Raft.
func (r *sources) openPublisher() error {
	// Go loads the system's CAs once, and caches a failure. Load them now, because no file descriptor may be
	// free at the first TLS health check.
	_, _ = x509.SystemCertPool()
	checker := probe.NewChecker()
	if r.peers.Network != nil {
		checker.Dial = r.peers.Network.DialContext
	}
	// A check that fails because this machine has lost its address must not mark an endpoint as unhealthy.
	checker.Dial = r.addrs.MarkOffline(checker.Dial)
	checkOnce := r.probeFault.watch(ignoreInterrupted(checker.Once, r.addrs.AddressLost))
	// The observer decides which regions are reachable. Its probes fail on purpose while a drill isolates this region.
	r.observer = reachability.New(r.catalog, r.reach, r.isolation.UnlessCutOff(checkOnce), r.log)
	r.observer.Tunnels = r.tunnelTo
	r.observer.SilentClusters = r.reach.silentClusters
	r.observer.Changed = r.reach.changed
	r.observer.InOwnRegion = checkOnce
	r.closeWatch.Catalog, r.closeWatch.Heartbeats, r.closeWatch.Probe = r.catalog, r.gossip, r.observer.Probe
	r.closeWatch.HasSubscribers = func() bool { return r.kube != nil || r.xds.HasClients() }
	r.closeWatch.Log = r.log
	c := publisher.Config{
		Self: r.info.Replica, Catalog: r.catalog, Ledger: publisher.NewRaftLedger(r.info.Replica.Name, r.region.Write), Gossip: r.gossip,
		Alive:          r.gossip.Alive,
		HaveLeader:     func() bool { _, ok := r.region.Leader(); return ok },
		HearsNoReplica: r.gossip.HearsNoReplica,
		CatchUp:        r.region.CatchUpCatalog,
		Log:            r.log,

		DefaultCheckNetworks: r.cfg.DefaultCheckNetworks,
		AskOthers:            publisher.AskCluster(r.exchange),
		AllKnowDoubts:        func() bool { return r.members.MayUse(raftprotocol.SignedVersions, r.region.About().Protocol) },
	}
	if r.cfg.Services != "" {
		r.services = file.New(r.cfg.Services, r.info.Replica.Cluster, r.log)
		r.services.PollOnly = r.pollsFiles
		// To save memory, the file source reuses equal endpoint sets of the Raft state.
		r.services.ShareWith(func(name catalog.ServiceName) (set *catalog.EndpointSet) {
			r.region.Read(func(s *state.State) { set = s.Set(catalog.SetKey{Cluster: c.Self.Cluster, Service: name}) })
			return set
		})
		r.fileHosts = hostendpoints.NewSource(r.services, lookup.System, r.log)
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: file.SourceName, Source: r.fileHosts})
	}
	if r.kube != nil {
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: kubeexports.Origin, Source: r.kube.ExportsSource()})
	}
	if r.cfg.PublicDNS.Zone != "" {
		c.Feeds = append(c.Feeds, &publisher.Feed{Origin: publiczone.Source, Source: &r.publicZone.Source})
	}
	if err := r.openLeases(&c, checkOnce); err != nil {
		return err
	}
	r.publisher = publisher.New(c, checkOnce, r.metrics)
	r.leases.Owner = r.publisher.Owner
	return nil
}

// openLeases adds the machines that register themselves to the sources of a publisher.
func (r *sources) openLeases(c *publisher.Config, checkOnce checkFunc) error {
	r.leases = leases.New(leases.Config{
		Crashed: func(set catalog.SetKey, id string, address netip.Addr) {
			r.history.NoteCrash(set, id, address, r.clock.Now())
		},
		Self:      r.info.Replica,
		Catalog:   r.catalog,
		Tokens:    r.workloads,
		HasLeader: c.HaveLeader,
		CatchUp:   r.region.CatchUpCatalog,
		Probe:     checkOnce,
		Raft:      r.region,
		TTL:       time.Duration(*r.cfg.DNS.TTL),
		Log:       r.log,

		AllKnowDoubts: func() bool { return r.publisher.TellsDoubts() },
	})
	c.Machines = r.leases
	c.MergeKubernetes = r.cfg.Kubernetes.MergeWithServicesFile
	return r.metrics.Register(r.leases.Collector())
}
