//go:build e2e

package sidecars

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/support/xdsserver"
)

func (p *pod) serveGRPC(port uint16, options ...grpc.ServerOption) {
	l, err := p.Listen("tcp", fmt.Sprint(":", port))
	p.w.Must(err)
	server := grpc.NewServer(options...)
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	p.w.Cleanup(server.Stop)
	go server.Serve(l)
}

func (p *pod) callsGRPC(at netip.AddrPort, creds credentials.TransportCredentials) {
	p.w.Helper()
	dial := func(ctx context.Context, address string) (net.Conn, error) { return p.DialContext(ctx, "tcp", address) }
	p.w.Await(fmt.Sprint(p.spec.Name, " to call ", at), func() error {
		conn, err := grpc.NewClient("passthrough:///"+at.String(), grpc.WithContextDialer(dial), grpc.WithTransportCredentials(creds))
		p.w.Must(err)
		defer conn.Close()
		_, err = grpc_health_v1.NewHealthClient(conn).Check(p.w.Context(), &grpc_health_v1.HealthCheckRequest{})
		return err
	})
}

// gRPC demands the ALPN value h2 in both directions, and cannot offer that of sidecars.
func TestSidecarsAndGRPCWithItsOwnTLSCallEachOtherOnStrictPorts(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	meshed, proxyless := w.meshed("shop/meshed"), w.pod("shop/proxyless")
	own := xdsserver.Showing(w.SVID("shop/proxyless", time.Now()))
	own.ClientAuth = tls.RequireAnyClientCert

	meshed.serveGRPC(9000)
	w.service("shop/meshed", "grpc", 9000, meshed)
	w.Object(catalog.KindMTLS, "shop/meshed", catalog.MTLS{})
	proxyless.callsGRPC(meshed.port(9000), credentials.NewTLS(own))

	proxyless.serveGRPC(9000, grpc.Creds(credentials.NewTLS(own)))
	for i, portName := range []string{"grpc", "undeclared"} {
		set := xdsserver.Set("shop/"+portName, region, proxyless.port(9000).String())
		set.Ports[0].Name, set.Endpoints[0].Ports, set.Identities = portName, map[string]uint16{portName: 9000}, []string{"shop/proxyless"}
		w.Export(set)
		w.Object(catalog.KindMTLS, "shop/"+portName, catalog.MTLS{})
		at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 96, 200, byte(i + 1)}), 80)
		w.setService(localcatalog.Service{
			Name: catalog.ServiceName{Namespace: "shop", Name: "derived-" + portName}, Imports: portName,
			Addresses: []netip.Addr{at.Addr()}, Ports: []localcatalog.Port{{Name: portName, Number: 80}},
		})
		meshed.callsGRPC(at, insecure.NewCredentials())
	}
}

func TestAProgramsOwnTLSPassesAPermissivePort(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	server, meshed, plain := w.meshed("shop/server"), w.meshed("shop/meshed"), w.pod("shop/plain")
	server.serveGRPC(443, grpc.Creds(credentials.NewTLS(xdsserver.Showing(w.SVID("shop/own", time.Now())))))
	at := w.service("shop/server", "https", 443, server)
	plain.callsGRPC(server.port(443), credentials.NewTLS(xdsserver.Showing("")))
	meshed.callsGRPC(at, credentials.NewTLS(xdsserver.Showing("")))
}

func TestIPv6(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Fatal(err)
	}
	w := newSite(t)
	w.local.SetServiceRanges([]netip.Prefix{netip.MustParsePrefix("fd00:96::/112")})
	dualStack := func(name, address string) *pod {
		p := w.pod(name)
		p.spec.Addresses = append(p.spec.Addresses, netip.MustParseAddr(address))
		p.Exec("sh", "-ec", "echo 0 >/proc/sys/net/ipv6/conf/all/disable_ipv6; "+
			"ip address add "+address+"/64 dev eth0 nodad; ip route add fd00:96::/112 dev eth0").OK(t)
		return p.inject()
	}
	client, server := dualStack("shop/client", "fd00:1::1"), dualStack("shop/server", "fd00:1::2")
	server.serveLines("[::]:25")
	server.serveHTTP(80)
	web := netip.MustParseAddrPort("[fd00:96::1]:80")
	w.setService(localcatalog.Service{
		Name: catalog.ServiceName{Namespace: "shop", Name: "web"}, Addresses: []netip.Addr{web.Addr()},
		Ports: []localcatalog.Port{{Name: "http", Number: 80}}, Selector: server.spec.Labels,
		Endpoints: []localcatalog.Endpoint{{Address: server.spec.Addresses[1], Ports: map[string]uint16{"http": 80}, Pod: server.spec.UID}},
	})
	client.gets(web, "/", "200 server")
	client.connects(netip.AddrPortFrom(server.spec.Addresses[1], 25), "server")
	if n := server.accepted("mtls"); n < 2 {
		t.Errorf("expected two connections with mTLS, found %d", n)
	}

	// Clients prefer IPv6, and fall back to IPv4 only if their connection fails.
	w.Step("a program that listens only on IPv4", func() {
		server.serveLines(server.Address() + ":26")
		client.connects(netip.AddrPortFrom(server.spec.Addresses[1], 26), "server")
		ipv4, ipv6 := netip.MustParseAddr("10.96.0.26"), netip.MustParseAddr("fd00:96::26")
		kubeProxy := fmt.Sprintf(`table inet proxy { chain services { type nat hook output priority 0;
			ip daddr %s dnat ip to %s; ip6 daddr %s dnat ip6 to %s; }; }`, ipv4, server.IP(), ipv6, server.spec.Addresses[1])
		client.Exec("nft", "-f", w.File("proxy.nft", kubeProxy)).OK(w)
		mail := localcatalog.Service{
			Name: catalog.ServiceName{Namespace: "shop", Name: "mail"}, Addresses: []netip.Addr{ipv4, ipv6},
			Ports: []localcatalog.Port{{Name: "tcp", Number: 26}}, Selector: server.spec.Labels,
		}
		for _, address := range server.spec.Addresses {
			mail.Endpoints = append(mail.Endpoints, localcatalog.Endpoint{Address: address, Ports: map[string]uint16{"tcp": 26}, Pod: server.spec.UID})
		}
		w.setService(mail)
		client.connects(netip.AddrPortFrom(ipv6, 26), "server")

		mail.Name.Name = "mail-with-ipv6-first"
		mail.Addresses = []netip.Addr{ipv6.Next(), ipv4.Next()}
		w.setService(mail)
		client.connects(netip.AddrPortFrom(ipv6.Next(), 26), "server")
		if n := server.accepted("plaintext"); n > 0 {
			w.Errorf("expected no plaintext, found %d connections", n)
		}
	})
}
