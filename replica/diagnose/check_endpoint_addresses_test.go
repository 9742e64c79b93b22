package diagnose

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
)

// backendOf returns a cluster's part of a service, with one port and an endpoint for each address. source is "file" or "kube".
func backendOf(region, cluster, source string, port uint16, addresses ...string) catalog.Backend {
	b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster},
		Source: source,
		Ports:  []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: port}},
	}}
	for _, a := range addresses {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: a, Address: netip.MustParseAddr(a)})
	}
	return b
}

// Check warns of endpoints that other machines cannot reach, and of an address and port that two clusters export for one
// service. If all endpoints of a cluster are duplicated in another region, it suspects a copied services file instead.
func TestCheckEndpointAddresses(t *testing.T) {
	for name, tt := range map[string]struct {
		peerAddress string              // the replica's peer address; loopback means a development setup
		services    [][]catalog.Backend // the backends of shop/0, shop/1 and so on
		want        []finding
		foundPrefix string
	}{
		"endpoints of their own": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("eu", "b", "file", 80, "10.2.0.1")},
			},
		},
		"loopback": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "127.0.0.1", "10.1.0.1")},
			},
			want:        []finding{{Severity: "warning", Code: "endpoint-local", Subject: "service shop/0 in cluster a"}},
			foundPrefix: "127.0.0.1,",
		},
		"loopback, IPv6": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "::1")},
			},
			want:        []finding{{Severity: "warning", Code: "endpoint-local", Subject: "service shop/0 in cluster a"}},
			foundPrefix: "::1,",
		},
		"link-local": {
			peerAddress: "agent.example:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "169.254.1.1")},
			},
			want:        []finding{{Severity: "warning", Code: "endpoint-local", Subject: "service shop/0 in cluster a"}},
			foundPrefix: "169.254.1.1,",
		},
		"a federation on one machine": {
			peerAddress: "127.10.1.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "127.0.0.1")},
			},
		},
		"one file in two regions": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1", "10.1.0.2"), backendOf("eu", "b", "file", 80, "10.1.0.1", "10.1.0.2")},
				{backendOf("us", "a", "file", 81, "10.1.0.3"), backendOf("eu", "b", "file", 81, "10.1.0.3")},
			},
			want:        []finding{{Severity: "warning", Code: "same-services-file", Subject: "clusters a of us and b of eu"}},
			foundPrefix: "the same 3 endpoints",
		},
		"one file, and more in one region": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("eu", "b", "file", 80, "10.1.0.1")},
				{backendOf("eu", "b", "file", 81, "10.1.0.3")},
			},
			want:        []finding{{Severity: "warning", Code: "same-services-file", Subject: "clusters a of us and b of eu"}},
			foundPrefix: "the same 1 endpoints",
		},
		"an endpoint of two clusters": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1", "10.1.0.2"), backendOf("eu", "b", "file", 80, "10.1.0.1", "10.2.0.2")},
			},
			want:        []finding{{Severity: "warning", Code: "endpoint-claimed-twice", Subject: "service shop/0"}},
			foundPrefix: "10.1.0.1 in clusters a of us and b of eu",
		},
		"clusters of one region": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("us", "b", "file", 80, "10.1.0.1")},
			},
			want:        []finding{{Severity: "warning", Code: "endpoint-claimed-twice", Subject: "service shop/0"}},
			foundPrefix: "10.1.0.1 in clusters a of us and b of us",
		},
		"one machine, two ports": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("eu", "b", "file", 81, "10.1.0.1")},
			},
		},
		"one balancer, two services": {
			peerAddress: "10.0.0.1:7443",
			services: [][]catalog.Backend{
				{backendOf("us", "a", "file", 80, "10.1.0.1")},
				{backendOf("eu", "b", "file", 80, "10.1.0.1")},
			},
		},
	} {
		v := &View{Members: []MemberView{{Replica: catalog.Replica{PeerAddress: tt.peerAddress}}}}
		for i, backends := range tt.services {
			s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: strconv.Itoa(i)}}
			s.Backends = backends
			v.Services = append(v.Services, s)
		}
		var got []finding
		for _, p := range feature.Visible(v.checkEndpointAddresses(), noon) {
			got = append(got, finding{Severity: p.Severity, Code: p.Code, Subject: p.Subject})
			if !strings.HasPrefix(p.Found, tt.foundPrefix) {
				t.Errorf("%s: found %q, expected the prefix %q", name, p.Found, tt.foundPrefix)
			}
			if p.Expected == "" || p.Action == "" {
				t.Errorf("%s: incomplete: %+v", name, p)
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: problems (-want +got):\n%s", name, diff)
		}
	}
}

