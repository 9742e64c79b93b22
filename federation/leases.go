package federation

import (
	"context"
	"time"

	"github.com/federator/federator/federation/internal/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/machine/leases"
	"github.com/federator/federator/source/probe"
)

// openLeases adds the machines that register themselves to the sources of a publisher.
func (r *Replica) openLeases(c *publisher.Config, once func(context.Context, probe.Target) error) error {
	r.leases = leases.New(leases.Config{
		Self:      r.info.Replica,
		Catalog:   r.catalog,
		Tokens:    r.workloads,
		Owner:     func() string { return r.publisher.Owner() },
		Upgraded:  func() bool { return r.region.Understands(state.MachineProtocol) },
		HasLeader: c.HaveLeader,
		CatchUp:   r.follower.catchUp,
		Probe:     once,
		TTL:       time.Duration(*r.cfg.DNS.TTL),
		Log:       r.log,
	})
	c.Machines = r.leases
	c.MergeKubernetes = r.cfg.Kubernetes.MergeWithServicesFile
	return r.metrics.Register(r.leases.Collector())
}
