package lrs

import (
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/xds/ir"
)

// readExternalLoad adds the calls of a sidecar to an external service of its own namespace.
func (s *Server) readExternalLoad(cluster *endpointv3.ClusterStats, report *Report, now time.Time) {
	service, protocol, ok := ir.ParseExternalCluster(cluster.GetClusterName())
	if !ok { // a hop inside Envoy
		return
	}
	_, namespace := ir.WorkloadName(report.Caller)
	for _, stats := range cluster.GetUpstreamLocalityStats() {
		load, possible := loadOf(stats)
		if protocol != external.HTTP { // Envoy counts a connection as a request that never has an outcome
			load.Requests = stats.GetTotalIssuedRequests() + load.Errors
			possible = possible && stats.GetTotalIssuedRequests() <= maxReportedRequests
		}
		if possible && load.Requests == 0 {
			continue
		}
		load.Destination = Destination{
			Service: service, Version: service, Locality: catalog.Locality{Region: external.Region}, Cluster: external.Region, External: true,
		}
		if !possible || service.Namespace != namespace || len(report.Loads) >= maxLoads || !s.destinations.accept(&load.Destination, s.view, now) {
			report.Ignored++
			continue
		}
		report.Loads = append(report.Loads, load)
	}
}
