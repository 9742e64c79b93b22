package errorfailover

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

func TestWithErrorStatuses(t *testing.T) {
	load := func(cluster string, kind loadreport.ClientKind, errors uint64) loadreport.Row {
		row := loadreport.Row{Key: loadreport.Key{Cluster: cluster, Kind: kind}, Counts: loadreport.Counts{Requests: 100, Errors: errors}}
		row.Covered = 100
		return row
	}
	golden := func(cluster string, cause signals.Cause, n uint64) signals.Row {
		return signals.Row{Key: signals.Key{Kind: signals.Federated, Cluster: cluster, Cause: cause}, Counts: signals.Counts{Status4xx: n}}
	}
	got := withErrorStatuses(
		loadreport.Rows{
			load("limited", loadreport.Envoy, 10), load("fine", loadreport.Envoy, 0), load("not known yet", loadreport.Envoy, 0),
			load("down", loadreport.Envoy, 100), load("limited", loadreport.GRPC, 0),
		},
		[]signals.Row{golden("limited", signals.ErrorStatus, 30), golden("limited", "", 20), golden("fine", "", 50)},
	)
	want := loadreport.Rows{
		load("limited", loadreport.Envoy, 70), load("fine", loadreport.Envoy, 0), load("down", loadreport.Envoy, 100), load("limited", loadreport.GRPC, 0),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
