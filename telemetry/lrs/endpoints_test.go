package lrs

import (
	"net/netip"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/telemetry/endpointload"
	"github.com/federator/federator/telemetry/endpointload/outlier"
	"github.com/federator/federator/xds/ir"
)

func TestEndpointsAreReportedOnlyWhileAServiceIsWatched(t *testing.T) {
	r := newReplica(t, 2, 3)
	name := r.Catalog.Services()[0].Name
	service, set := r.view.Service(name), r.Catalog.Service(name).Backends[0].Set
	known := netip.AddrPortFrom(set.Endpoints[0].Address, service.Ports[0].Number)
	c := &reporter{detailChanged: make(chan struct{}, 1)}
	now := time.Now()
	report := func(errors uint64, wantDetail bool, at ...netip.AddrPort) {
		t.Helper()
		stats := &endpointv3.UpstreamLocalityStats{Locality: &corev3.Locality{SubZone: set.Cluster}, TotalErrorRequests: errors}
		for _, address := range at {
			stats.UpstreamEndpointStats = append(stats.UpstreamEndpointStats, &endpointv3.UpstreamEndpointStats{
				Address: ir.SocketAt(address), TotalIssuedRequests: 10, TotalSuccessfulRequests: 7, TotalErrorRequests: errors,
			})
		}
		cluster := &endpointv3.ClusterStats{ClusterName: service.Cluster(service.Ports[0])}
		cluster.UpstreamLocalityStats = append(cluster.UpstreamLocalityStats, stats)
		before := c.byEndpoint.Load()
		r.countEndpoints(c, tcpPorts{view: r.view}, []*endpointv3.ClusterStats{cluster}, now)
		told := len(c.detailChanged) > 0
		if c.byEndpoint.Load() != wantDetail || told != (before != wantDetail) {
			t.Fatalf("expected the detail %v, found %v; a new response is due: %v", wantDetail, c.byEndpoint.Load(), told)
		}
		if told {
			<-c.detailChanged
		}
	}

	report(0, false)
	report(2, true)
	report(2, true, known, netip.MustParseAddrPort("192.0.2.1:80"))
	want := outlier.Row{Service: name, Requests: 10, Errors: 2, Unanswered: 1, Available: true}
	want.Endpoint = outlier.Endpoint{Version: name, Port: known.Port(), Region: "r", Cluster: set.Cluster, Address: known.String()}
	if rows, _, _ := r.Endpoints.Read(name, now); len(rows) != 1 || rows[0] != want {
		t.Errorf("expected only %+v, found %+v", want, rows)
	}

	now = now.Add(endpointload.WatchFor + time.Second)
	report(0, false)
	if rows, covered, _ := r.Endpoints.Read(name, now); len(rows) > 0 || covered != 0 {
		t.Errorf("expected the counting to begin again, found %+v for %v", rows, covered)
	}
	report(0, true)
}
