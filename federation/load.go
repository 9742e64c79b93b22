package federation

import (
	"context"

	"github.com/federator/federator/federation/internal/errorfailover"
	"github.com/federator/federator/federation/internal/loadreport"
	"github.com/federator/federator/internal/xds"
)

// openLoad connects the store of load reports to the other replicas.
func (r *Replica) openLoad() error {
	r.loadExchange = loadreport.NewExchange(loadreport.Config{
		Store: r.load, Region: r.info.Replica.Region, TrustDomain: r.info.TrustDomain,
		Members: r.members, Dial: r.peers.Dial, IsLeader: r.region.IsLeader, Metrics: r.metrics,
	})
	return r.metrics.Register(errorfailover.NewCollector(r.catalog, r.info.Replica.Region))
}

// receiveLoad counts the report of one of this replica's xDS clients.
func (r *Replica) receiveLoad(report xds.LoadReport) {
	kind := loadreport.GRPC
	if report.Envoy {
		kind = loadreport.Envoy
	}
	rows := make(loadreport.Rows, len(report.Loads))
	for i, l := range report.Loads {
		rows[i] = loadreport.Row{
			Key:    loadreport.Key{Caller: report.Caller, Kind: kind, ClientRegion: report.ClientRegion, Service: l.Service, Version: l.Version, Locality: l.Locality, Cluster: l.Cluster},
			Counts: loadreport.Counts{Requests: l.Requests, Errors: l.Errors, Timed: l.Timed, Seconds: l.Seconds},
		}
	}
	r.loadExchange.Receive(rows, report.Ignored)
}

// failOverOnErrors opens and closes the breakers of this region's clients. It runs on the leader.
func (r *Replica) failOverOnErrors(ctx context.Context) {
	runner := errorfailover.Runner{Region: r.info.Replica.Region, Catalog: r.catalog, Store: r.load, Raft: r.region, Log: r.log}
	runner.Lead(ctx)
}
