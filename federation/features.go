package federation

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/federator/federator/federation/internal/ca/provenance"
	"github.com/federator/federator/federation/internal/lostclients"
	"github.com/federator/federator/internal/eastwest"
	"github.com/federator/federator/internal/eastwest/lanes"
	"github.com/federator/federator/internal/eastwest/tunnel"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/health"
	"github.com/federator/federator/internal/machine/lookup"
	"github.com/federator/federator/internal/machine/maintenancerun"
	"github.com/federator/federator/internal/rollout/errorfailover"
	"github.com/federator/federator/internal/rollout/rolloutrun"
	"github.com/federator/federator/internal/signals/loadreport"
)

// listFeatures connects the features to the replica. A new feature adds one entry here. Check and
// status keep this order.
func (r *Replica) listFeatures() []feature.Feature {
	region := r.info.Replica.Region
	callers := provenance.Callers{Replica: r.info.Replica.Name, Tracker: r.provenance}
	return []feature.Feature{
		eastwest.Feature(r.gatewayRegistrar(), &eastwest.Leader{Monitor: r.gateways, Raft: r.region, Regions: r.members.Regions, Log: r.log}),
		lanes.Feature(lanes.Runner{Region: region, Catalog: r.catalog, Raft: r.region, Others: r.members.Others, Log: r.log}),
		r.load.Feature(),
		errorfailover.Feature(&errorfailover.Runner{Region: region, Catalog: r.catalog, Store: r.load.Store, Raft: r.region, Log: r.log}),
		r.rollouts.Feature(callers.Meta),
		r.taps(callers.Meta),
		r.injection(),
		r.ingressGateways(),
		r.regionalRateLimits(),
		r.keySetFailures(),
		r.plaintextSurveyor().Feature(),
		r.publicDNSFeature(),
		r.hostEndpoints(),
		r.machineLeases(),
		external.Feature(r.external),
		maintenancerun.Feature(r.catalog, r.region, r.clock.Now),
		lostclients.Region{Raft: r.region, Proposer: r.region, XDS: r.xds}.Feature(r.region.Meta, r.clock.Now),
		r.healthMonitor(),
	}
}

// openFeatures builds the parts of features that other components use, such as xDS and Kubernetes.
func (r *Replica) openFeatures() error {
	dialer := tunnel.Dialer{TLS: r.tls(), Guard: r.guard, Dial: r.addrs.MarkOffline(new(net.Dialer).DialContext)}
	connect := func(address, spiffeID string) eastwest.Client { return dialer.NewClient(address, spiffeID) }
	r.gateways = eastwest.NewMonitor(r.catalog, connect, r.log)
	r.load = loadreport.NewExchange(loadreport.Config{
		Store: loadreport.NewStore(), Region: r.info.Replica.Region, TrustDomain: r.info.TrustDomain,
		Members: r.members, Dial: r.peers.Dial, IsLeader: r.region.IsLeader, Metrics: r.metrics, Names: serviceNames{r},
	})
	r.external = external.NewDirectory(r.catalog, r.cfg.Zone, lookup.System, r.log)
	r.health = health.NewMonitor(r.catalog)
	r.rollouts = &rolloutrun.Runner{
		Region: r.region, Members: r.members, Catalog: r.catalog, Load: r.load.Store, Log: r.log,
		AlarmCredentials: r.cfg.AlarmCredentials,
	}
	return errors.Join(
		r.metrics.Register(r.gateways.Collector()),
		r.metrics.Register(errorfailover.NewCollector(r.catalog, r.info.Replica.Region)),
		r.rollouts.Register(r.metrics),
	)
}

// leadFeatures starts what the features do on the leader.
func (r *Replica) leadFeatures(ctx context.Context, duties *sync.WaitGroup, inputs func() objectInputs) {
	for _, f := range r.features {
		if f.Lead != nil {
			duties.Go(func() { f.Lead(ctx) })
		}
		for _, task := range f.Tasks {
			do := task.Do
			if task.OnlyAfterChange {
				do = onChange(inputs, withoutDeadline(do))
			}
			duties.Go(func() { r.every(ctx, task.Every, task.Name, do) })
		}
	}
}
