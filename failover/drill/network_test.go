package drill

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// tunnelledService is a service in us-west and eu-central. A gateway port (a lane) leads to its endpoints in eu-central.
func tunnelledService(name string) *catalog.Service {
	s := serviceIn(name, "eu-central", "us-west")
	s.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: 80}}
	remote := &s.Backends[0]
	remote.Set.Ports = s.Ports
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Slot = 1
	}
	lane := catalog.Lane{
		Number:     catalog.FirstLanePort,
		LaneTarget: catalog.LaneTarget{SetKey: remote.Set.SetKey, Port: 80, Slot: 1},
		State:      catalog.LaneOpen,
	}
	remote.Lanes = catalog.IndexLanes([]catalog.Lane{lane})[remote.Set.SetKey]
	return s
}

// Evacuating us-west moves its traffic to eu-central, which is in another network. That needs a working path and an open lane.
// Gateways never carry a headless service, so the drill skips it with a warning.
func TestDrillAcrossNetworksNeedsAPathAndSkipsHeadlessServices(t *testing.T) {
	headless, withoutLanes := tunnelledService("db"), tunnelledService("new")
	headless.Headless = true
	withoutLanes.Backends[0].Lanes = nil
	for name, tt := range map[string]struct {
		other *catalog.Service // a second service besides checkout
		path  catalog.PathState
		want  []Finding
	}{
		"all is well": {other: tunnelledService("cart"), path: catalog.PathUp, want: nil},
		"the path is down": {
			other: tunnelledService("cart"),
			path:  catalog.PathDown,
			want:  []Finding{{Severity: Blocks, Code: NothingLeft}},
		},
		"a headless service": {other: headless, path: catalog.PathUp, want: []Finding{{Severity: Warns, Code: NowhereElse}}},
		"no lanes":           {other: withoutLanes, path: catalog.PathUp, want: []Finding{{Severity: Blocks, Code: NothingLeft}}},
	} {
		w := newWorld(tunnelledService("checkout"), tt.other)
		w.Conditions.Topology = &catalog.Topology{
			Region: "us-west", Networks: map[string]string{"us-west": "aws", "asia-east": "aws", "eu-central": "gcp"},
			Paths: map[string]catalog.Path{"eu-central": {State: tt.path, Gateways: []netip.Addr{netip.MustParseAddr("10.9.0.1")}}},
		}
		var got []Finding
		for _, f := range Check(w, evacuation("us-west")) {
			got = append(got, Finding{Severity: f.Severity, Code: f.Code})
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: findings (-want +got):\n%s", name, diff)
		}
	}
}
