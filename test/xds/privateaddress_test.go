//go:build e2e

package xds

import (
	"strconv"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/fleet"
)

// Behind NAT, the workloads and gateways of a network do not reach the public peer address of its replicas.
func TestEveryBootstrapNamesThePrivateAddressOfAReplica(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes; run without -short")
	}
	t.Parallel()
	binary := fleet.Program(t)
	s := &shop{Fleet: fleet.New(t, binary), root: t}
	s.Serve("west", "services: ["+serviceAt("shop/checkout", plainServer(t, "west"))+"]")
	s.west = s.Init("west")
	s.west.Stop()
	private, listen := s.Address(), freeAddress(t)
	port := strconv.Itoa(int(freePort(t).Port()))
	s.west.Start("--xds-address", private, "--xds-port", port)
	s.west.Ready()
	s.frontend = s.svid(s.west, "shop/frontend")

	ofGRPC, ofEnvoy := s.bootstrap("grpc").Out, s.bootstrap("envoy", "--envoy", "--listen", listen.String()).Out
	ofGateway := s.done(s.west, "gateway", "bootstrap", "--ip", s.Address(), "--svid", t.TempDir()).Out
	public, _, _ := strings.Cut(s.west.Peer, ":")
	for _, bootstrap := range []string{ofGRPC, ofEnvoy, ofGateway} {
		if !strings.Contains(bootstrap, port) || strings.Contains(bootstrap, public+"\n") || strings.Contains(bootstrap, public+":") {
			t.Errorf("expected %s:%s and not %s, found:\n%s", private, port, public, bootstrap)
		}
	}
	proxyless(t, ofGRPC, "checkout.shop").reaches(t, "west")
	earlier := strings.ReplaceAll(ofGRPC, private+":", public+":")
	proxyless(t, earlier, "checkout.shop").reaches(t, "west")
	runEnvoy(t, ofEnvoy, listen)
	through(t, listen, "checkout.shop").reaches(t, "west")
}
