package catalog

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

func objectOf(region string, k ObjectKey, spec any) Record {
	r := jsonRecord(string(k.Kind), k.Name, spec)
	r.Object.Version.Region = region
	return r
}

func gatewayOf(region, name, address string, advertise ...string) Record {
	return objectOf(region, GatewayKey(region, name), Gateway{Address: netip.MustParseAddr(address), Advertise: advertise})
}

// publishIn replaces the records of a region. Its cluster is named after it, and has the prefix 10.0.0.0/8.
func publishIn(t *testing.T, c *Catalog, region, network string, records ...Record) {
	t.Helper()
	records = append(records, Record{Replica: &Replica{Name: "a", Region: region, Network: network}},
		Record{Cluster: &Cluster{Name: region, Prefixes: []ClientPrefix{{Prefix: netip.MustParsePrefix("10.0.0.0/8")}}}})
	if err := c.Reset(Snapshot{
		Region:  region,
		Version: Version{Epoch: 1, Seq: c.Version(region).Seq + 1},
		Records: records,
	}, t0); err != nil {
		t.Fatal(err)
	}
}

func TestTopologyIsNilWithoutNetworks(t *testing.T) {
	c := New("west", "west")
	const noNetwork = ""
	publishIn(t, c, "west", noNetwork)
	publishIn(t, c, "east", noNetwork)
	topology := c.Conditions().Topology
	if topology != nil {
		t.Fatalf("got the topology %+v, want nil", topology)
	}

	// The methods of a nil topology describe a single default network.
	if topology.Remote("east") || topology.Separate() {
		t.Error("a nil topology reports a second network")
	}
	if got := topology.Network(); got != DefaultNetwork {
		t.Errorf("network: got %v, want %v", got, DefaultNetwork)
	}
}

// West has the gateways a and b, and east lies in another network. The path to east uses the local gateways that are ready and reach
// east. If there is none, the state says why, and the path falls back to the ready gateways, or else to all.
func TestPathFollowsFromTheGatewaysAndTheirProbes(t *testing.T) {
	local := []Record{gatewayOf("west", "a", "10.0.0.1"), gatewayOf("west", "b", "10.0.0.2")}
	remote := []Record{gatewayOf("east", "a", "10.0.0.1", "lb.example:7445")}
	connected, cut := GatewayHealth{GatewayReady, map[string]bool{"east": true}}, GatewayHealth{State: GatewayReady}
	draining := GatewayHealth{GatewayDraining, connected.Reaches}
	for name, tt := range map[string]struct {
		local, remote []Record
		health        map[string]GatewayHealth
		state         PathState // expected
		gateways      string    // the expected addresses, separated by spaces
	}{
		"both connect": {
			local:    local,
			remote:   remote,
			health:   map[string]GatewayHealth{"a": connected, "b": connected},
			state:    PathUp,
			gateways: "10.0.0.1 10.0.0.2",
		},
		"one is cut off": {
			local:    local,
			remote:   remote,
			health:   map[string]GatewayHealth{"a": cut, "b": connected},
			state:    PathUp,
			gateways: "10.0.0.2",
		},
		"one is draining": {
			local:    local,
			remote:   remote,
			health:   map[string]GatewayHealth{"a": connected, "b": draining},
			state:    PathUp,
			gateways: "10.0.0.1",
		},
		// Gateway b has no probe result, so only a is ready.
		"none connects": {
			local:    local,
			remote:   remote,
			health:   map[string]GatewayHealth{"a": cut},
			state:    PathDown,
			gateways: "10.0.0.1",
		},
		"none is ready":      {local: local, remote: remote, state: PathNoLocalGateway, gateways: "10.0.0.1 10.0.0.2"},
		"none is registered": {local: nil, remote: remote, state: PathNoLocalGateway, gateways: ""},
		// East's gateway has no advertised address yet. Without a remote gateway, there is no fallback.
		"the balancer is pending": {
			local:    local,
			remote:   []Record{gatewayOf("east", "a", "10.0.0.1")},
			state:    PathNoRemoteGateway,
			gateways: "",
		},
		// West has written a gateway in east's name, which must be ignored.
		"another region wrote it": {
			local: append(local[:2:2], objectOf("west", GatewayKey("east", "x"), Gateway{
				Address:   netip.MustParseAddr("10.0.0.3"),
				Advertise: []string{"x:1"},
			})),
			state:    PathNoRemoteGateway,
			gateways: "",
		},
	} {
		c := New("west", "west")
		publishIn(t, c, "west", "", tt.local...)
		publishIn(t, c, "east", "gcp", tt.remote...)
		c.SetGatewayHealth(tt.health)
		path := c.Conditions().Topology.Paths["east"]
		var gateways []string
		for _, a := range path.Gateways {
			gateways = append(gateways, a.String())
		}
		if path.State != tt.state || strings.Join(gateways, " ") != tt.gateways {
			t.Errorf("%s: got %s by %v, want %s by %s", name, path.State, gateways, tt.state, tt.gateways)
		}
	}
}

// publishIn gives east the client prefix 10.0.0.0/8, in the network gcp. The same address in west's network belongs to an unrelated
// machine, so Place, which locates a client by its address, must match no prefix.
func TestClientsAreNotPlacedInAnotherNetwork(t *testing.T) {
	c := New("west", "west")
	publishIn(t, c, "east", "gcp")
	if at, prefix, _ := c.Conditions().Place(netip.MustParseAddr("10.1.1.1"), "west"); prefix.IsValid() {
		t.Errorf("the client is placed in %v", at)
	}
}

