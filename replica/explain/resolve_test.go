package explain

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// Each stands in a cell of a table, on every line of its priority.
func TestReasonsOfPrioritiesAreShort(t *testing.T) {
	for _, p := range []locality.Priority{{Panic: true}, {}, {Health: 100}, {Health: 100, Load: 100}} {
		for i := range uint32(2) {
			if reason := loadReason(i, &p); reason == "" || len(reason) > 48 {
				t.Errorf("priority %d, %+v: expected a reason of at most 48 letters, found %q", i, p, reason)
			}
		}
	}
}

func TestADrillIsExplained(t *testing.T) {
	s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "checkout"}}
	for _, cluster := range []string{"eu-central", "us-west", "us-west-2"} {
		address := fmt.Sprintf("10.0.0.%d", len(cluster))
		backend := catalog.EndpointSet{
			SetKey:    catalog.SetKey{Cluster: cluster, Service: s.Name},
			Ports:     []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}},
			Endpoints: []catalog.Endpoint{{ID: address, Address: netip.MustParseAddr(address), Zone: "a", Weight: 1, Health: catalog.Healthy}},
		}
		s.Backends = append(s.Backends, catalog.Backend{Region: strings.TrimSuffix(cluster, "-2"), Set: &backend, Health: []catalog.Health{catalog.Healthy}})
	}
	for _, tt := range []struct {
		scope   catalog.Scope
		percent uint32
		want    string
	}{
		{catalog.Scope{Region: "us-west"}, 25, "d takes 25 % of the traffic of us-west"},
		{catalog.Scope{Region: "us-west"}, 100, "d takes 100 % of the traffic of us-west; us-west omitted: drill d takes it away"},
		{catalog.Scope{Region: "us-west", Cluster: "us-west-2"}, 100, "d takes 100 % of the traffic of us-west, cluster us-west-2; " +
			"us-west, cluster us-west-2 omitted: drill d takes it away"},
	} {
		cond := &catalog.Conditions{Region: "us-west", Drills: []catalog.DrillInForce{{ID: "d", Scope: tt.scope, Share: tt.percent * 10_000}}}
		r := resolution(locality.Resolve(locality.Input{Service: s, Conditions: cond}), cond)
		got := []string{r.GetDrill()}
		for _, o := range r.GetOmissions() {
			got = append(got, o.GetReason())
		}
		if strings.Join(got, "; ") != tt.want {
			t.Errorf("expected %q, found %q", tt.want, strings.Join(got, "; "))
		}
	}
}
