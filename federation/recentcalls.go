package federation

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/signals/loadreport"
)

// recentCalls says who has called which service, according to the region's load reports.
func (r *Replica) recentCalls() []diagnose.Call {
	rows := r.load.Store.Read(loadreport.Last(catalog.ServiceName{}, loadreport.Retention)).Rows
	return slices.Collect(maps.Keys(loadreport.GroupBy(rows, func(k loadreport.Key) diagnose.Call {
		return diagnose.Call{Caller: k.Caller, Service: k.Service, Cluster: k.Cluster}
	})))
}
