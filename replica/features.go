package replica

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/failover/failback"
	"github.com/federator/federator/failover/primary"
	"github.com/federator/federator/failover/rollout/errorfailover"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/federation/admin"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/lostwrites"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/selfcheck"
	"github.com/federator/federator/machine/hostendpoints"
	"github.com/federator/federator/machine/maintenancerun"
	"github.com/federator/federator/machine/takeback"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/mesh/eastwest/lanes"
	"github.com/federator/federator/mesh/externalcheck"
	"github.com/federator/federator/mesh/grants"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/source/hostnames/lookup"
	"github.com/federator/federator/telemetry/checkerrors"
	"github.com/federator/federator/telemetry/endpointload"
)

// listFeatures builds every feature from the replica's components. A new feature adds one entry here.
// "federator check" and "federator status" report on the features in this order.
func (r *Replica) listFeatures() []feature.Feature {
	region := r.info.Replica.Region
	callers := provenance.Callers{Replica: r.info.Replica.Name, Tracker: r.provenance} // Meta names the caller of a write
	appliedHosts := hostendpoints.NewApplied(r.info.Replica, r.catalog, r.region, lookup.System, r.log)
	store := r.operatorStore()
	checkErrors := []checkerrors.Source{r.probeFault.checks.CheckErrorsOf, r.leases.CheckErrorsOf}
	var withheldAnswers, deadNodes feature.Feature
	if r.kube != nil {
		withheldAnswers.Snapshot = r.kube.Withheld.Snapshot
		deadNodes.Snapshot = r.kube.DeadNodes.Snapshot
		checkErrors = append(checkErrors, r.kube.DeadNodes.Reasons)
	}
	r.arrivals.Machines = r.leases.Arrivals
	// Evacuations use the same view of the federation as the plans of drills.
	plans := r.drillService(store)
	whatIf := &whatif.Service{
		Catalog: r.catalog,
		Graph:   r.calls.Graph,
		Callers: r.drills.Callers,
		Traffic: func() map[catalog.ServiceName]map[string]float64 { return drillrun.MeasuredTraffic(r.signals) },
		Voters:  &whatif.Voters{Members: r.members, Peers: r.peers, Stats: r.region.Stats, Alive: r.gossip.Alive},
	}
	features := []feature.Feature{
		eastwest.Feature(r.gatewayRegistrar(), &eastwest.Leader{Monitor: r.gateways, Raft: r.region, Regions: r.members.Regions, Log: r.log}),
		lanes.Feature(lanes.Runner{Region: region, Catalog: r.catalog, Raft: r.region, Others: r.members.Others, Log: r.log}),
		r.load.Feature(),
		(&endpointload.Service{Counter: r.xds.EndpointLoad, Exchange: r.exchange}).Feature(),
		r.history.Feature(r.catalog, r.clock.Now),
		r.lookups.Feature(),
		r.arrivals.Feature(),
		r.nodes.Feature(),
		connprobe.Feature(r.members, r.peers, r.cfg.Zone),
		selfcheck.PauseFeature(&r.running, r.info.Replica, r.region, r.log),
		r.settings.Feature(),
		r.publisher.Feature(),
		(&checkerrors.Service{Sources: checkErrors, Exchange: r.exchange}).Feature(),
		{Snapshot: func() feature.Snapshot { return r.overloadedParts() }},
		r.demand.Feature(),
		errorfailover.Feature(&errorfailover.Runner{Region: region, Catalog: r.catalog, Store: r.load.Store, Raft: r.region, Log: r.log}),
		r.drills.Feature(r.clock.Guard),
		r.calls.Feature(),
		whatIf.Feature(),
		r.outside.Feature(),
		(&evacuation.Service{Store: store, World: plans.PlanWorld, Callers: r.drills.Callers, TestStandbys: r.drills.TestStandbys}).Feature(r.region),
		failback.Feature(&failback.Runner{Region: region, Catalog: r.catalog, Raft: r.region, Log: r.log}, &failback.Service{Store: store}),
		r.primaries(store).Feature(r.region.Meta),
		r.rollouts.Feature(callers.Meta),
		r.taps(callers.Meta),
		r.injection(),
	}
	features = append(features, r.ingressFeatures()...)
	return append(features,
		r.plaintextSurveyor().Feature(),
		r.previewer().Feature(),
		r.publicZone.Feature(),
		hostendpoints.Feature(appliedHosts, r.fileHosts),
		r.leases.Feature(r.port.Listener(port.Lease)),
		takeback.Feature(r.applied, r.superseded),
		feature.Feature{Snapshot: r.workloads.Snapshot},
		externalcheck.Feature(r.external),
		r.egressGrants().Feature(),
		maintenancerun.Feature(r.catalog, r.region, r.clock.Now),
		(&admin.Leadership{Self: r.info.Replica, Region: r.region, Alive: r.gossip.Alive, Meta: callers.Meta}).Feature(),
		(&admin.Clusters{
			Self: r.info.Replica, Region: r.region, Catalog: r.catalog, Regions: r.members.Regions, Kinds: builtin.Copied(), Meta: callers.Meta,
		}).Feature(),
		feature.Feature{Snapshot: func() feature.Snapshot { return r.observer.Snapshot() }},
		(&selfcheck.LargePacketDetector{Suspects: r.reachableOnlyByUDP}).Feature(),
		(&recoveryServer{r: r}).feature(),
		r.rotator.Feature(),
		r.xds.Feature(),
		withheldAnswers,
		deadNodes,
		r.contentChecks(),
		(&lostwrites.Tracker{Region: r.region, Members: r.members, Peers: r.peers, Now: r.clock.Now, Started: r.started}).Feature(),
		feature.Feature{Snapshot: func() feature.Snapshot { return r.objectReconciler().Snapshot() }},
		feature.Feature{Snapshot: r.certs.Superseded.Snapshot},
		feature.Feature{Snapshot: func() feature.Snapshot { return &r.probeFault.checks }},
		xdsclients.Region{Raft: r.region, Proposer: r.region, XDS: r.xds}.Feature(r.region.Meta, r.clock.Now),
	)
}

func (r *Replica) primaries(store *objectapi.Store) *primary.Service {
	synced := func() (regions []string) {
		for _, link := range r.importer.Status() {
			if link.Synced && !link.Leaderless {
				regions = append(regions, link.Region)
			}
		}
		return regions
	}
	return &primary.Service{
		Store:     store,
		Exchange:  r.exchange,
		Arrivals:  r.arrivals,
		Synced:    synced,
		IsCurrent: r.region.IsCurrent,
		Probe:     r.leases.Probe,
		Log:       r.log,
	}
}

// egressGrants builds the publisher of what the egress gateways let this cluster's workloads call.
func (r *Replica) egressGrants() *grants.Publisher {
	p := &grants.Publisher{Cluster: r.info.Replica.Cluster, Catalog: r.catalog, External: r.external, Raft: r.region, Log: r.log}
	if r.kube != nil && r.cfg.Kubernetes.Sidecars.Enabled {
		p.Pods = r.kube.Directory()
		p.Leading = r.kube.Writer.Leading
	}
	return p
}
