package lrs

import (
	"net/netip"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/telemetry/endpointload"
	"github.com/federator/federator/xds/ir"
)

// countEndpoints passes an Envoy's counts of single endpoints on, and decides whether its next reports need them. It returns
// the number of entries.
func (s *Server) countEndpoints(c *reporter, ports tcpPorts, clusters []*endpointv3.ClusterStats, now time.Time) (entries int) {
	for _, cluster := range clusters {
		name := cluster.GetClusterName()
		if len(cluster.GetUpstreamLocalityStats()) == 0 || ir.IsExternal(name) || ir.IsMirrorCluster(name) {
			continue
		}
		var service *ir.Service
		if local, _, isLocal := ir.ParseLocalCluster(name); isLocal {
			service = s.view.Local.Service(local, "")
		} else {
			service = s.view.Service(serviceOfCluster(name))
		}
		if service == nil {
			continue
		}
		failed, samples := samplesOf(cluster)
		entries += len(samples)
		if ports.carriesOnlyTCP(service, name) {
			continue
		}
		if s.Endpoints.Add(service, failed, samples, now) {
			c.byEndpointUntil = now.Add(endpointload.WatchFor)
		}
	}
	if wanted := now.Before(c.byEndpointUntil); c.byEndpoint.Swap(wanted) != wanted {
		wait.Wake(c.detailChanged)
	}
	return entries
}

// carriesOnlyTCP is [tcpPorts.forwardsTo] also for a consumer's own cluster of a local Service, which the service does not list.
func (a tcpPorts) carriesOnlyTCP(service *ir.Service, name string) bool {
	if a.sidecar {
		return !service.CarriesHTTP(service.Input.Service.TCPPort(ir.PortOfCluster(name)))
	}
	return a.forwardsTo(service, name)
}

// samplesOf returns whether a cluster has had an error, and the counts of its endpoints that can be true.
func samplesOf(cluster *endpointv3.ClusterStats) (failed bool, samples []endpointload.Sample) {
	for _, stats := range cluster.GetUpstreamLocalityStats() {
		failed = failed || stats.GetTotalErrorRequests() > 0
		for _, e := range stats.GetUpstreamEndpointStats() {
			socket := e.GetAddress().GetSocketAddress()
			address, err := netip.ParseAddr(socket.GetAddress())
			counts := endpointload.Counts{Sent: e.GetTotalIssuedRequests(), Successes: e.GetTotalSuccessfulRequests(), Errors: e.GetTotalErrorRequests()}
			if err != nil || max(counts.Sent, counts.Successes, counts.Errors) > maxReportedRequests || counts == (endpointload.Counts{}) {
				continue
			}
			samples = append(samples, endpointload.Sample{
				Cluster:     destinationOf(catalog.ServiceName{}, stats.GetLocality()).Cluster,
				ServicePort: ir.PortOfCluster(cluster.GetClusterName()),
				At:          netip.AddrPortFrom(address, uint16(socket.GetPortValue())),
				Counts:      counts,
			})
		}
	}
	return failed, samples
}
