package locality

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

var (
	webPort   = catalog.Port{Name: "web", Protocol: catalog.TCP, Number: 80}
	pathUp    = catalog.Path{State: catalog.PathUp, Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
	pathDown  = catalog.Path{State: catalog.PathDown, Gateways: pathUp.Gateways}
	noGateway = catalog.Path{State: catalog.PathNoRemoteGateway}
)

// lanesTo opens the lanes to some slots of a port. The lane of slot n is first+2n.
func lanesTo(set *catalog.EndpointSet, first, port uint16, slots ...uint8) *catalog.SetLanes {
	var lanes []catalog.Lane
	for _, slot := range slots {
		target := catalog.LaneTarget{SetKey: set.SetKey, Port: port, Slot: slot}
		lanes = append(lanes, catalog.Lane{Number: first + 2*uint16(slot), LaneTarget: target, State: catalog.LaneOpen})
	}
	return catalog.IndexLanes(lanes)[set.SetKey]
}

// withLanes gives a set one port, and every endpoint a slot and an open lane.
func withLanes(b catalog.Backend, first uint16, port catalog.Port) catalog.Backend {
	var slots []uint8
	for i := range b.Set.Endpoints {
		b.Set.Endpoints[i].Slot = uint8(i + 1)
		slots = append(slots, uint8(i+1))
	}
	b.Set.Ports, b.Lanes = []catalog.Port{port}, lanesTo(b.Set, first, port.Number, slots...)
	return b
}

// withTopology puts all regions into the network aws, and prepares the service for tunnels.
func (in Input) withTopology() Input {
	t := &catalog.Topology{Region: "us-west", Networks: map[string]string{}, Paths: map[string]catalog.Path{}}
	for _, region := range testRegions {
		t.Networks[region] = "aws"
	}
	in.Conditions.Topology = t
	in.Service.Ports = []catalog.Port{webPort}
	for i, b := range in.Service.Backends {
		in.Service.Backends[i] = withLanes(b, 20000+100*uint16(i), webPort)
	}
	return in
}

func (in Input) inNetwork(region, network string, path catalog.Path) Input {
	in.Conditions.Topology.Networks[region], in.Conditions.Topology.Paths[region] = network, path
	return in
}

func (in Input) with(change func(*Input)) Input {
	change(&in)
	return in
}

func directOnly(in *Input) { in.DirectOnly = true }

// The client is in us-west, in the network aws. eu-central is in the network gcp, so the client needs a path between the
// gateways, and a lane (a gateway port) for each endpoint. A directOnly client cannot use gateways. explains is a part of the
// explanation. Each h is a healthy endpoint.
func TestNetworksExcludeWhatAClientCannotReach(t *testing.T) {
	both := func(path catalog.Path) Input {
		return world("eu-central/a hh", "us-west/a hh").withTopology().inNetwork("eu-central", "gcp", path)
	}
	onlyRemote := func(path catalog.Path) Input {
		return world("eu-central/a hh").withTopology().inNetwork("eu-central", "gcp", path)
	}
	twoRegions := catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}
	threeRegions := func(path catalog.Path) Input {
		return world("asia-east/a h", "eu-central/a h", "us-west/a h").withTopology().inNetwork("eu-central", "gcp", path).policy(twoRegions)
	}
	local := []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}}
	remote := []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}}
	for name, tt := range map[string]struct {
		in       Input
		want     []prioritySummary
		omitted  []exclusionSummary // the exclusions that apply
		ignored  []exclusionSummary // those that do not, because too few endpoints or regions would remain
		explains string
	}{
		"the path is up": {
			in: both(pathUp),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			explains: "in network gcp, reached through gateways",
		},
		"the path is down": {
			in:       both(pathDown),
			want:     local,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			explains: "the gateways of network aws cannot reach those of network gcp",
		},
		"last resort": {
			in:       onlyRemote(pathDown),
			want:     remote,
			ignored:  []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			explains: "it is used anyway",
		},
		"no gateway": {
			in:       onlyRemote(noGateway),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			explains: "network gcp has no gateway with an advertised address",
		},
		"no lanes": {
			in:       onlyRemote(pathUp).with(func(in *Input) { in.Service.Backends[0].Lanes = nil }),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			explains: "no open lane",
		},
		// Lanes lead only to the slots 1 and 2. The first endpoint keeps its lane, and so the region is still used.
		"one lane is missing": {
			in:       onlyRemote(pathUp).with(func(in *Input) { in.Service.Backends[0].Set.Endpoints[1].Slot = 9 }),
			want:     remote,
			explains: "pod-1 (10.10.0.1, cluster eu-central-1) not used: it is in another network, and no lane to it is open",
		},
		"DNS": {
			in:       onlyRemote(pathUp).with(directOnly),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
			explains: "cannot use a gateway",
		},
		"headless": {
			in:       onlyRemote(pathUp).with(func(in *Input) { in.Service.Headless = true }),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
			explains: "clients of a headless service",
		},
		"UDP": {
			in:       onlyRemote(pathUp).with(func(in *Input) { in.Service.Ports[0].Protocol = catalog.UDP }),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
			explains: "gateways carry only TCP",
		},
		"a pinned name": {
			in:       onlyRemote(pathUp).from("eu-central").with(func(in *Input) { in.Pin, in.DirectOnly = "eu-central", true }),
			want:     nil,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
			explains: "cannot reach any allowed region",
		},
		"a region that the conditions do not know": {
			in:      both(pathUp).with(func(in *Input) { delete(in.Conditions.Topology.Networks, "eu-central") }).with(directOnly),
			want:    local,
			omitted: []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
		},
		"an evacuation needs a path": {
			in:      both(pathDown).evacuate("us-west", fromTheStart),
			want:    local,
			omitted: []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		"a drill needs a tunnel": {
			in:      both(pathUp).drill("d", "us-west", 100).with(directOnly),
			want:    local,
			omitted: []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		// This client is in gcp. The replica knows only the paths from aws, so noGateway does not apply to it. The drill moves 100 %
		// of the traffic out of eu-central.
		"another network's paths are assumed to work": {
			in:       both(noGateway).from("eu-central/a").drill("d", "eu-central", 100),
			want:     local,
			omitted:  []exclusionSummary{{At: "eu-central", Cause: Drilled}},
			explains: "in network aws, reached through gateways",
		},
		"safety rules count what other clients reach": {
			in:      threeRegions(pathUp).evacuate("us-west", fromTheStart).with(directOnly),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: OtherNetwork}, {At: "us-west", Cause: Evacuated}},
		},
		"safety rules do not count a region without a path": {
			in: threeRegions(pathDown).evacuate("us-west", fromTheStart),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: NoPath}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
	} {
		res := Resolve(tt.in)
		if diff := cmp.Diff(tt.want, prioritiesOf(res)); diff != "" {
			t.Errorf("%s: priorities (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(tt.omitted, exclusionsOf(res.Omitted)); diff != "" {
			t.Errorf("%s: omitted (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(tt.ignored, exclusionsOf(res.Ignored)); diff != "" {
			t.Errorf("%s: ignored (-want +got):\n%s", name, diff)
		}
		if steps := fmt.Sprint(Explain(res)); !strings.Contains(steps, tt.explains) {
			t.Errorf("%s: the explanation lacks %q: %s", name, tt.explains, steps)
		}
	}
}

func targetsOf(res Resolution) (targets []netip.AddrPort) {
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			for i := range l.Endpoints {
				if l.Weight > 0 {
					targets = l.Endpoints[i].AppendTargets(targets, 2)
				}
			}
		}
	}
	slices.SortFunc(targets, netip.AddrPort.Compare)
	return targets
}

