package lrs

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/endpointload"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

const (

	// Beyond these a stream's reports wait. A long report counts once more for every entriesPerReport.
	reportRate, reportBurst = 5, 50
	entriesPerReport        = 2000
	// maxLoads limits the entries of one report.
	maxLoads = 50_000
	// usualLoads is enough for most reports.
	usualLoads = 16
	// Greater values in one entry of a report cannot be true, and are ignored.
	maxReportedRequests = 10_000_000
	maxReportedLatency  = time.Hour
	// A stream's first report is discarded if it covers more than this. The client has then collected it while it
	// had no replica, and decisions would take its old errors for current ones.
	maxFirstReportPeriod = 10 * time.Second
)

// Report holds the requests that one client has finished since its previous report.
type Report struct {
	// Caller is the SPIFFE ID in the client's certificate.
	Caller       string
	Envoy        bool
	Ingress      bool
	ClientRegion string
	ClientZone   string
	// Signals is true if the client also sends golden signals, which have all its requests except mirrored ones.
	Signals bool
	Loads   []Load
	// Quiet and Waiting are reported only for services that a rollout moves.
	Quiet   []Quiet
	Waiting []Waiting
	// Saturation has what the client had in progress.
	Saturation []signals.SaturationRow
	// Ignored counts the entries with an unknown destination or an impossible value.
	Ignored int
}

// Load counts the requests to one destination.
type Load struct {
	Destination
	// Mirrored is true for copies of requests, whose answers no caller sees.
	Mirrored bool
	// Requests includes the Errors, and those include the requests that the caller abandoned.
	Requests, Errors uint64
	// Period is the time that the counts cover, according to the client. Overlap is the part of it before the
	// stream's previous report arrived, which shows that that one was delayed.
	Period, Overlap time.Duration
	// Timed requests came with the server's handling time, and Seconds is the sum of those times.
	Timed   uint64
	Seconds float64
	// DeniedBy is the rule that has denied all these requests of a proxyless client, if one has.
	DeniedBy string
}

// Server receives the load reports of one replica's clients.
type Server struct {
	view *ir.View
	zone string // of DNS
	// reported is called for each report that has entries. It must not block.
	reported func(Report)
	// Endpoints has the counts of single endpoints.
	Endpoints *endpointload.Counter

	destinations destinations
	pacer        reportPacer
}

// New returns a server that passes each report with entries to a function.
func New(v *ir.View, zone string, reported func(Report)) *Server {
	return &Server{
		view:         v,
		zone:         zone,
		reported:     reported,
		Endpoints:    endpointload.NewCounter(v),
		destinations: destinations{found: map[Destination]foundDestination{}},
		pacer:        reportPacer{callers: map[string]*reportingCaller{}},
	}
}

// Review adjusts the intervals of the reports. It should be called every [ReviewPaceEvery].
func (s *Server) Review(now time.Time) { s.pacer.review(s.view.Catalog, now) }

// Sender is the client of one stream of load reports.
type Sender struct {
	Identity string
	From     netip.AddrPort
	Node     *corev3.Node
	Envoy    bool
	// TCPTargets are the NAME.NAMESPACE[:PORT] for which it has TCP ports.
	TCPTargets []string
	// Sidecar is true if it forwards TCP to every port that does not carry HTTP.
	Sidecar bool
	// Ingress is true for an ingress gateway, whose requests to the Services of its cluster are counted too.
	Ingress bool
	// Signals is [Report.Signals].
	Signals bool
	// Locality returns where it is now.
	Locality func() catalog.Locality
}

// reporter is the state of one stream.
type reporter struct {
	Sender
	origin     streamOrigin
	history    *callHistory
	unanswered *unanswered // nil for gRPC
	// failing says that its last report had errors.
	failing atomic.Bool
	// byEndpoint says that it must report each endpoint, because it has called a watched service. Only an Envoy can.
	byEndpoint      atomic.Bool
	byEndpointUntil time.Time
	detailChanged   chan struct{}
}

