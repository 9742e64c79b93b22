//go:build e2e

package xds

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/support/await"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// runEnvoy starts Envoy with the documented flags, and returns when it listens at an address.
func runEnvoy(t testing.TB, config string, listens netip.AddrPort) {
	t.Helper()
	runEnvoyWith(t, config, listens, envoyprocess.Flags()...)
}

// launchEnvoy is like [runEnvoy], and does not wait.
func launchEnvoy(t testing.TB, config string) {
	t.Helper()
	testenvoy.Start(t, testenvoy.Options{Bootstrap: config, Flags: envoyprocess.Flags()})
}

func runEnvoyWith(t testing.TB, config string, listens netip.AddrPort, flags ...string) *testenvoy.Process {
	t.Helper()
	e := testenvoy.Start(t, testenvoy.Options{Bootstrap: config, Flags: flags})
	e.AwaitListening(listens.String())
	return e
}

// freeAddress is on loopback, and no other test has it.
func freeAddress(t testing.TB) netip.AddrPort {
	return netip.MustParseAddrPort(fleet.New(t, "").Address() + ":15001")
}

// envoy runs one by a bootstrap, and returns its HTTP port.
func envoy(t testing.TB, b *bootstrap.Config, p xdsenvoy.Proxy, protocol string) netip.AddrPort {
	t.Helper()
	p.Listen = freeAddress(t)
	runEnvoy(t, strings.Replace(asJSON(t, envoyConfig(t, b, p)), delta, protocol, 1), p.Listen)
	return p.Listen
}

// envoyConfig writes the SDS files beside the SVID and returns the bootstrap.
func envoyConfig(t testing.TB, b *bootstrap.Config, p xdsenvoy.Proxy) bootstrap.Document {
	p.Secrets = b.SVID
	for name, text := range b.EnvoySecrets() {
		must.OK(t, os.WriteFile(filepath.Join(p.Secrets, name), text, 0o600))
	}
	return b.Envoy(p, netip.AddrPort{})
}

const delta, stateOfTheWorld = "DELTA_GRPC", "GRPC"

func through(t testing.TB, proxy netip.AddrPort, host string) client {
	return dial(t, proxy.String(), insecure.NewCredentials(), grpc.WithAuthority(host))
}

// connect makes a client of a target for a workload.
type connect func(b *bootstrap.Config, target string) client

// eachDataPlane runs a test for each kind of client, on a server of its own. Nobody may refuse
// anything.
func eachDataPlane(t *testing.T, test func(*testing.T, *xdsserver.Server, connect)) {
	t.Parallel()
	for name, protocol := range map[string]string{"grpc-go": "", "Envoy": delta, "Envoy without delta": stateOfTheWorld} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := xdsserver.New(t)
			defer func() {
				if n := s.Metric("federator_xds_refusals_total"); n > 0 {
					t.Errorf("expected no refusal, found %v: %v", n, s.Clients())
				}
			}()
			test(t, s, func(b *bootstrap.Config, target string) client {
				if protocol == "" {
					return proxyless(t, asJSON(t, b.GRPC()), target)
				}
				return through(t, envoy(t, b, xdsenvoy.Proxy{}, protocol), target)
			})
		})
	}
}

// gets waits for an answer over HTTP/1.1 that begins with "STATUS BODY".
func gets(t testing.TB, at netip.AddrPort, host, want string) {
	t.Helper()
	web := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	await.Until(t, patience, host+" to answer "+want, func() error {
		request, err := http.NewRequest(http.MethodGet, "http://"+at.String(), nil)
		must.OK(t, err)
		request.Host = host
		answer, err := web.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if found := fmt.Sprint(answer.StatusCode, " ", string(body)); !strings.HasPrefix(found, want) {
			return fmt.Errorf("found %s, %v", found, err)
		}
		return nil
	})
}

func TestEnvoysSpeakMTLSForProgramsThatCannot(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	defer program.Close()
	endpoint, tcp := freeAddress(t), freeAddress(t)
	s.Export(offering(xdsserver.Set("shop/checkout", "west", endpoint.String())), xdsserver.Set("bank/vault", "west", program.Listener.Addr().String()))
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"shop/frontend"}})
	envoy(t, s.Bootstrap("shop/checkout"), xdsenvoy.Proxy{Serve: map[netip.AddrPort]netip.AddrPort{endpoint: netip.MustParseAddrPort(program.Listener.Addr().String())}}, delta)
	caller := s.Bootstrap("shop/stranger")
	proxy := envoy(t, caller, xdsenvoy.Proxy{Services: []string{"shop/*"}, Forward: map[netip.AddrPort]string{tcp: "checkout.shop:grpc"}}, delta)
	gets(t, proxy, "checkout.shop", "503")

	s.Renew(caller.SVID, "shop/frontend", time.Now()) // which Envoy has to notice by itself
	for _, host := range []string{"checkout.shop", "checkout.shop:80", "checkout.shop.svc.clusterset.local."} {
		gets(t, proxy, host, "200 hello")
	}
	gets(t, tcp, "anything", "200 hello")
	gets(t, proxy, "vault.bank", "404 federator: expected a host")

	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"bank/*"}})
	gets(t, proxy, "checkout.shop", "503")
	s.Object(catalog.KindMTLS, "shop/checkout", nil)
	gets(t, endpoint, "anything", "200 hello")
}
