package federation

import (
	"math"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/signals/loadreport"
	"github.com/federator/federator/internal/signals/lrs"
)

// receiveLoad counts the report of one of this replica's xDS clients.
func (r *Replica) receiveLoad(report lrs.Report) {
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
		if l.Local {
			rows[i].Kind = loadreport.Local
		}
		if l.External {
			rows[i].Kind = loadreport.External
		}
		if l.Mirrored {
			rows[i].Kind, rows[i].Service = loadreport.Mirror, l.Version
		} else if report.Signals {
			rows[i].Cover()
		}
	}
	r.load.Receive(rows, report.Ignored)
	r.load.ReceiveSignals(signalsOf(report))
}

func (r *Replica) receiveGolden(report signals.Report) { r.load.ReceiveGolden(report) }

// signalsOf returns what a report says about the requests that have had no answer.
func signalsOf(report lrs.Report) (rows loadreport.Rows) {
	add := func(kind loadreport.ClientKind, service, version catalog.ServiceName, count uint64) {
		key := loadreport.Key{Caller: report.Caller, Kind: kind, ClientRegion: report.ClientRegion, Service: service, Version: version}
		rows = append(rows, loadreport.Row{Key: key, Counts: loadreport.Counts{Requests: count}})
	}
	for _, q := range report.Quiet {
		add(loadreport.Quiet, q.Service, q.Service, uint64(math.Ceil(q.Expected*loadreport.QuietScale)))
	}
	for _, w := range report.Waiting {
		add(loadreport.Waiting, w.Service, w.Version, w.Requests)
	}
	return rows
}
