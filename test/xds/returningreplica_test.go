//go:build e2e

package xds

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsgrpc "github.com/federator/federator/xds/translate/grpc"
)

// appearAt makes a replica reachable at another address, as if it had started there.
func appearAt(t *testing.T, address string, s *xdsserver.Server) {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	pass := func(from, to net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			local, err := l.Accept()
			if err != nil {
				return
			}
			remote, err := net.Dial("tcp", s.Address)
			if err != nil {
				_ = local.Close()
				continue
			}
			go pass(local, remote)
			go pass(remote, local)
		}
	}()
}

// atReplicas returns a bootstrap for the replicas at some addresses, whose certificates all name 127.0.0.1.
func atReplicas(b *bootstrap.Config, addresses ...string) *bootstrap.Config {
	b.Servers = nil
	for _, address := range addresses {
		b.Servers = append(b.Servers, &pb.XDSServer{Address: address, CertificateName: "127.0.0.1"})
	}
	return b
}

// inState waits until a replica lists a subscription in a state, and returns what it affects.
func inState(t *testing.T, s *xdsserver.Server, state string) (affected []string) {
	t.Helper()
	await.Until(t, patience, "a subscription that is "+state, func() error {
		for _, c := range s.Clients() {
			for _, subscription := range c.GetSubscriptions() {
				if subscription.GetState() == state {
					affected = subscription.GetAffected()
					return nil
				}
			}
		}
		return fmt.Errorf("found %v", s.Clients())
	})
	return affected
}

func TestAGRPCClientWithTheBootstrapOfAnEarlierReleaseIsReportedAsStalled(t *testing.T) {
	t.Parallel()
	s, first := xdsserver.New(t), freePort(t).String()
	s.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "west")))
	earlier := atReplicas(s.Bootstrap("shop/frontend"), first, s.Address).GRPC()
	earlier["xds_servers"] = earlier["authorities"].(bootstrap.Document)[xdsgrpc.ReplicasAuthority].(bootstrap.Document)["xds_servers"]
	proxyless(t, asJSON(t, earlier), "checkout.shop").reaches(t, "west")
	appearAt(t, first, s)
	if affected := inState(t, s, "stalled"); !slices.Equal(affected, []string{"CDS checkout.shop:80"}) {
		t.Errorf("expected the cluster to be named, found %q", affected)
	}
}

func TestAGRPCClientMovesToAReplicaThatJoinedAfterItsBootstrapWasPrinted(t *testing.T) {
	t.Parallel()
	old, later := xdsserver.New(t), catalog.New(xdsserver.Region, xdsserver.Region)
	next := xdsserver.In(t, old.Domain, later)
	old.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "old")))
	next.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "next")))
	_, port, _ := net.SplitHostPort(old.Address)
	joined := net.JoinHostPort(freeAddress(t).Addr().String(), port)
	appearAt(t, joined, next)
	old.SetRegionFacts(xds.RegionFacts{Replicas: []string{old.Address, joined}})
	c := proxyless(t, asJSON(t, atReplicas(old.Bootstrap("shop/frontend"), old.Address).GRPC()), "checkout.shop")
	c.reaches(t, "old")
	if n := len(old.Clients()); n != 1 {
		t.Errorf("expected only the stream of the target to be listed, found %v", old.Clients())
	}
	old.Stop()
	c.reaches(t, "next")
}

func TestAClientKeepsTheServicesOfARegionThatItsNextReplicaLacks(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, full *xdsserver.Server, connect connect) {
		if strings.Contains(t.Name(), "without_delta") {
			t.Skip("such an Envoy does not say what it has, and no printed bootstrap is like that")
		}
		full.Export(xdsserver.Set("shop/checkout", "east", plainServer(t, "east")))
		empty, second := xdsserver.In(t, full.Domain, catalog.New(xdsserver.Region, xdsserver.Region)), freePort(t).String()
		empty.SetRegionFacts(xds.RegionFacts{Missing: []string{"east"}})
		c := connect(atReplicas(full.Bootstrap("shop/frontend"), full.Address, second), "checkout.shop")
		c.reaches(t, "east")
		losing(t, 0, map[string]client{"client": c}, func() {
			appearAt(t, second, empty)
			full.Stop()
			inState(t, empty, "kept")
			c.reaches(t, "east")
		})
		// The region's data arrives, and no longer has the service.
		empty.SetRegionFacts(xds.RegionFacts{})
		c.stops(t)
	})
}

func TestLanguagesThatStartWithoutAnyReplicaConnectLater(t *testing.T) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		if l.relayed {
			t.Skip("the relay connects for it")
		}
		s.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "a")))
		b := atReplicas(s.Bootstrap("shop/frontend"), freePort(t).String(), freePort(t).String())
		b.Language = l.name
		c := l.client(t, asJSON(t, b.GRPC()))
		c.fails(t, "UNAVAILABLE")
		appearAt(t, b.Addresses()[1], s)
		c.reachesAll(t, "a")

		b.Language = ""
		l.client(t, asJSON(t, b.GRPC())).reachesAll(t, "a")
		logs(t, s, "--language python")
	})
}
