package lrs

import (
	"math"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals/loadreport"
)

// CountIn gives the report to the replica's store, from which it reaches the region.
func (report Report) CountIn(exchange *loadreport.Service) {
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
			rows[i].Kind = loadreport.Mirror
			rows[i].Service = l.Version
		} else if report.Signals || l.DeniedBy != "" {
			rows[i].Cover()
		}
	}
	exchange.Receive(rows, report.Ignored)
	exchange.ReceiveSignals(signalsOf(report))
	exchange.ReceiveSaturation(report.Caller, report.ClientRegion, !report.Envoy, report.Saturation)
}

// signalsOf returns what a report says about the requests that have had no answer.
func signalsOf(report Report) (rows loadreport.Rows) {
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