// A route sends port 80 to port 8080 of a canary in another network. The canary's two endpoints are reached through lanes, which are
// the ports 30002 and 30004 of the gateway 192.0.2.1. 10.7.0.0 is the service's own endpoint. Each h is a healthy endpoint.
func TestRemoteVersionIsReachedByTheLaneOfItsOwnPort(t *testing.T) {
	in := world("us-west/a h").withTopology().inNetwork("eu-central", "gcp", pathUp)
	port := catalog.Port{Protocol: catalog.TCP, Number: 8080}
	name := traffic.Name{Namespace: "shop", Name: "checkout-v2"}
	// withLanes gives the nth endpoint the lane 30000 + 2n.
	canary := &catalog.Service{
		Name:     catalog.ServiceName(name),
		Ports:    []catalog.Port{port},
		Backends: []catalog.Backend{withLanes(clusterOf("eu-central/a hh"), 30000, port)},
	}
	in.Service.Versions = map[traffic.Target]*catalog.Service{
		{Service: name}:                   canary,
		{Service: traffic.Name(checkout)}: withBackends(in.Service, in.Service.Backends),
	}
	in.Port = 80
	in.Backends = []traffic.Backend{{Service: traffic.Name(checkout), Weight: 9}, {Service: name, Port: 8080, Weight: 1}}
	if got, want := fmt.Sprint(targetsOf(Resolve(in))), "[10.7.0.0:80 192.0.2.1:30002 192.0.2.1:30004]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	in.inNetwork("eu-central", "gcp", pathDown) // changes the topology of in
	if got, want := fmt.Sprint(targetsOf(Resolve(in))), "[10.7.0.0:80]"; got != want {
		t.Errorf("a version without a path must lose its share: got %s, want %s", got, want)
	}
}

