package replica

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/failover/alarms"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/rollout/errorfailover"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/publicdns"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/attest"
	"github.com/federator/federator/kube/deadnodes"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/node/keeper"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/source/hostnames/lookup"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/telemetry/callgraph"
	"github.com/federator/federator/telemetry/endpointhistory"
	"github.com/federator/federator/telemetry/lookups"
)

// featureParts is the fourth stage of a [Replica]: the parts of features that other components use. A feature that nothing else uses
// has no field here, and is built in features.go.
type featureParts struct {
	*network

	gateways *eastwest.Monitor
	external *external.Directory
	ingress  *compile.Follower
	history  *endpointhistory.History
	lookups  *lookups.Service
	arrivals *arrivals.Service
	demand   *demand.Service
	health   *health.Monitor

	signals   *loadreport.Store
	calls     *callgraph.Service
	isolation *drillrun.Isolation
	rollouts  *rolloutrun.Runner
	kube      *kubecluster.Cluster // nil without Kubernetes
	load      *loadreport.Service

	nodes *keeper.Keeper

	queues     callQueues
	xds        *xdsserver.Port
	publicZone *publicdns.Zone
}

func openFeatureParts(n *network) (*featureParts, error) {
	r := &featureParts{network: n, signals: loadreport.NewStore(), queues: newCallQueues()}
	return r, inOrder(r.openViews, r.openFailover, r.openKubernetes, r.openNodes, r.openLoad, r.openXDS, r.openPublicZone)
}

// openViews builds what follows only from the catalog and the other replicas.
func (r *featureParts) openViews() error {
	dialer := tunnel.Dialer{TLS: r.tls(), Guard: r.guard, Dial: r.addrs.MarkOffline(new(net.Dialer).DialContext)}
	connect := func(address, spiffeID string) eastwest.Client { return dialer.NewClient(address, spiffeID) }
	r.gateways = eastwest.NewMonitor(r.catalog, connect, r.log)
	r.external = external.NewDirectory(r.catalog, r.cfg.Zone, lookup.System, r.log)
	cluster := "" // stays empty if this replica does not serve its Kubernetes cluster's Gateways
	if r.cfg.Kubernetes.Ingress.Enabled {
		cluster = r.info.Replica.Cluster
	}
	r.ingress = compile.NewFollower(r.catalog, cluster)
	r.history = endpointhistory.New(r.clock.Now())
	r.lookups = &lookups.Service{
		Counter: counter.New(), Started: time.Now(), Zone: r.cfg.Zone, Exchange: r.exchange, Withdrawal: r.history.Withdrawal,
	}
	r.health = health.NewMonitor(r.catalog, r.log)
	return errors.Join(
		r.metrics.Register(r.gateways.Collector()),
		r.metrics.Register(r.lookups.Collector()),
		r.metrics.Register(r.health.Collector()),
	)
}

// openFailover builds the demand of services, the call graph, and the runner of rollouts.
func (r *featureParts) openFailover() error {
	r.arrivals = &arrivals.Service{
		Catalog:  r.catalog,
		Exchange: r.exchange,
		Departed: r.history.Departed,
		Clients: func(window time.Duration, withHistory bool) ([]*arrivalspb.Client, bool) {
			return calljudge.Clients(r.signals, window, withHistory)
		},
	}
	r.demand = demand.NewService(demand.Config{
		Region: r.info.Replica.Region, Catalog: r.catalog, Members: r.members, Dial: r.peers.Dial, LookedUp: r.lookedUp,
		Query: func(ctx context.Context, server, query string) (float64, error) {
			return alarms.QueryNamed(ctx, r.cfg.AlarmCredentials, server, query)
		},
		Served: func(ctx context.Context) arrivals.View {
			return r.arrivals.Look(ctx, &arrivalspb.Selection{OnlyLoads: true})
		},
	})
	r.arrivals.Loads = r.demand.Loads
	metrics, err := drillrun.NewMetrics(r.metrics)
	if err != nil {
		return err
	}
	r.isolation = &drillrun.Isolation{Region: r.info.Replica.Region, Catalog: r.catalog, Firewall: r.peers.Dialer.Firewall,
		Log: r.log, Metrics: metrics}
	const noPreviousDrill = ""
	r.isolation.CutOff(noPreviousDrill) // blocks the other regions again if the cache shows a running isolation drill
	r.calls = &callgraph.Service{
		TrustDomain: r.info.TrustDomain, Catalog: r.catalog, Exchange: r.exchange, Load: r.signals, External: r.external,
		Arrivals: r.arrivals.Read,
	}
	r.rollouts = &rolloutrun.Runner{
		Region: r.region, Members: r.members, Catalog: r.catalog, Load: r.signals, Log: r.log,
		AlarmCredentials: r.cfg.AlarmCredentials,
	}
	return errors.Join(
		r.metrics.Register(errorfailover.NewCollector(r.catalog, r.info.Replica.Region)),
		r.metrics.Register(whatif.NewCollector(r.catalog)),
		r.rollouts.Register(r.metrics),
	)
}

