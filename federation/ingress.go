package federation

import (
	"context"
	"time"

	"github.com/federator/federator/federation/internal/feature"
	"github.com/federator/federator/federation/internal/ingresscheck"
	"github.com/federator/federator/internal/ingress/applied"
	"github.com/federator/federator/internal/wait"
)

// openIngress creates the store of the Gateways that this replica serves.
func (r *Replica) openIngress() error {
	r.applied = applied.New(r.catalog, r.ingressCluster())
	r.ingress = r.applied.Store
	return nil
}

// ingressCluster returns the Kubernetes cluster whose Gateways this replica serves, or "".
func (r *Replica) ingressCluster() string {
	if !r.cfg.Kubernetes.Ingress.Enabled {
		return ""
	}
	return r.info.Replica.Cluster
}

// ingressGateways is the feature that compiles the operators' Gateways, and explains all of them.
func (r *Replica) ingressGateways() feature.Feature {
	follow := func(ctx context.Context) error {
		for !r.ready.Loaded() {
			if !wait.For(ctx, 20*time.Millisecond) {
				return nil
			}
		}
		r.applied.Run(ctx)
		return nil
	}
	return feature.Feature{
		Run:      []func(context.Context) error{follow},
		Snapshot: func() feature.Snapshot { return ingresscheck.Snapshot{Source: r.ingress, Faults: r.xds.IngressFaults} },
	}
}
