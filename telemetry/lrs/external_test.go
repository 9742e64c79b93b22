package lrs

import (
	"fmt"
	"testing"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
)

func TestACallerReportsOnlyTheExternalServicesOfItsNamespace(t *testing.T) {
	known := catalog.New("west", "west")
	view := ir.NewView(known, "acme.example")
	view.External = external.NewDirectory(known, "clusterset.local", nil, nil) // it does not run
	spec := external.Spec{Hosts: []string{"api.example"}, Ports: []external.Port{{Port: 443, Protocol: external.TLS}}}
	view.External.SetClusterObjects([]*external.Object{
		external.NewObject(traffic.Origin{Namespace: "shop", Name: "api"}, spec, nil),
		external.NewObject(traffic.Origin{Namespace: "bank", Name: "api"}, spec, nil),
	})
	for cluster, want := range map[string]string{
		"external/shop/api/HTTP/80/api.example":    "4 requests, 1 errors, 0 ignored",
		"external/shop/api/TLS/443/api.example":    "6 requests, 1 errors, 0 ignored",
		"external/bank/api/TLS/443/api.example":    "0 requests, 0 errors, 1 ignored",
		"external/shop/invented/TLS/443/a.example": "0 requests, 0 errors, 1 ignored",
		"external/443/patient":                     "0 requests, 0 errors, 0 ignored",
	} {
		counts := &endpointv3.UpstreamLocalityStats{TotalIssuedRequests: 5, TotalSuccessfulRequests: 3, TotalErrorRequests: 1}
		stats := &endpointv3.ClusterStats{ClusterName: cluster, UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{counts}}
		report := Report{Caller: "spiffe://acme.example/ns/shop/sa/web"}
		New(view, "clusterset.local", nil).readLoads([]*endpointv3.ClusterStats{stats}, &report, time.Now())
		load := append(report.Loads, Load{})[0]
		if got := fmt.Sprintf("%d requests, %d errors, %d ignored", load.Requests, load.Errors, report.Ignored); got != want {
			t.Errorf("%s: got %s, want %s", cluster, got, want)
		}
	}
}
