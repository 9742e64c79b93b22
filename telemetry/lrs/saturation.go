package lrs

import (
	"slices"
	"strings"
	"sync"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// openRequests follows the requests in progress of one connection. The zero value is ready to use.
type openRequests struct {
	mu    sync.Mutex
	waits map[upstream]*waits
}

// upstream is a locality of a cluster.
type upstream struct {
	cluster string
	reportedLocality
}

// calledCluster is what the view knows about a cluster in a report.
type calledCluster struct {
	kind    signals.Kind
	service catalog.ServiceName
	// limits are zero if the Envoy sends gauges for them.
	limits ir.Limits
	// tcp is true if the cluster's requests are connections. streams is true if it may carry gRPC, for which a load
	// report does not tell a stream from a call without an answer.
	tcp, streams bool
}

// readSaturation returns what the clusters of a message had in progress. It must get them as the client has sent them.
func (s *Server) readSaturation(c *reporter, clusters []*endpointv3.ClusterStats, now time.Time) (rows []signals.SaturationRow) {
	open := &c.history.open
	open.mu.Lock()
	defer open.mu.Unlock()
	for _, stats := range clusters {
		if len(stats.GetUpstreamLocalityStats()) == 0 && stats.GetTotalDroppedRequests() == 0 || len(rows) >= maxLoads {
			continue
		}
		if cluster, known := s.findCluster(c, stats.GetClusterName()); known {
			rows = s.addSaturation(rows, c, cluster, stats, now)
		}
	}
	for at, w := range open.waits {
		if w.isForgotten(now) {
			delete(open.waits, at)
		} else if w.reportedAt.Before(now) {
			w.abandon()
		}
	}
	return rows
}

// addSaturation adds a row for each locality with open requests, and one for the whole cluster if it has anything to say.
func (s *Server) addSaturation(
	rows []signals.SaturationRow, c *reporter, cluster calledCluster, stats *endpointv3.ClusterStats, now time.Time,
) []signals.SaturationRow {
	period := max(0, min(stats.GetLoadReportInterval().AsDuration(), maxFirstReportPeriod))
	var open uint64
	for _, one := range stats.GetUpstreamLocalityStats() {
		p := progress{
			issued:    one.GetTotalIssuedRequests(),
			successes: one.GetTotalSuccessfulRequests(),
			errors:    one.GetTotalErrorRequests(),
			open:      one.GetTotalRequestsInProgress(),
		}
		if max(p.issued, p.successes, p.errors, p.open) > maxReportedRequests {
			continue
		}
		open += p.open
		if cluster.tcp { // the golden signals have its open connections
			continue
		}
		w := c.history.open.of(upstream{stats.GetClusterName(), localityOf(one)})
		w.note(p, c.Envoy, now)
		if p.open == 0 || len(rows) >= maxLoads {
			continue
		}
		d := cluster.destination(one)
		if !s.destinations.accept(&d, s.view, now) {
			continue
		}
		row := signals.SaturationRow{Kind: cluster.kind, Service: d.Service, Version: d.Version, Locality: d.Locality, Cluster: d.Cluster}
		row.Open = signals.Millis(p.open, period)
		row.Waiting = signals.Millis(w.waiting, period)
		row.LongestWait = signals.Millis(1, w.longest(now))
		if w.hangs(cluster.streams, now) {
			row.Hanging = row.Waiting
			row.MostHanging = w.waiting
		}
		rows = append(rows, row)
	}

	whole := signals.SaturationRow{Kind: cluster.kind, Service: cluster.service, Version: cluster.service}
	uses := []signals.BreakerUse{{Limit: signals.MaxRequests, Used: open, Allowed: uint64(cluster.limits.Requests)}}
	if cluster.tcp {
		uses = append(uses, signals.BreakerUse{Limit: signals.MaxConnections, Used: open, Allowed: uint64(cluster.limits.Connections)})
	}
	whole.Use(period, uses...)
	if c.Envoy && !c.Signals { // its bootstrap is hand-written
		whole.Unreported = 1
		// Other clients count these among their errors.
		whole.Overflows = min(stats.GetTotalDroppedRequests(), maxReportedRequests)
	}
	if whole.Saturation == (signals.Saturation{}) {
		return rows
	}
	return append(rows, whole)
}

// of returns the state of an upstream. Beyond the limits, that is a new one which is not kept.
func (o *openRequests) of(at upstream) *waits {
	if known := o.waits[at]; known != nil {
		return known
	}
	w := &waits{}
	if o.waits == nil {
		o.waits = map[upstream]*waits{}
	}
	if len(o.waits) < maxRememberedLocalities && len(at.cluster)+len(at.region)+len(at.zone)+len(at.subZone) <= ir.MaxName {
		o.waits[at] = w
	}
	return w
}

func (c calledCluster) destination(stats *endpointv3.UpstreamLocalityStats) Destination {
	if c.kind == signals.External {
		at := catalog.Locality{Region: external.Region}
		return Destination{Service: c.service, Version: c.service, Locality: at, Cluster: external.Region, External: true}
	}
	d := destinationOf(c.service, stats.GetLocality())
	d.Local = c.kind == signals.Local
	return d
}

// findCluster returns false for a mirror, and for a cluster of no service.
func (s *Server) findCluster(c *reporter, name string) (cluster calledCluster, known bool) {
	if ir.IsExternal(name) {
		return s.findExternalCluster(c, name)
	}
	var service *ir.Service
	if local, consumer, isLocal := ir.ParseLocalCluster(name); isLocal {
		cluster.kind = signals.Local
		service = s.view.Local.Service(local, consumer)
	} else {
		cluster.kind = signals.Federated
		service = s.view.Service(serviceOfCluster(name))
	}
	if service == nil || ir.IsMirrorCluster(name) {
		return cluster, false
	}
	source, copied, _ := strings.Cut(ir.BaseName(name), ir.IngressInfix)
	spec, known := service.Clusters[source]
	declared := access.DeclaredProtocol(spec.Port.Name, spec.Port.AppProtocol)
	cluster.service = service.Name
	cluster.tcp = c.Envoy && tcpPorts{view: s.view, zone: s.zone, targets: c.TCPTargets, sidecar: c.Sidecar}.forwardsTo(service, name)
	cluster.streams = !c.Envoy || declared != "http" && declared != "ws"
	if copied != "" {
		cluster.streams = !strings.HasPrefix(copied, "http1")
	}
	cluster.limits = ir.LimitsOf(spec.Settings.CircuitBreaker)
	// The clusters of --forward also carry HTTP, and so have gauges.
	gauged := c.Signals && cluster.limits.NeedGauges(name) && (!cluster.tcp || len(c.TCPTargets) > 0)
	if gauged || ir.HasIngressPolicy(name) {
		cluster.limits = ir.Limits{}
	}
	return cluster, known
}

func (s *Server) findExternalCluster(c *reporter, name string) (calledCluster, bool) {
	service, protocol, ok := ir.ParseExternalCluster(name)
	_, namespace := ir.WorkloadName(c.Identity)
	declared := s.view.External.Services(namespace)
	i := slices.IndexFunc(declared, func(e *external.Service) bool { return e.Name == service.Name })
	if !ok || service.Namespace != namespace || i < 0 {
		return calledCluster{}, false
	}
	cluster := calledCluster{
		kind:    signals.External,
		service: catalog.ServiceName{Namespace: declared[i].Namespace, Name: declared[i].Name},
		limits:  ir.LimitsOf(declared[i].CircuitBreaker),
		tcp:     protocol != external.HTTP,
	}
	if c.Signals && !cluster.tcp && cluster.limits.NeedGauges(name) {
		cluster.limits = ir.Limits{}
	}
	return cluster, true
}