// Two clusters export 10.42.0.7. In Kubernetes that suggests overlapping pod networks, and in services files a duplicate entry.
func TestDuplicateEndpointAdviceDependsOnSource(t *testing.T) {
	for source, want := range map[string]string{"kube": "networks that do not overlap", "file": "only from the cluster in which they run"} {
		s := &catalog.Service{
			Backends: []catalog.Backend{
				backendOf("us", "a", source, 80, "10.42.0.7", "10.42.0.8"),
				backendOf("eu", "b", source, 80, "10.42.0.7", "10.42.0.9"),
			},
		}
		found := (&View{Services: []*catalog.Service{s}}).checkEndpointAddresses()
		if len(found) != 1 || found[0].Code != codeEndpointClaimedTwice || !strings.Contains(found[0].Action, want) {
			t.Errorf("%s: expected %q, found %+v", source, want, found)
		}
	}
}

// Clusters a and b list the same client prefix. This check reports that only if both use services files, because Kubernetes
// clusters have a separate check.
func TestCheckFindsClientNetworkInTwoFiles(t *testing.T) {
	network := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}
	for _, tt := range []struct {
		sourceA, sourceB string
		wantProblems     int
	}{
		{sourceA: "file", sourceB: "file", wantProblems: 1},
		{sourceA: "kube", sourceB: "kube", wantProblems: 0},
		{sourceA: "file", sourceB: "kube", wantProblems: 0},
	} {
		v := &View{
			Services: []*catalog.Service{{
				Backends: []catalog.Backend{
					backendOf("us", "a", tt.sourceA, 80, "10.1.0.1"),
					backendOf("eu", "b", tt.sourceB, 80, "10.2.0.1"),
				},
			}},
			Clusters: []ClusterView{
				{Cluster: catalog.Cluster{Name: "a", Prefixes: network}, Region: "us"},
				{Cluster: catalog.Cluster{Name: "b", Prefixes: network}, Region: "eu"},
			},
		}
		found := addressPlan{services: v.Services, clusters: v.Clusters}.sharedClientPrefixes()
		if len(found) != tt.wantProblems {
			t.Errorf("%+v: found the problems %+v", tt, found)
		}
		for _, p := range found {
			if p.Code != codeClientNetworkClaimedTwice || !strings.Contains(p.Found, "a of us and b of eu") {
				t.Errorf("%+v: expected client-network-claimed-twice with both clusters, found %+v", tt, p)
			}
		}
	}
}

// Both clusters export 10.1.0.1, but one overrides the port, so these are different endpoints.
func TestDuplicateEndpointsConsiderPortOverrides(t *testing.T) {
	a := backendOf("us", "a", "file", 80, "10.1.0.1")
	b := backendOf("eu", "b", "file", 80, "10.1.0.1")
	b.Set.Endpoints[0].Ports = map[string]uint16{"http": 81} // backendOf names its port "http"
	s := &catalog.Service{Backends: []catalog.Backend{a, b}}
	var oneNetwork *catalog.Topology
	if found := overlaps([]*catalog.Service{s}, oneNetwork); len(found) != 0 {
		t.Errorf("expected no overlap, found %+v", found[0])
	}
}
