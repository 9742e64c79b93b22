//go:build e2e

package mesh

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

func TestTransparency(t *testing.T) {
	runPaths(t, transparency.Condition{},
		transparency.Sidecars{Protocol: "tcp"},
		transparency.Sidecars{Protocol: "http"},
		transparency.Sidecars{Protocol: "tcp", Strict: true},
		transparency.Sidecars{Protocol: "tcp", PlainCaller: true},
		transparency.Sidecars{Protocol: "tcp", Gateways: true},
		transparency.Sidecars{Protocol: "http", Gateways: true, Strict: true},
	)
}

// A late handshake depends on the capture rules, which differ on machines. test/sidecars has the other slow conditions.
func TestTransparencyOnALongLink(t *testing.T) {
	suite.Full.Require(t)
	runPaths(t, transparency.Condition{Name: "a round trip of 400 ms", Link: wan.RTT(400 * time.Millisecond)},
		transparency.Sidecars{Protocol: "tcp"},
		transparency.Sidecars{Protocol: "tcp", Gateways: true},
		transparency.Sidecars{Protocol: "http", Strict: true},
	)
}

func runPaths(t *testing.T, condition transparency.Condition, kinds ...transparency.Sidecars) {
	var paths []transparency.Path
	for _, kind := range kinds {
		path := kind.Path(condition)
		path.Prepare = (&machinePath{Sidecars: kind, condition: condition}).prepare
		paths = append(paths, path)
	}
	transparency.Run(t, paths...)
}

// machinePath leads from one machine to the sidecars of another. A service has few ports, so the cases need several programs.
type machinePath struct {
	transparency.Sidecars
	condition transparency.Condition

	w        *world.World
	server   *world.Machine
	programs []*world.Program
	// listeners is the number of ports in use.
	listeners int
}

const firstCasePort, portsPerProgram = 9000, 16

func serviceOfProgram(i int) string { return fmt.Sprint(transparency.Namespace, "/cases-", i) }

func (p *machinePath) prepare(t *testing.T, path *transparency.Path) {
	if p.Gateways {
		p.w = world.Start(t, world.Region{Name: "west", Network: "west", Gateways: 1}, world.Region{Name: "east", Network: "east", Gateways: 1})
		p.server = p.w.Machine("east", "server")
	} else {
		p.w = world.Start(t, west)
		p.server = p.w.Machine("west", "server")
	}
	caller := p.w.Machine("west", "caller")
	path.Listen, path.Dial = p.listen, caller.DialContext
	if !p.PlainCaller {
		path.Dial = byName(limited(caller, p.condition.Caller).AsCaller("shop/frontend").Program("--mesh"))
	}
	path.Open = func(_ *testing.T, servers []transparency.Server) (addresses []netip.AddrPort) {
		for i := 0; p.Strict && i < len(p.programs); i++ {
			p.w.Admin(p.server.Region(), "mtls", "require", serviceOfProgram(i), "--force")
		}
		if p.condition.Link != (wan.Link{}) {
			p.w.Link(caller, p.server, p.condition.Link)
		}
		for _, s := range servers {
			addresses = append(addresses, s.Address)
		}
		return addresses
	}
}

func limited(m *world.Machine, limits cgroup.Limits) *world.Machine {
	if limits == (cgroup.Limits{}) {
		return m
	}
	return m.Container(limits).Machine
}

// listen opens the next port, and starts another program if the last one has none left.
func (p *machinePath) listen() (net.Listener, error) {
	port := firstCasePort + p.listeners
	if p.listeners%portsPerProgram == 0 {
		flags := []string{"--mesh", "--service", serviceOfProgram(len(p.programs)), "--check", "none"}
		for i := range portsPerProgram {
			flags = append(flags, "--port", fmt.Sprintf("%s-%d=%d", p.Protocol, i, port+i))
		}
		p.programs = append(p.programs, limited(p.server, p.condition.Server).As(transparency.Namespace+"/server").Program(flags...))
	}
	p.listeners++
	return p.programs[len(p.programs)-1].Listen("tcp", fmt.Sprint(p.server.Address(), ":", port))
}

// byName dials the service that has the port of an address.
func byName(client *world.Program) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		port := int(netip.MustParseAddrPort(address).Port())
		name := fleet.ServiceName(serviceOfProgram((port - firstCasePort) / portsPerProgram))
		return client.DialContext(ctx, network, fmt.Sprint(strings.TrimSuffix(name, "."), ":", port))
	}
}
