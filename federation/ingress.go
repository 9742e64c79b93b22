package federation

import (
	"context"
	"time"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/wait"
)

// openIngress creates the store of the Gateways that this replica serves.
func (r *Replica) openIngress() error {
	r.applied = compile.NewFollower(r.catalog, r.ingressCluster())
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
	expiries := &ingresscheck.ExpiryWatch{
		Self:    r.info.Replica,
		Catalog: r.catalog,
		Store:   r.applied.Store,
		Envoys:  r.clusterEnvoys,
		Raft:    r.region,
		Log:     r.log,
	}
	return feature.Feature{
		Run: []func(context.Context) error{follow, expiries.Run},
		Snapshot: func() feature.Snapshot {
			return ingresscheck.FederationSnapshot{
				Snapshot: ingresscheck.Snapshot{Source: r.ingress, Faults: r.xds.IngressFaults},
				Expiries: func() []ingresscheck.ClusterExpiries { return ingresscheck.StoredExpiries(r.catalog) },
			}
		},
	}
}

func (r *Replica) clusterEnvoys(ctx context.Context) (envoys []ingresscheck.Envoy) {
	for _, e := range r.public.replicas.Envoys(ctx) {
		envoys = append(envoys, ingresscheck.Envoy{Gateway: e.Gateway, Status: e.Status})
	}
	return envoys
}
