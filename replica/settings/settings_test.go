package settings

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/settingspb"
)

func TestComparisonKeepsToTheScopeOfASetting(t *testing.T) {
	facts := &feature.Facts{Region: "west", Cluster: "west-1", Replica: "a"}
	for _, c := range []struct {
		region, cluster string
		values          map[string]string
		reported        []Scope
	}{
		{"west", "west-1", map[string]string{"x": "2"}, []Scope{Federation, Region, Cluster}},
		{"west", "west-2", map[string]string{"x": "2"}, []Scope{Federation, Region}},
		{"east", "east-1", map[string]string{"x": "2"}, []Scope{Federation}},
		{"west", "west-1", map[string]string{"x": "1"}, nil},
		{"west", "west-1", nil, nil}, // the setting does not apply to that replica
	} {
		for _, scope := range []Scope{Federation, Region, Cluster} {
			comparison := Comparison{
				Own:    []Setting{{Name: "x", Value: "1", Scope: scope}},
				Others: []Replica{{c.region, &settingspb.Values{Replica: "b", Cluster: c.cluster, Values: c.values}}},
			}
			if problems := comparison.Examine(facts); len(problems) > 0 != slices.Contains(c.reported, scope) {
				t.Errorf("%v in %s, for a setting of %s: got %v", c.values, c.cluster, scope, problems)
			}
		}
	}
}

func TestNameServersOfOtherRegionsMustKnowTheClients(t *testing.T) {
	var replicas []catalog.Replica
	for _, region := range []string{"west", "far", "near", "middle", "foreign"} {
		for _, name := range []string{"b", "a"} {
			replicas = append(replicas, catalog.Replica{Region: region, Name: name, DNSAddress: region + "-" + name + ":53"})
		}
	}
	replicas = append(replicas, catalog.Replica{Region: "west", Name: "without-dns"})
	c := &catalog.Conditions{
		Region:   "west",
		RTT:      map[string]time.Duration{"foreign": 1, "near": 2, "middle": 3, "far": 4},
		Topology: &catalog.Topology{Region: "west", Networks: map[string]string{"foreign": "other"}},
		Prefixes: map[netip.Prefix]catalog.Locality{netip.MustParsePrefix("10.2.0.0/16"): {Region: "near"}},
	}
	if got := nameServers(c, replicas); !slices.Equal(got.Own, []string{"west-a:53", "west-b:53"}) || len(got.Others) > 0 {
		t.Errorf("without client networks, got %v", got)
	}
	c.Prefixes[netip.MustParsePrefix("10.1.0.0/16")] = catalog.Locality{Region: "west"}
	if got := nameServers(c, replicas); !slices.Equal(got.Others, []string{"near-a:53", "middle-a:53"}) {
		t.Errorf("with client networks, got %v", got)
	}
}
