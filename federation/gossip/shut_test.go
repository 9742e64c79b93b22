package gossip

import (
	"net/netip"
	"testing"
)

// During an isolation drill, a replica of us-west exchanges packets only with addresses that belong to its own region.
func TestIsolationDrillPassesOnlyLocalReplicas(t *testing.T) {
	at := netip.MustParseAddrPort
	self := NodeName{"us-west", "a"}
	d := newDirectory(self)
	d.record([]target{
		{NodeName: NodeName{"us-west", "b"}, UDP: at("10.0.0.2:7946")},
		{NodeName: NodeName{"eu-central", "c"}, UDP: at("10.1.0.3:7946")},
		{NodeName: NodeName{"eu-central", "d"}, UDP: at("10.0.0.2:7000")}, // on the same machine as a local replica
	})
	d.setMember(target{NodeName: NodeName{"asia-east", "e"}, UDP: at("10.2.0.5:7946")})
	for address, want := range map[string]bool{
		"10.0.0.2:7946": true,
		"10.0.0.2:5555": true, // a local replica behind NAT
		"10.0.0.2:7000": false,
		"10.1.0.3:7946": false,
		"10.2.0.5:7946": false,
		"10.9.9.9:7946": false, // an unknown address
	} {
		if got := d.isLocalReplica(at(address)); got != want {
			t.Errorf("%s: expected %v, found %v", address, want, got)
		}
	}
	drillRunning := false
	g := &Gossip{directory: d, cfg: Config{Shut: func() bool { return drillRunning }}}
	if !g.passes(at("10.1.0.3:7946")) {
		t.Error("a packet of another region is dropped although no drill is running")
	}
	drillRunning = true
	if g.passes(at("10.1.0.3:7946")) || !g.passes(at("10.0.0.2:7946")) {
		t.Error("expected only packets of the local region to pass during the drill")
	}
}