// When the gateway path to a region in another network comes up again, the region is admitted gradually, as after an outage.
// Each h is a healthy endpoint.
func TestReturningPathRampsUp(t *testing.T) {
	at := func(path catalog.Path) Input {
		return world("eu-central/a hh", "us-west/a hh").withTopology().inNetwork("eu-central", "gcp", path)
	}
	var ramps SparseRamps
	factors, next := ramps.Step(epoch, at(pathDown), at(pathUp))
	if got := factors[catalog.Locality{Region: "eu-central", Zone: "a"}]; got != rampFloor || next.IsZero() {
		t.Errorf("got the factors %v until %v, want a ramp from a tenth", factors, next)
	}
	if factors, _ = ramps.Step(epoch.Add(time.Minute), at(pathUp), at(pathUp)); factors != nil {
		t.Errorf("the ramp has not ended: %v", factors)
	}
}

// Each case changes one thing in the topology. Only changes of the paths between networks affect resolutions; details of the
// gateways behind them do not.
func TestConditionsAreEquivalentIfThePathsAreTheSame(t *testing.T) {
	base := func() *catalog.Conditions {
		return world().withTopology().inNetwork("eu-central", "gcp", pathUp).Conditions
	}
	path := func(p catalog.Path) func(*catalog.Topology) {
		return func(t *catalog.Topology) { t.Paths["eu-central"] = p }
	}
	for name, tt := range map[string]struct {
		change func(*catalog.Topology)
		want   bool
	}{
		"a probe result": {
			change: func(t *catalog.Topology) {
				t.Health = map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayDraining}}
			},
			want: true,
		},
		"a pool":    {change: func(t *catalog.Topology) { t.Pools = map[string]*catalog.GatewayPool{"eu-central": {}} }, want: true},
		"the state": {change: path(pathDown), want: false},
		// The path loses the gateway addresses that clients dial.
		"the gateways": {change: path(catalog.Path{State: catalog.PathUp}), want: false},
		// The generation selects which of a lane's two gateway ports clients dial.
		"the generation": {
			change: path(catalog.Path{State: catalog.PathUp, Gateways: pathUp.Gateways, Generation: 1}),
			want:   false,
		},
		"one network": {change: func(t *catalog.Topology) { t.Paths = nil }, want: false},
	} {
		changed := base()
		tt.change(changed.Topology)
		if got := Equivalent(base(), changed); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
