package replica

import (
	"context"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/telemetry/taprelay"
)

// taps serves "federator tap". meta names the caller for the audit log.
func (r *Replica) taps(meta func(context.Context) state.Meta) feature.Feature {
	audit := func(ctx context.Context, target, detail string) error {
		_, err := r.region.Propose(ctx, meta(ctx), &state.Audit{Action: "tap", Target: target, Detail: detail})
		return apierror.Refused(err)
	}
	server := &taprelay.Server{
		Self:     r.info.Replica,
		Replicas: r.members.All,
		Connect:  r.peers.Client,
		Trusts:   r.catalog.Trusts,
		Audit:    audit,
		Local:    r.xds.Taps.Watch,
	}
	return server.Feature()
}

// countLoad adds an xDS client's load report to the traffic statistics, and to the demand of the client's zone.
func (r *featureParts) countLoad(report lrs.Report) {
	report.CountIn(r.load)
	r.demand.Count(catalog.Locality{Region: report.ClientRegion, Zone: report.ClientZone}, func(yield func(demand.Load) bool) {
		for _, l := range report.Loads {
			if l.Mirrored || l.Local || l.External { // demand covers only real requests to federated services
				continue
			}
			if !yield(demand.Load{Service: l.Service, Version: l.Version, Requests: l.Requests, Period: l.Period, Overlap: l.Overlap}) {
				return
			}
		}
	})
}

// serviceNames tells "federator top" which services clients can call.
type serviceNames struct{ r *featureParts }

// Exists reports whether name is a Service of the local cluster, a federated service or an external service.
func (n serviceNames) Exists(name catalog.ServiceName) bool {
	if local := n.r.kube.Directory(); local != nil && local.Service(name, "") != nil {
		return true
	}
	return n.r.catalog.Service(name) != nil || slices.ContainsFunc(n.r.external.Statuses(), func(s external.Status) bool {
		return s.Origin.Namespace == name.Namespace && s.Origin.Name == name.Name
	})
}

func (n serviceNames) Federated() []string { return apierror.ServiceNames(n.r.catalog) }

func (n serviceNames) RoutedTo(backend catalog.ServiceName) []catalog.ServiceName {
	return n.r.catalog.RoutedTo(backend)
}

// recentCalls returns which caller has called which service, according to the region's load reports.
func (r *Replica) recentCalls() []policycheck.Call {
	rows := r.load.Store.Read(loadreport.Last(catalog.ServiceName{}, loadreport.Retention)).Rows // the zero name selects all services
	return slices.Collect(maps.Keys(loadreport.GroupBy(rows, func(k loadreport.Key) policycheck.Call {
		return policycheck.Call{Caller: k.Caller, Service: k.Service, Cluster: k.Cluster}
	})))
}
