package diagnose

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

var _ = registerCases(problemCase{
	name: "two clusters have the same pod CIDR",
	setup: func(v *View) {
		v.Services = append(v.Services, &catalog.Service{
			Name: catalog.ServiceName{Namespace: "shop", Name: "cart"},
			Backends: []catalog.Backend{
				healthy(backendOf("us", "a", "kube", 80, "10.42.0.1")),
				healthy(backendOf("eu", "b", "kube", 80, "10.42.0.2")),
			},
		})
		v.Clusters = []ClusterView{clusterWith("us/a", "10.42.0.0/24"), clusterWith("eu/b", "10.42.0.0/24")}
	},
	want:     []finding{{Severity: "warning", Code: "address-overlap", Subject: "clusters a of us and b of eu"}},
	wantText: "--network",
})

func healthy(b catalog.Backend) catalog.Backend {
	for range b.Set.Endpoints {
		b.Health = append(b.Health, catalog.Healthy)
	}
	return b
}

// clusterWith returns the cluster REGION/NAME with the prefixes in a space-separated list.
func clusterWith(name, prefixes string) (c ClusterView) {
	c.Region, c.Name, _ = strings.Cut(name, "/")
	for p := range strings.FieldsSeq(prefixes) {
		c.Prefixes = append(c.Prefixes, catalog.ClientPrefix{Prefix: netip.MustParsePrefix(p)})
	}
	return c
}

// Two clusters share a network, and a is a Kubernetes cluster. A prefix of b that equals one of a is a problem. Other overlaps are a
// problem only if b's exports show that it is Kubernetes too. However many prefixes overlap, check names only one.
func TestOverlappingPodCIDRsAreReportedOncePerPairOfClusters(t *testing.T) {
	for name, tt := range map[string]struct {
		source string // the source of cluster b, or "" if it exports nothing
		a, b   string // the client prefixes of the Kubernetes cluster a, and of cluster b
		want   string // the reported prefix, or "" for no problem
	}{
		"separate CIDRs":            {source: "kube", a: "10.1.0.0/24 10.3.0.0/24", b: "10.2.0.0/24", want: ""},
		"two equal CIDRs":           {source: "kube", a: "10.1.0.0/24 10.1.1.0/24", b: "10.1.0.0/24 10.1.1.0/24", want: "10.1.0.0/24"},
		"one within another":        {source: "kube", a: "10.1.0.0/16 10.1.0.0/24", b: "10.1.7.0/24", want: "10.1.7.0/24"},
		"the same node address":     {source: "kube", a: "10.1.0.0/24 fd00::1/128", b: "10.2.0.0/24 fd00::1/128", want: "fd00::1/128"},
		"a cluster without exports": {source: "", a: "10.1.0.0/24", b: "10.1.0.0/24", want: "10.1.0.0/24"},
		"a wide prefix of a cluster that may not be Kubernetes": {source: "", a: "10.1.0.0/24", b: "10.0.0.0/8", want: ""},
		"a wide prefix in a services file":                      {source: "file", a: "10.1.0.0/24", b: "10.0.0.0/8", want: ""},
	} {
		s := &catalog.Service{Backends: []catalog.Backend{backendOf("us", "a", "kube", 80, "10.1.0.1")}}
		if tt.source != "" {
			s.Backends = append(s.Backends, backendOf("eu", "b", tt.source, 80, "10.2.0.1"))
		}
		v := &View{Services: []*catalog.Service{s}, Clusters: []ClusterView{clusterWith("us/a", tt.a), clusterWith("eu/b", tt.b)}}
		var got []string
		for _, p := range v.checkEndpointAddresses() {
			got = append(got, strings.Fields(p.Found)[0])
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: found %q, expected %q", name, got, tt.want)
		}
	}
}

// Clusters a and b have the same endpoint and the same prefix, and a is in network aws. That makes two problems if b is in aws
// too, and none if b is in gcp.
func TestClustersInDifferentNetworksMayUseTheSameAddresses(t *testing.T) {
	for _, source := range []string{"kube", "file"} {
		for network, want := range map[string]int{"aws": 2, "gcp": 0} {
			v := &View{
				Conditions: &catalog.Conditions{
					Topology: &catalog.Topology{Region: "us", Networks: map[string]string{"us": "aws", "eu": network}},
				},
				Services: []*catalog.Service{{
					Backends: []catalog.Backend{backendOf("us", "a", source, 80, "10.1.0.1"), backendOf("eu", "b", source, 80, "10.1.0.1")},
				}},
				Clusters: []ClusterView{clusterWith("us/a", "10.1.0.0/24"), clusterWith("eu/b", "10.1.0.0/24")},
			}
			if found := v.checkEndpointAddresses(); len(found) != want {
				t.Errorf("source %s in networks aws and %s: expected %d problems, found %+v", source, network, want, found)
			}
		}
	}
}
