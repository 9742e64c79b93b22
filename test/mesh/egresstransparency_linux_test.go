//go:build e2e

package mesh

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

func TestTransparencyThroughAnEgressGateway(t *testing.T) {
	suite.Full.Require(t)
	transparency.Run(t, transparency.Path{Name: "egress gateway", Traits: transparency.ThroughEgressGateway, Prepare: prepareEgressPath})
}

func prepareEgressPath(t *testing.T, path *transparency.Path) {
	const portsPerService = 8
	w := world.New(t, "west")
	p := newPartner(w, "west")
	w.Federate(west)
	exit := w.Machine("west", "exit")
	w.Apply(p.gateway("namespaces: [shop]", exit))
	exit.EgressGateway()
	path.Listen = func() (net.Listener, error) {
		listener, err := p.Listen("tcp", p.Address()+":0")
		return recordingListener{listener, p}, err
	}
	var program *world.Program // it starts after its services exist
	path.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		return program.DialContext(ctx, network, address)
	}
	path.Open = func(_ *testing.T, servers []transparency.Server) (addresses []netip.AddrPort) {
		objects := ""
		for some := range slices.Chunk(servers, portsPerService) {
			var ports []string
			for _, s := range some {
				addresses = append(addresses, s.Address)
				ports = append(ports, fmt.Sprintf("{port: %d, protocol: TCP}", s.Address.Port()))
			}
			objects += externalService(some[0].Name,
				fmt.Sprintf("hosts: [api.example.com], networks: [%s], via: exit, ports: [%s]", p.Address(), strings.Join(ports, ", ")))
		}
		w.Apply(objects)
		program = w.Machine("west", "caller").AsCaller("shop/frontend").Program("--mesh")
		return addresses
	}
	path.Check = func(t *testing.T) {
		if seen := p.strangers(exit.Address()); len(seen) > 0 {
			t.Errorf("the servers have seen %v", seen)
		}
	}
}
