package loadreport

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/loadpb"
)

// Feature returns what a replica runs and serves for load reports.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{x.Run},
		Snapshot: feature.Check(x.examine).Snapshot,
		Register: func(s grpc.ServiceRegistrar) {
			loadpb.RegisterLoadServer(s, x)
			loadpb.RegisterLoadExchangeServer(s, x)
		},
	}
}

func (x *Service) examine(facts *feature.Facts) []feature.Problem {
	return append(Strains(x.Store.Strains()).Examine(facts), Faults(x.Store.CallerFaults()).Examine(facts)...)
}