// Serve runs a stream whose first message has been read. readers gets a goroutine that ends after serve has returned.
func (s *Server) Serve(stream lrsv3.LoadReportingService_StreamLoadStatsServer, client Sender, readers *sync.WaitGroup) error {
	defer s.pacer.join(client.Identity, time.Now())()
	r := &reporter{Sender: client, origin: streamOrigin{client.Identity, client.From}, detailChanged: make(chan struct{}, 1)}
	r.history = s.pacer.restarted.take(r.origin, time.Now())
	if client.Envoy {
		r.unanswered = newUnanswered(client.Node)
	}
	return s.requestReports(stream, r, readers)
}

// newReport returns a report without entries.
func (c *reporter) newReport() Report {
	at := c.Locality()
	return Report{Caller: c.Identity, Envoy: c.Envoy, Ingress: c.Ingress, Signals: c.Signals, ClientRegion: at.Region, ClientZone: at.Zone}
}

// deliver completes a report, and passes it on unless it is empty.
func (s *Server) deliver(c *reporter, report Report, now time.Time) {
	report.findDenied(s.view)
	report.Quiet = c.history.quiet(s.view.Catalog, now)
	if len(report.Loads)+len(report.Quiet)+len(report.Waiting)+len(report.Saturation)+report.Ignored > 0 {
		s.reported(report)
	}
}

// requestReports tells the client its interval, and again whenever that changes.
func (s *Server) requestReports(stream lrsv3.LoadReportingService_StreamLoadStatsServer, c *reporter, readers *sync.WaitGroup) error {
	// grpc-go reads only the first response. When the stream ends, it loses one report and
	// opens a new stream at once.
	mustRestart := strings.HasPrefix(c.Node.GetUserAgentName(), "gRPC Go")
	failed := make(chan error, 1)
	for first := true; first || !mustRestart; first = false {
		interval, changed := s.pacer.interval(c.Identity)
		// Node skips the first cluster of a named list.
		response := &lrsv3.LoadStatsResponse{
			SendAllClusters:           true,
			LoadReportingInterval:     durationpb.New(interval),
			ReportEndpointGranularity: c.byEndpoint.Load(),
		}
		if err := stream.Send(response); err != nil {
			return err
		}
		if first {
			readers.Go(func() { failed <- s.receiveReports(stream, c) })
		}
		if err := s.awaitChange(c, changed, failed); err != nil {
			return err
		}
	}
	if err := s.awaitSuccess(c, failed); err != nil {
		return err
	}
	s.pacer.restarted.keep(c.origin, c.history, time.Now())
	return nil
}

// awaitSuccess delays the end of a stream that only has to slow down, so that the lost report is not one of an outage.
func (s *Server) awaitSuccess(c *reporter, failed <-chan error) error {
	for c.failing.Load() {
		if interval, _ := s.pacer.interval(c.Identity); interval == fastReports {
			return nil
		}
		select {
		case err := <-failed:
			return err
		case <-time.After(fastReports):
		}
	}
	return nil
}

// awaitChange returns when the interval or the detail has changed, or with the error that has ended the stream. Meanwhile it
// stands in for the empty reports that gRPC C-core does not send.
func (s *Server) awaitChange(c *reporter, changed <-chan struct{}, failed <-chan error) error {
	var due <-chan time.Time
	if strings.HasPrefix(c.Node.GetUserAgentName(), "gRPC C-core") {
		due = time.Tick(fastReports)
	}
	for {
		select {
		case err := <-failed:
			return err
		case <-changed:
			return nil
		case <-c.detailChanged:
			return nil
		case now := <-due:
			if c.history.hasStoppedReporting(now) {
				s.deliver(c, c.newReport(), now)
			}
		}
	}
}

