// Package gateway implements the commands that configure and drain east-west, ingress and egress gateways.
package gateway

import (
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/tunnel"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	cmd := usage.Parent("gateway", "Configure and drain the gateways between networks")
	cmd.AddCommand(a.bootstrapCmd(), a.drainCmd(), a.podCmd())
	return []*cobra.Command{cmd, a.ingressCmd(), a.egressCmd()}
}

// parseAdmin parses the value of --admin, which is [IP:]PORT.
func parseAdmin(text string) (netip.AddrPort, error) {
	full := strings.TrimPrefix(text, "localhost:")
	if !strings.Contains(full, ":") {
		full = "127.0.0.1:" + full
	}
	at, err := netip.ParseAddrPort(full)
	port := at.Port()
	isFixedPort := port >= catalog.GatewayTunnelPort && port <= catalog.GatewayStatusPort
	isLanePort := port >= catalog.FirstLanePort && port <= catalog.LastLanePort // these forward to other networks
	switch {
	case err != nil || port == 0:
		return at, usage.Errorf("--admin %q: expected PORT or IP:PORT, for example %s", text, tunnel.DefaultAdmin)
	case !at.Addr().IsLoopback():
		return at, usage.Errorf("--admin %s: expected a loopback address, because Envoy's admin interface has no authentication", at)
	case isFixedPort || isLanePort:
		return at, usage.Errorf("--admin %s: a gateway uses the ports %d to %d and %d to %d itself; choose another",
			at, catalog.GatewayTunnelPort, catalog.GatewayStatusPort, catalog.FirstLanePort, catalog.LastLanePort)
	}
	return at, nil
}
