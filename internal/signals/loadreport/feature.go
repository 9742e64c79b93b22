package loadreport

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/feature"
)

// Feature returns what a replica runs and serves for load reports.
func (x *Exchange) Feature() feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{x.Run},
		Snapshot: func() feature.Snapshot { return SaturationSnapshot{Strains: x.Store.Strains} },
		Register: func(s grpc.ServiceRegistrar) {
			loadpb.RegisterLoadServer(s, x)
			loadpb.RegisterLoadExchangeServer(s, x)
		},
	}
}
