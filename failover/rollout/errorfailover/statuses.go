package errorfailover

import (
	"math"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// withErrorStatuses adds the statuses that a service counts as errors to its load reports, which know only those from 500.
//
// Golden signals have them, but arrive later, and have no zone. So each row gets the share that its caller has seen in the cluster.
// A row is dropped until that share is known, or a trial would close the breaker on requests that have all failed.
func withErrorStatuses(rows loadreport.Rows, golden []signals.Row) (judged loadreport.Rows) {
	type path struct {
		caller, cluster string
		version         catalog.ServiceName
	}
	counts := map[path]loadreport.Counts{}
	for _, g := range golden {
		if g.Kind != signals.Federated {
			continue
		}
		at := path{g.Caller, g.Cluster, g.Version}
		sum := counts[at]
		sum.Requests += g.Requests() + g.Connections
		if g.Cause == signals.ErrorStatus {
			sum.Errors += g.Requests()
		}
		counts[at] = sum
	}
	for _, row := range rows {
		seen := counts[path{row.Caller, row.Cluster, row.Version}]
		if row.Kind == loadreport.Envoy && row.Covered > 0 && row.Errors < row.Requests {
			if seen.Requests == 0 {
				continue
			}
			row.Errors = min(row.Requests, row.Errors+uint64(math.Round(seen.ErrorRate()*float64(row.Covered))))
		}
		judged = append(judged, row)
	}
	return judged
}