// lookedUp returns the services that were looked up in this region since a time, with the regions of those clients.
func (r *featureParts) lookedUp(ctx context.Context, since time.Time) map[catalog.ServiceName][]string {
	return r.lookups.InRegion(ctx).Callers(since)
}

func (r *featureParts) openKubernetes() (err error) {
	k := r.cfg.Kubernetes
	if !k.Enabled {
		return nil
	}
	r.kube, err = kubecluster.Open(kubecluster.Config{
		Access: kube.Access{Kubeconfig: k.Kubeconfig, Context: k.Context}, Namespace: k.Namespace,
		Rights: cmp.Or(r.pod, &Pod{}).Rights, Sidecars: k.Sidecars.Enabled,
		Ingress: r.ingress.Store, External: r.external, TLS: r.tls(), Resolvers: r.cfg.DNS.ClusterResolvers,
		Region: r.region, Members: r.members, Rollouts: r.rollouts, Catalog: r.catalog, Loaded: r.ready.Loaded,
		PathsKnown: r.gateways.Settled, FoundationFile: r.dir.FoundationFile(), Log: r.log, Metrics: r.metrics,
		DeadNodes: deadnodes.New(r.cfg.DefaultCheckNetworks, probe.NewChecker().Once, r.log),
	})
	if err != nil {
		return err
	}
	r.arrivals.Unexported = r.kube.Unexported
	r.closeWatch.Forewarn = r.kube.Writer.Nudge
	r.closeWatch.Lead = imports.NudgeLead
	return nil
}

// openNodes builds the counterpart of the daemons on the nodes of the local Kubernetes cluster.
func (r *featureParts) openNodes() error {
	config := keeper.Config{
		Self: r.info.Replica, Catalog: r.catalog, Exchange: r.exchange, CallerOf: xdsserver.CallerOf, TTL: time.Duration(*r.cfg.DNS.TTL),
	}
	if r.kube != nil {
		config.Cluster = r.kube.Pods
		config.DeadPods = r.kube.DeadNodes.Addresses
		reviewer := attest.New(r.kube.API.Core, r.info.Replica.Cluster, r.info.TrustDomain)
		config.Review = func(ctx context.Context, token string) (identity.ID, string, error) {
			pod, err := reviewer.Review(ctx, token)
			return identity.WorkloadID(r.info.TrustDomain, pod.Namespace, pod.ServiceAccount), pod.Node, err
		}
	}
	if r.pod != nil {
		config.OwnWorkload = r.pod.Namespace + "/" + r.pod.StatefulSet
	}
	r.nodes = keeper.New(config)
	r.arrivals.Nodes = r.nodes.Arrivals
	return nil
}

// clustersetIPs returns the addresses that a service has in the local Kubernetes cluster.
func (r *featureParts) clustersetIPs(name catalog.ServiceName) []netip.Addr {
	if r.kube == nil {
		return nil
	}
	return r.kube.VIPs.Lookup(name)
}

// openLoad builds what measures calls. It also knows the Services of the local Kubernetes cluster.
func (r *featureParts) openLoad() error {
	r.load = loadreport.NewService(loadreport.Config{
		Store: r.signals, Region: r.info.Replica.Region, TrustDomain: r.info.TrustDomain,
		Members: r.members, Dial: r.dialAfterReplication, Metrics: r.metrics, Names: serviceNames{r},
	})
	return r.metrics.Register(health.ObjectivesCollector(r.objectives))
}

func (r *featureParts) openXDS() error {
	host, _, err := net.SplitHostPort(r.port.Addr().String())
	r.xds = &xdsserver.Port{
		Members: r.members, Peers: r.peers, TLS: r.tls(), Guard: r.guard, Host: host, Number: r.names.xdsPort,
		SharedName: r.names.xds, InPod: r.pod != nil, Advertised: r.names.xdsAddress,
		Removed: func() bool { return r.departure.isRemoved() || r.isObsolete() },
	}
	r.xds.Server = xdsserver.New(xdsserver.Config{
		Self: r.info.Replica, TrustDomain: r.info.TrustDomain, Zone: r.cfg.Zone, Catalog: r.catalog, Log: r.log, Metrics: r.metrics,
		Reported:         r.countLoad,
		ServerOptions:    r.queues.streams.ServerOptions(),
		GatewayNamespace: r.names.namespace, Local: r.kube.Directory(), Ingress: r.ingress.Store, External: r.external,
		Signals: r.load.ReceiveGolden, SyncIngress: r.ingress.Sync, PodZone: r.kube.PodZone,
	})
	if r.kube != nil {
		r.xds.Refused = r.kube.TellRefusal
	}
	return err
}

// openPublicZone builds the zone that publishes the Gateways in public DNS.
func (r *featureParts) openPublicZone() error {
	replicas := publicdns.Replicas{
		Self:    r.info.Replica,
		All:     r.members.All,
		Connect: r.peers.Client,
		Own:     func() []publicdns.Connection { return publicdns.Connections(r.xds.Ingresses()) },
	}
	r.publicZone = publicdns.NewZone(r.cfg.PublicDNS, replicas, r.ingress.Store, r.catalog, r.log)
	return nil
}
