package gateway

import (
	"errors"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/tunnel"
)

const adminUsage = "a loopback [IP:]PORT for Envoy's admin interface, which every local user can then use (default: a socket in --sds-dir)"

// chooseAdmin returns the port that --admin asks for, or zero if Envoy uses the socket.
func (a *app) chooseAdmin(flag, socket string) (netip.AddrPort, error) {
	switch {
	case flag != "":
		return parseAdmin(flag)
	case len(socket) > maxSocketPath:
		return netip.AddrPort{}, usage.Errorf("the path of Envoy's admin socket, %.200s, is longer than %d bytes; "+
			"pass a shorter directory with --sds-dir", socket, maxSocketPath)
	}
	a.Progress("Envoy creates its admin socket " + socket + "; its user needs write access to that directory.")
	return netip.AddrPort{}, nil
}

// findAdmin returns the admin interface that --admin names, or else that of the only gateway on this machine.
func findAdmin(flag string) (string, error) {
	if path.IsAbs(flag) {
		return flag, nil
	}
	if flag != "" {
		at, err := parseAdmin(flag)
		return at.String(), err
	}
	table, _ := os.ReadFile("/proc/net/unix") // only Linux has it
	var sockets []string
	for line := range strings.Lines(string(table)) {
		_, socket, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " /")
		if strings.HasPrefix(path.Base(socket), tunnel.AdminSocketPrefix) && !slices.Contains(sockets, "/"+socket) {
			sockets = append(sockets, "/"+socket)
		}
	}
	switch len(sockets) {
	case 0:
		return "", errors.New("found no admin socket of a gateway; run this command on the gateway's machine, " +
			"or pass --admin if its bootstrap has an admin port")
	case 1:
		return sockets[0], nil
	}
	return "", usage.Errorf("several gateways run here; pass --admin with one of: %s", strings.Join(sockets, ", "))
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
		return at, usage.Errorf("--admin %q: expected PORT or IP:PORT, for example 127.0.0.1:7448", text)
	case !at.Addr().IsLoopback():
		return at, usage.Errorf("--admin %s: expected a loopback address, because Envoy's admin interface has no authentication", at)
	case isFixedPort || isLanePort:
		return at, usage.Errorf("--admin %s: a gateway uses the ports %d to %d and %d to %d itself; choose another",
			at, catalog.GatewayTunnelPort, catalog.GatewayStatusPort, catalog.FirstLanePort, catalog.LastLanePort)
	}
	return at, nil
}