func laneRecord(region string, lanes ...Lane) Record {
	return objectOf(region, LanePageKey(region, 0), LanePage{lanes})
}

// A lane is a gateway port that leads to an endpoint in another network, here in east. West shares the default network with north,
// and uses north's lanes until it has a gateway of its own.
func TestRegionWithoutGatewaysUsesTheLanesOfItsNetwork(t *testing.T) {
	const defaultNetwork = ""
	const port, slot = 80, 1 // the lane leads to this port of the endpoints in this slot of east's checkout
	c := New("west", "west")
	lane := Lane{Number: FirstLanePort + 2, LaneTarget: LaneTarget{SetKey{"east", checkout}, port, slot}, State: LaneOpen}
	publishIn(t, c, "west", defaultNetwork)
	publishIn(t, c, "east", "gcp", namedSet("east", checkout, asExported), namedSet("east", canaryName, asExported))
	publishIn(t, c, "north", defaultNetwork, gatewayOf("north", "a", "10.0.0.1"))
	w := c.Watch()
	defer w.Close()
	w.Take() // discard the changes so far

	// North opens the lane. West uses it without a lane table of its own, and east's second service does not change.
	publishIn(t, c, "north", defaultNetwork, gatewayOf("north", "a", "10.0.0.1"), laneRecord("north", lane))
	if got := c.Service(checkout).Backends[0].Lanes.Number(port, slot); got != lane.Number || c.LaneTable() != nil {
		t.Errorf("got lane %d and the own table %v, want lane %d of north", got, c.LaneTable(), lane.Number)
	}
	if changed := w.Take().Services; !slices.Equal(changed, []ServiceName{checkout}) {
		t.Errorf("the lane changed %v, want only its own service", changed)
	}

	// West gets a gateway, which has no lanes yet. The number 0 means no lane.
	publishIn(t, c, "west", defaultNetwork, gatewayOf("west", "a", "10.0.0.2"))
	if got := c.Service(checkout).Backends[0].Lanes.Number(port, slot); got != 0 {
		t.Errorf("got lane %d of north, although the region's own gateway has none yet", got)
	}
}

// A lane is a pair of gateway ports, and clients choose its gateway by hashing. If the first of three gateways is lost, the lanes on
// the other two must stay. A new generation keeps the gateway, and uses the lane's second port.
func TestLosingAGatewayMovesOnlyItsOwnLanes(t *testing.T) {
	all := Path{Gateways: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")}}
	// A new generation makes clients reconnect, by switching to the other port of the pair.
	withoutFirst, nextGeneration := Path{Gateways: all.Gateways[1:]}, Path{Gateways: all.Gateways, Generation: 1}
	lanes := map[netip.Addr]int{}
	for lane := uint16(FirstLanePort); lane < FirstLanePort+600; lane += 2 {
		// Entrances(lane, 1) returns the one gateway address that clients prefer for the lane.
		at := all.Entrances(lane, 1)[0]
		lanes[at.Addr()]++
		if at.Addr() != all.Gateways[0] && withoutFirst.Entrances(lane, 1)[0] != at {
			t.Fatalf("lane %d moved from %s", lane, at)
		}
		if got := nextGeneration.Entrances(lane, 1)[0]; at.Port() != lane || got != netip.AddrPortFrom(at.Addr(), lane+1) {
			t.Fatalf("lane %d is entered at %s, and in the next generation at %s", lane, at, got)
		}
	}
	if counts := slices.Collect(maps.Values(lanes)); len(counts) != 3 || slices.Min(counts) < 70 {
		t.Errorf("300 lanes are spread as %v, want about 100 on each of the three gateways", lanes)
	}
}

// Every field of the lane has its longest JSON encoding. A full page of such lanes must not exceed MaxSpec.
func TestLanePageFitsIntoObject(t *testing.T) {
	label := strings.Repeat("a", 63)
	lane := Lane{
		Number:     LastLanePort - 1,
		LaneTarget: LaneTarget{SetKey: SetKey{label + "." + label, ServiceName{label, label}}, Port: 65535, Slot: MaxSlots},
		State:      LaneReleased,
		Since:      t0.Add(time.Second - 1).In(time.FixedZone("", 3600)), // with nanoseconds and a zone offset
	}
	if spec, err := json.Marshal(LanePage{slices.Repeat([]Lane{lane}, LanesPerPage)}); err != nil || len(spec) > MaxSpec {
		t.Errorf("got %d bytes and the error %v", len(spec), err)
	}
}

// Whatever the first page contains, ReadLanes returns only lanes that have a slot, lie in that page's range of ports, and ascend
// without overlap. Each lane takes two ports.
func FuzzReadLanes(f *testing.F) {
	f.Add([]byte(laneRecord("west", Lane{
		Number:     FirstLanePort,
		LaneTarget: LaneTarget{SetKey{"east", checkout}, 80, 1},
	}, Lane{Number: GatewayTunnelPort}).Object.Spec))
	f.Fuzz(func(t *testing.T, spec []byte) {
		r := laneRecord("west")
		r.Object.Spec = spec
		last := uint16(FirstLanePort - 2)
		for _, l := range ReadLanes("west", r.Object) {
			if l.Number < last+2 || l.Number >= FirstLanePort+2*LanesPerPage || l.Slot == 0 {
				t.Fatalf("got %+v after lane %d", l, last)
			}
			last = l.Number
		}
	})
}
