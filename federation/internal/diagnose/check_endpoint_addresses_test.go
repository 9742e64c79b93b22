package diagnose

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

// part parses a backend from "REGION/CLUSTER SOURCE PORT ADDRESS...".
func part(text string) catalog.Backend {
	words := strings.Fields(text)
	region, cluster, _ := strings.Cut(words[0], "/")
	port := netip.MustParseAddrPort("0.0.0.0:" + words[2]).Port()
	b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: cluster}, Source: words[1], Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: port}}}}
	for _, a := range words[3:] {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: a, Address: netip.MustParseAddr(a)})
	}
	return b
}

func TestCheckEndpointAddresses(t *testing.T) {
	for name, tt := range map[string]struct {
		peers    string
		services []string // parts of one service, separated by ";"
		want     string
	}{
		"endpoints of their own":      {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1; eu/b file 80 10.2.0.1"}, ""},
		"loopback":                    {"10.0.0.1:7443", []string{"us/a file 80 127.0.0.1 10.1.0.1"}, "endpoint-local service shop/0 in cluster a: 127.0.0.1,"},
		"loopback, IPv6":              {"10.0.0.1:7443", []string{"us/a file 80 ::1"}, "endpoint-local service shop/0 in cluster a: ::1,"},
		"link-local":                  {"agent.example:7443", []string{"us/a file 80 169.254.1.1"}, "endpoint-local service shop/0 in cluster a: 169.254.1.1,"},
		"a federation on one machine": {"127.10.1.1:7443", []string{"us/a file 80 127.0.0.1"}, ""},
		"one file in two regions": {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1 10.1.0.2; eu/b file 80 10.1.0.1 10.1.0.2", "us/a file 81 10.1.0.3; eu/b file 81 10.1.0.3"},
			"same-services-file clusters a of us and b of eu: the same 3 endpoints"},
		"one file, and more in one region": {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1; eu/b file 80 10.1.0.1", "eu/b file 81 10.1.0.3"}, "same-services-file clusters a of us and b of eu: the same 1 endpoints"},
		"an endpoint of two clusters": {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1 10.1.0.2; eu/b file 80 10.1.0.1 10.2.0.2"},
			"endpoint-claimed-twice service shop/0: 10.1.0.1 in clusters a of us and b of eu"},
		"clusters of one region":     {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1; us/b file 80 10.1.0.1"}, "endpoint-claimed-twice service shop/0: 10.1.0.1 in clusters a of us and b of us"},
		"one machine, two ports":     {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1; eu/b file 81 10.1.0.1"}, ""},
		"one balancer, two services": {"10.0.0.1:7443", []string{"us/a file 80 10.1.0.1", "eu/b file 80 10.1.0.1"}, ""},
	} {
		v := &View{Members: []MemberView{{Replica: catalog.Replica{PeerAddress: tt.peers}}}}
		for i, parts := range tt.services {
			s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: string(rune('0' + i))}}
			for p := range strings.SplitSeq(parts, ";") {
				s.Backends = append(s.Backends, part(p))
			}
			v.Services = append(v.Services, s)
		}
		var got []string
		for _, p := range v.checkEndpointAddresses() {
			got = append(got, p.Code.String()+" "+p.Subject+": "+p.Found)
			if p.Severity != warning || p.Expected == "" || p.Action == "" {
				t.Errorf("%s: incomplete: %+v", name, p)
			}
		}
		if all := strings.Join(got, "\n"); !strings.HasPrefix(all, tt.want) || len(got) > 1 || tt.want == "" && all != "" {
			t.Errorf("%s: found %q, expected %q", name, all, tt.want)
		}
	}
}

func TestDuplicateEndpointAdviceDependsOnSource(t *testing.T) {
	for source, want := range map[string]string{"kube": "networks that do not overlap", "file": "only from the cluster in which they run"} {
		s := &catalog.Service{Backends: []catalog.Backend{part("us/a " + source + " 80 10.42.0.7 10.42.0.8"), part("eu/b " + source + " 80 10.42.0.7 10.42.0.9")}}
		found := (&View{Services: []*catalog.Service{s}}).checkEndpointAddresses()
		if len(found) != 1 || found[0].Code != codeEndpointClaimedTwice || !strings.Contains(found[0].Action, want) {
			t.Errorf("%s: expected %q, found %+v", source, want, found)
		}
	}
}

func TestCheckFindsClientNetworkInTwoFiles(t *testing.T) {
	network := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}
	for sources, want := range map[string]int{"file file": 1, "kube kube": 0, "file kube": 0} {
		one, two, _ := strings.Cut(sources, " ")
		v := &View{
			Services: []*catalog.Service{{Backends: []catalog.Backend{part("us/a " + one + " 80 10.1.0.1"), part("eu/b " + two + " 80 10.2.0.1")}}},
			Clusters: []ClusterView{{Cluster: catalog.Cluster{Name: "a", Prefixes: network}, Region: "us"}, {Cluster: catalog.Cluster{Name: "b", Prefixes: network}, Region: "eu"}},
		}
		found := addressPlan{services: v.Services, clusters: v.Clusters}.sharedNetworks()
		if len(found) != want || want > 0 && (found[0].Code != codeClientNetworkClaimedTwice || !strings.Contains(found[0].Found, "a of us and b of eu")) {
			t.Errorf("%s: expected %d, found %+v", sources, want, found)
		}
	}
}

func TestDuplicateEndpointsConsiderPortOverrides(t *testing.T) {
	a, b := part("us/a file 80 10.1.0.1"), part("eu/b file 80 10.1.0.1")
	b.Set.Endpoints[0].Ports = map[string]uint16{"http": 81}
	s := &catalog.Service{Backends: []catalog.Backend{a, b}}
	if found := overlaps([]*catalog.Service{s}, nil); len(found) != 0 {
		t.Errorf("found %+v", found[0])
	}
}
