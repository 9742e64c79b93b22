package loadreport

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/lists"
)

// Feature returns what a replica runs and serves for load reports.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Run: []func(context.Context) error{x.Run},
		Snapshot: func() feature.Snapshot {
			return snapshots{SaturationSnapshot{Strains: x.Store.Strains}, CallerSnapshot{Faults: x.Store.CallerFaults}}
		},
		Register: func(s grpc.ServiceRegistrar) {
			loadpb.RegisterLoadServer(s, x)
			loadpb.RegisterLoadExchangeServer(s, x)
		},
	}
}

type snapshots []feature.Snapshot

func (all snapshots) Examine(facts *feature.Facts) []feature.Examination {
	return lists.FlatMap(all, func(s feature.Snapshot) []feature.Examination { return s.Examine(facts) })
}
