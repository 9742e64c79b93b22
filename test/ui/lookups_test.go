//go:build e2e && !race

package ui

import (
	"path/filepath"
	"testing"

	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

func TestThePageShowsLookupsAndWhyAnEndpointFails(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	f := newFleet(t)
	endpoints := f.Endpoints(2)
	f.Serve("solo", fleet.ServicesFile("shop/cart", endpoints...))
	agent := f.Init("solo")
	url, _ := serve(f, "ui", "--socket", agent.Sock)
	b := newTab(t)
	b.open(url)
	f.Watch(fleet.ServiceName("shop/cart"), agent)
	endpoints[0].Kill()
	b.visit("/services/shop/cart", "DNS lookups", "Lookups are not calls", "connection refused")

	t.Log("a viewer sees the lookups, but cannot make a replica connect")
	identity := filepath.Join(f.Dir, "viewer")
	agent.CLI("operator", "create", "vera", "--role", "viewer", "--out", identity).OK(t)
	f.Run("top", "--lookups", "--address", agent.Peer, "--identity", identity).OK(t)
	f.Run("check", "--probe", "--address", agent.Peer, "--identity", identity).Fails(t, 1, "operator")
}