func (s *Server) receiveReports(stream lrsv3.LoadReportingService_StreamLoadStatsServer, c *reporter) error {
	pace := rate.NewLimiter(reportRate, reportBurst)
	var previous time.Time
	for first := true; ; first = false {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		report := c.newReport()
		clusters := r.GetClusterStats()
		now := time.Now()
		if first {
			clusters = slices.DeleteFunc(clusters, isLate)
		}
		report.Saturation = s.readSaturation(c, clusters, now)
		entries := 0
		if c.unanswered != nil {
			ports := tcpPorts{view: s.view, zone: s.zone, targets: c.TCPTargets, sidecar: c.Sidecar}
			c.unanswered.settle(ports, clusters)
			entries = s.countEndpoints(c, ports, clusters, now)
		}
		entries += s.readLoads(clusters, &report, now)
		for i := range report.Loads {
			l := &report.Loads[i]
			l.Overlap = l.Period - min(l.Period, now.Sub(previous))
		}
		previous = now
		c.failing.Store(slices.ContainsFunc(report.Loads, func(l Load) bool { return l.Errors > 0 }))
		s.pacer.noteCalls(&report, now)
		c.history.note(report.Loads, now)
		s.deliver(c, report, now)
		if err := pace.WaitN(stream.Context(), min(reportBurst, 1+entries/entriesPerReport)); err != nil {
			return err
		}
	}
}

func isLate(stats *endpointv3.ClusterStats) bool {
	return stats.GetLoadReportInterval().AsDuration() > maxFirstReportPeriod
}

// readLoads adds the valid entries of a message to a report, and returns the number of all entries.
func (s *Server) readLoads(clusters []*endpointv3.ClusterStats, report *Report, now time.Time) (entries int) {
	for _, cluster := range clusters {
		entries += 1 + len(cluster.GetUpstreamLocalityStats())
		if ir.IsExternal(cluster.GetClusterName()) {
			s.readExternalLoad(cluster, report, now)
			continue
		}
		service, _, local := ir.ParseLocalCluster(cluster.GetClusterName())
		if !local || !report.Ingress {
			service = serviceOfCluster(cluster.GetClusterName())
		}
		if service.Name == "" { // Envoy also reports the static clusters of its bootstrap
			continue
		}
		for _, stats := range cluster.GetUpstreamLocalityStats() {
			load, possible := loadOf(stats)
			if ir.IsEgressTunnel(cluster.GetClusterName()) { // Envoy counts a tunnel as a request that never has an outcome
				load.Requests = max(load.Errors, min(stats.GetTotalIssuedRequests(), maxReportedRequests))
			}
			load.Mirrored = ir.IsMirrorCluster(cluster.GetClusterName())
			waiting := min(stats.GetTotalRequestsInProgress(), maxReportedRequests)
			isWaiting := waiting > 0 && !load.Mirrored && !local && len(report.Waiting) < maxRememberedCalls && s.view.Catalog.RollingOut(service)
			if possible && load.Requests == 0 && !isWaiting {
				continue
			}
			load.Destination = destinationOf(service, stats.GetLocality())
			load.Local = local
			load.Period = cluster.GetLoadReportInterval().AsDuration()
			if !possible || len(report.Loads) >= maxLoads || !s.destinations.accept(&load.Destination, s.view, now) {
				report.Ignored++
				continue
			}
			if load.Requests > 0 {
				if report.Loads == nil { // most clusters have requests to one locality
					report.Loads = make([]Load, 0, min(len(clusters), usualLoads))
				}
				report.Loads = append(report.Loads, load)
			}
			if isWaiting {
				report.Waiting = addWaiting(report.Waiting, load.Destination, waiting)
			}
		}
	}
	return entries
}

// loadOf reads the counts of one locality. It returns false if they cannot be true.
func loadOf(stats *endpointv3.UpstreamLocalityStats) (Load, bool) {
	if max(stats.GetTotalSuccessfulRequests(), stats.GetTotalErrorRequests()) > maxReportedRequests {
		return Load{}, false
	}
	load := Load{Requests: stats.GetTotalSuccessfulRequests() + stats.GetTotalErrorRequests(), Errors: stats.GetTotalErrorRequests()}
	for _, m := range stats.GetLoadMetricStats() {
		// Clients without gRFC A85 send the name without its prefix.
		if name := m.GetMetricName(); name != translate.NamedMetrics+translate.LatencyMetric && name != translate.LatencyMetric {
			continue
		}
		timed := m.GetNumRequestsFinishedWithMetric()
		if mean := m.GetTotalMetricValue() / float64(timed); 0 <= mean && mean <= maxReportedLatency.Seconds() {
			load.Timed = min(timed, load.Requests)
			load.Seconds = mean * float64(load.Timed)
		}
	}
	return load, true
}
