package admission

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

// A joining region tests its network by connecting to up to three endpoints of each cluster (maxSamples). Each must be known to
// work: Kubernetes or a health check must have found it healthy.
func TestSampleEndpointsUsesOnlyHealthyOnes(t *testing.T) {
	backend := func(source string, check *catalog.Check, health catalog.Health, addresses ...string) catalog.Backend {
		b := catalog.Backend{Set: &catalog.EndpointSet{Source: source, Check: check, Ports: []catalog.Port{
			{Name: "dns", Protocol: catalog.UDP, Number: 53}, {Name: "http", Protocol: catalog.TCP, Number: 80}, {Name: "admin", Protocol: catalog.TCP, Number: 81},
		}}}
		for _, a := range addresses {
			b.Set.Endpoints, b.Health = append(b.Set.Endpoints, catalog.Endpoint{Address: netip.MustParseAddr(a)}), append(b.Health, health)
		}
		return b
	}
	got := sampleEndpoints([]catalog.Backend{
		backend("file", nil, catalog.Healthy, "192.0.2.1"), // skipped: nothing has checked it
		backend("kube", nil, catalog.Unhealthy, "192.0.2.2"),
		// Only the checked port is used. Loopback and link-local addresses are skipped.
		backend("file", &catalog.Check{Port: "admin"}, catalog.Healthy, "127.0.0.1", "fe80::1", "192.0.2.3"),
		// The first TCP port is used. The first address is a duplicate, and the last one exceeds maxSamples.
		backend("kube", nil, catalog.Healthy, "192.0.2.3", "192.0.2.4", "2001:db8::5", "192.0.2.6"),
	})
	if want := []string{"192.0.2.3:81", "192.0.2.4:80", "[2001:db8::5]:80"}; !slices.Equal(got, want) {
		t.Errorf("found %v, expected %v", got, want)
	}
}

// Network aws has a gateway in one of its regions, which is enough. Network gcp has none, and its two regions share one warning.
// A region whose network is not known yet ("") causes no warning.
func TestGatewayWarnings(t *testing.T) {
	networks := map[string]string{"aws-1": "aws", "aws-2": "aws", "gcp-1": "gcp", "gcp-2": "gcp", "unknown": ""}
	topology := &catalog.Topology{Region: "aws-1", Networks: networks, Pools: map[string]*catalog.GatewayPool{"aws-2": {Region: "aws-2"}}}
	got := gatewayWarnings(networks, topology)
	if len(got) != 1 || !strings.Contains(got[0], "--network gcp`") {
		t.Errorf("expected one warning about network gcp, found %q", got)
	}
}
