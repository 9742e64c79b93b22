//go:build e2e

package sidecars

import (
	"net"
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/support/suite"
)

func TestTransparency(t *testing.T) {
	t.Parallel()
	runPaths(t, transparency.Condition{},
		transparency.Sidecars{Protocol: "tcp"},
		transparency.Sidecars{Protocol: "tcp", Rules: true},
		transparency.Sidecars{Protocol: "http"},
		transparency.Sidecars{Protocol: "http", Rules: true},
		transparency.Sidecars{Protocol: "tcp", Strict: true},
		transparency.Sidecars{Protocol: "tcp", PlainCaller: true},
	)
}

func TestTransparencyOfTheOtherPaths(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	runPaths(t, transparency.Condition{},
		transparency.Sidecars{Protocol: "tcp", Strict: true, Rules: true},
		transparency.Sidecars{Protocol: "http", Strict: true},
		transparency.Sidecars{Protocol: "http", Strict: true, Rules: true},
		transparency.Sidecars{Protocol: "http", PlainCaller: true, Rules: true},
		transparency.Sidecars{Protocol: "tcp", Gateways: true},
		transparency.Sidecars{Protocol: "http", Gateways: true},
		transparency.Sidecars{Protocol: "tcp", Gateways: true, Strict: true},
		transparency.Sidecars{Protocol: "http", Gateways: true, Strict: true},
	)
}

// The conditions take turns, so that one does not starve the sidecars of another.
func TestTransparencyUnderSlowConditions(t *testing.T) {
	suite.Full.Require(t)
	for _, condition := range transparency.SlowConditions() {
		t.Run(condition.Name, func(t *testing.T) {
			runPaths(t, condition,
				transparency.Sidecars{Protocol: "tcp"},
				transparency.Sidecars{Protocol: "http"},
				transparency.Sidecars{Protocol: "http", Strict: true, Rules: true},
				transparency.Sidecars{Protocol: "tcp", PlainCaller: true},
				transparency.Sidecars{Protocol: "tcp", Gateways: true},
				transparency.Sidecars{Protocol: "http", Gateways: true, Strict: true},
			)
		})
	}
}

func runPaths(t *testing.T, condition transparency.Condition, kinds ...transparency.Sidecars) {
	var paths []transparency.Path
	for _, kind := range kinds {
		paths = append(paths, podPath{kind}.under(condition))
	}
	transparency.Run(t, paths...)
}

// podPath leads from one pod to the sidecar of another.
type podPath struct{ transparency.Sidecars }

func (p podPath) under(condition transparency.Condition) transparency.Path {
	path := p.Path(condition)
	path.Prepare = func(t *testing.T, path *transparency.Path) {
		var n networks
		if p.Gateways {
			n = newNetworks(t)
		} else {
			n.west = newSite(t)
			n.east = n.west
		}
		client, server := n.west.pod("shop/client"), n.east.pod(transparency.Namespace+"/server")
		client.limits, server.limits = condition.Caller, condition.Server
		if condition.Link != (wan.Link{}) {
			n.west.Link(client.Machine, server.Machine, condition.Link)
		}
		path.Listen = func() (net.Listener, error) { return server.Listen("tcp", server.Address()+":0") }
		path.Dial = client.DialContext
		path.Open = func(_ *testing.T, servers []transparency.Server) []netip.AddrPort {
			return p.open(n, client, server, servers)
		}
		path.Check = func(t *testing.T) {
			if found := server.accepted("plaintext"); found > 0 && !p.PlainCaller {
				t.Errorf("the server's sidecar took %d connections of a sidecar for plaintext", found)
			}
		}
	}
	return path
}

func (p podPath) open(n networks, client, server *pod, servers []transparency.Server) (addresses []netip.AddrPort) {
	var names []string
	var ports []uint16
	for _, s := range servers {
		names = append(names, s.Name)
		ports = append(ports, s.Address.Port())
		service := transparency.Namespace + "/" + s.Name
		at := n.east.service(service, p.Protocol, s.Address.Port(), server)
		if p.PlainCaller { // there is no kube-proxy
			at = s.Address
		}
		addresses = append(addresses, at)
		if p.Strict {
			n.west.Object(catalog.KindMTLS, service, catalog.MTLS{})
		}
		if p.Strict && p.Gateways {
			n.east.Object(catalog.KindMTLS, service, catalog.MTLS{})
		}
	}
	if p.Gateways {
		addresses = n.export(server, p.Protocol, names, ports)
	}
	if p.Rules {
		denied := access.Rule{Callers: []access.Caller{"other/*"}}
		if p.Protocol == "http" {
			denied = access.Rule{Methods: []string{"PURGE"}}
		}
		n.east.Object(catalog.KindAccessPolicy, transparency.Namespace+"/all", access.Policy{Deny: []access.Rule{denied}})
	}
	server.inject()
	if !p.PlainCaller {
		client.inject()
	}
	return addresses
}
