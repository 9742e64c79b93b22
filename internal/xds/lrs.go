package xds

import (
	"errors"
	"io"
	"net/netip"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// latencyMetric is the ORCA named metric in which a server sends its handling time.
	latencyMetric = "latency_seconds"
	namedMetrics  = "named_metrics."

	// Beyond these a stream's reports wait. A long report counts once more for every entriesPerReport.
	reportRate, reportBurst = 5, 50
	entriesPerReport        = 2000
	// Greater values in one entry of a report cannot be true, and are ignored.
	maxReportedRequests = 10_000_000
	maxReportedLatency  = time.Hour
)

// LoadReport holds the requests that one client has finished since its previous report.
type LoadReport struct {
	// Caller is the SPIFFE ID in the client's certificate.
	Caller       string
	Envoy        bool
	ClientRegion string
	Loads        []Load
	// Ignored counts the entries with an unknown destination or an impossible value.
	Ignored int
}

// Load counts the requests to one destination.
type Load struct {
	Destination
	// Requests includes the Errors.
	Requests, Errors uint64
	// Timed requests came with the server's handling time, and Seconds is the sum of those times.
	Timed   uint64
	Seconds float64
}

// withLoadReports makes gRPC report a cluster's load to the server that sent the cluster. Envoy
// takes that setting from its bootstrap, and reads only the name of the metric here.
func withLoadReports(c *clusterv3.Cluster) *clusterv3.Cluster {
	c.LrsServer = &corev3.ConfigSource{ConfigSourceSpecifier: &corev3.ConfigSource_Self{Self: &corev3.SelfConfigSource{}}}
	c.LrsReportEndpointMetrics = []string{namedMetrics + latencyMetric}
	return c
}

// reportsLoad reports whether the client sends load reports. They come on a connection of their
// own, which may lead to another replica, so the answer depends on the kind of client alone.
func (a clientContext) reportsLoad() bool {
	if a.proxy != nil {
		return a.proxy.LoadReports
	}
	return !a.rust
}

// lrs serves the load reporting service.
type lrs struct{ *Server }

func (s lrs) StreamLoadStats(stream lrsv3.LoadReportingService_StreamLoadStatsServer) (err error) {
	conn := connOf(stream.Context())
	defer func() {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		s.ended(conn, err)
	}()
	id, _ := conn.Peer()
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	c := &client{server: s.Server, clientContext: clientContext{view: s.view, identity: id.String(), address: from.Addr().Unmap()}}
	if err := c.charge(0); err != nil {
		return err
	}
	defer c.close()
	s.metrics.reporters.Inc()
	defer s.metrics.reporters.Dec()
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetNode() == nil {
		return status.Error(codes.InvalidArgument, "expected a node in the first load report, found none")
	}
	if err := c.readNode(first.GetNode()); err != nil {
		return err
	}
	defer s.pacer.join(c.identity, time.Now())()
	return s.requestReports(stream, c)
}

// requestReports tells the client its interval, and again whenever that changes.
func (s lrs) requestReports(stream lrsv3.LoadReportingService_StreamLoadStatsServer, c *client) error {
	// grpc-go reads only the first response. When the stream ends, it loses one report and
	// opens a new stream at once.
	mustRestart := strings.HasPrefix(c.userAgent, "gRPC Go")
	failed := make(chan error, 1)
	for first := true; first || !mustRestart; first = false {
		interval, changed := s.pacer.interval(c.identity)
		// Node skips the first cluster of a named list.
		if err := stream.Send(&lrsv3.LoadStatsResponse{SendAllClusters: true, LoadReportingInterval: durationpb.New(interval)}); err != nil {
			return err
		}
		if first {
			s.readers.Go(func() { failed <- s.receiveReports(stream, c) })
		}
		select {
		case err := <-failed:
			return err
		case <-changed:
		}
	}
	return nil
}

func (s lrs) receiveReports(stream lrsv3.LoadReportingService_StreamLoadStatsServer, c *client) error {
	pace := rate.NewLimiter(reportRate, reportBurst)
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		c.locate()
		report := LoadReport{Caller: c.identity, Envoy: c.proxy != nil, ClientRegion: c.place.Region}
		now := time.Now()
		entries := s.readLoads(r.GetClusterStats(), &report, now)
		s.pacer.noteCalls(&report, now)
		if s.Reported != nil && len(report.Loads)+report.Ignored > 0 {
			s.Reported(report)
		}
		if err := pace.WaitN(stream.Context(), min(reportBurst, 1+entries/entriesPerReport)); err != nil {
			return err
		}
	}
}

// readLoads adds the valid entries of a message to a report, and returns the number of all entries.
func (s *Server) readLoads(clusters []*endpointv3.ClusterStats, report *LoadReport, now time.Time) (entries int) {
	for _, cluster := range clusters {
		entries += 1 + len(cluster.GetUpstreamLocalityStats())
		service := serviceOfCluster(cluster.GetClusterName())
		if service.Name == "" { // Envoy also reports the static clusters of its bootstrap
			continue
		}
		for _, stats := range cluster.GetUpstreamLocalityStats() {
			load, possible := loadOf(stats)
			if possible && load.Requests == 0 {
				continue
			}
			load.Destination = destinationOf(service, stats.GetLocality())
			if possible && len(report.Loads) < maxNames && s.destinations.accept(&load.Destination, s.view, now) {
				report.Loads = append(report.Loads, load)
			} else {
				report.Ignored++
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
		if name := m.GetMetricName(); name != namedMetrics+latencyMetric && name != latencyMetric {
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
