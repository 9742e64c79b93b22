package drill

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

// tunnelled is a service in us-west and eu-central, with open lanes to the latter.
func tunnelled(name string) *catalog.Service {
	s := served(name, "eu-central", "us-west")
	s.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: 80}}
	remote := &s.Backends[0]
	remote.Set.Ports = s.Ports
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Slot = 1
	}
	lane := catalog.Lane{Number: catalog.FirstLanePort, LaneTarget: catalog.LaneTarget{SetKey: remote.Set.SetKey, Port: 80, Slot: 1}, State: catalog.LaneOpen}
	remote.Lanes = catalog.IndexLanes([]catalog.Lane{lane})[remote.Set.SetKey]
	return s
}

func TestADrillAcrossNetworksNeedsAPathAndSkipsHeadlessServices(t *testing.T) {
	headless, withoutLanes := tunnelled("db"), tunnelled("new")
	headless.Headless, withoutLanes.Backends[0].Lanes = true, nil
	for name, tt := range map[string]struct {
		other *catalog.Service
		path  catalog.PathState
		want  []string
	}{
		"all is well":        {tunnelled("cart"), catalog.PathUp, nil},
		"the path is down":   {tunnelled("cart"), catalog.PathDown, []string{"blocks nothing-left"}},
		"a headless service": {headless, catalog.PathUp, []string{"warns nowhere-else"}},
		"no lanes":           {withoutLanes, catalog.PathUp, []string{"blocks nothing-left"}},
	} {
		w := newWorld(tunnelled("checkout"), tt.other)
		w.Conditions.Topology = &catalog.Topology{
			Region: "us-west", Networks: map[string]string{"us-west": "aws", "asia-east": "aws", "eu-central": "gcp"},
			Paths: map[string]catalog.Path{"eu-central": {State: tt.path, Gateways: []netip.Addr{netip.MustParseAddr("10.9.0.1")}}},
		}
		var got []string
		for _, f := range Check(w, evacuation("us-west")) {
			got = append(got, string(f.Severity)+" "+f.Code)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
