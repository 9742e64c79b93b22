package ir

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

func TestTheBackendOfRoutesIsReachableWhileOneOfThemUsesIt(t *testing.T) {
	v, topology := newGatewayView(nil), &catalog.Topology{Region: "r", Networks: map[string]string{"r": "aws", "far": "gcp"}, Paths: map[string]catalog.Path{"far": {}}}
	backend := &catalog.EndpointSet{Unexported: true, Ports: []catalog.Port{{Protocol: catalog.TCP, Number: 80}}}
	parent := &catalog.Service{Versions: map[traffic.Target]*catalog.Service{{}: {Backends: []catalog.Backend{{Region: "r", Set: backend}}}}}
	for i, step := range []struct {
		name    string
		service *catalog.Service
		exports int
	}{{"a", parent, 1}, {"b", parent, 1}, {"b", parent, 1}, {"a", nil, 1}, {"b", nil, 0}} {
		v.updateExports(catalog.ServiceName{Name: step.name}, exportsOfService(step.service, topology), map[Topic]bool{})
		if found := v.Authorities(); len(found) != step.exports {
			t.Errorf("step %d: expected %d exports, found %v", i, step.exports, found)
		}
	}
}

func TestExportsCannotLeadIntoAGateway(t *testing.T) {
	lanes := GatewayLanes{
		table:    &catalog.LaneTable{Lanes: []catalog.Lane{{Number: 10240}}},
		gateways: map[netip.Addr]bool{netip.MustParseAddr("192.0.2.10"): true, netip.MustParseAddr("192.0.2.11"): false},
	}
	for address, want := range map[string]bool{
		"192.0.2.9:7445": true, "192.0.2.9:7447": true, "192.0.2.9:10241": true, "192.0.2.9:27017": false,
		"192.0.2.10:7446": true, "192.0.2.10:10240": true, "192.0.2.10:80": false,
		"192.0.2.11:27017": true, "192.0.2.12:10240": false, "192.0.2.12:7448": false,
		"127.0.0.1:80": true, "[::1]:80": true, "0.0.0.0:7448": true, "169.254.0.1:80": true, "[fe80::1]:80": true,
	} {
		if found := lanes.Forbids(netip.MustParseAddr("192.0.2.9"), 7448, netip.MustParseAddrPort(address)); found != want {
			t.Errorf("%s: expected forbidden to be %t", address, want)
		}
	}
}
