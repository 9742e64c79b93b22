package ingresscheck

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/keysetspb"
	"github.com/federator/federator/internal/wait"
)

// Feature compiles the operators' Gateways once the catalog is loaded, and explains all Gateways to check.
func Feature(gateways *Gateways, expiries *ExpiryWatch, loaded func() bool) feature.Feature {
	follow := func(ctx context.Context) error {
		for !loaded() {
			if !wait.For(ctx, 20*time.Millisecond) {
				return nil
			}
		}
		gateways.Follower.Run(ctx)
		return nil
	}
	return feature.Feature{
		Run: []func(context.Context) error{follow, expiries.Run},
		Snapshot: func() feature.Snapshot {
			return FederationSnapshot{
				Snapshot: Snapshot{Source: gateways.Follower.Store, Faults: gateways.Faults},
				Expiries: func() []ClusterExpiries { return StoredExpiries(expiries.Catalog) },
			}
		},
	}
}

// Feature receives the reports of Envoys and of other replicas, and gives them to check.
func (s *KeySetReports) Feature() feature.Feature {
	return feature.Feature{
		Register:          func(server grpc.ServiceRegistrar) { keysetspb.RegisterFailuresServer(server, s) },
		RegisterForEnvoys: func(server grpc.ServiceRegistrar) { keysetspb.RegisterFetchesServer(server, s) },
		Snapshot:          func() feature.Snapshot { return KeySets(s.Failures) },
	}
}
