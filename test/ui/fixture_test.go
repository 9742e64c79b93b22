//go:build e2e && !race

package ui

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
)

// The page is connected to homeRegion, and deadRegion dies.
const homeRegion, deadRegion = "eu-central", "us-west"

var regionNames = strings.Fields(`eu-central us-west asia-east us-east eu-west eu-north ap-south ap-southeast sa-east ca-central
	af-south me-central ap-northeast australia-east australia-southeast brazil-south canada-east chile-central france-central
	germany-north india-west indonesia-central israel-central italy-north japan-west korea-central malaysia-west mexico-central
	new-zealand-north norway-east poland-central qatar-central spain-central sweden-central switzerland-north taiwan-north
	uae-north uk-south us-central us-south`)

// fixture is a federation of real agents and Envoys that has something to show in every view.
type fixture struct {
	*fleet.Fleet
	home    *fleet.Replica
	regions int
	// servers has the application server of each region, which is the endpoint of most services.
	servers map[string]*http.Server
	// payments is the address of the Envoy that accepts mTLS for pay/payments, and spare that of a second server at home.
	payments, spare string
}

func newFixture(t *testing.T) *fixture {
	s := &fixture{Fleet: newFleet(t), servers: map[string]*http.Server{}, regions: 1}
	s.payments, s.spare = s.Address(), s.Address()
	s.listen(s.spare)
	s.export(0)
	s.Grow(3, homeRegion)
	s.home = s.Replicas(homeRegion)[0]
	return s
}

// growTo adds regions of one replica each.
func (s *fixture) growTo(regions int) {
	for ; s.regions < regions; s.regions++ {
		s.export(s.regions)
		replica := s.Place(regionNames[s.regions], regionNames[s.regions]+"-0")
		await.Until(s, patience, replica.Region+" to join", func() error {
			token := s.home.CLI("token", "create")
			if token.Code != 0 {
				return errors.New(token.Err)
			}
			return replica.JoinBy(strings.TrimSpace(token.Out))
		})
		replica.Start()
		replica.Ready()
	}
}

// export writes the services file of the nth region. Most services run in only some regions, so that calls cross regions.
func (s *fixture) export(n int) {
	region, address := regionNames[n], s.Address()
	s.servers[region] = s.listen(address)
	file := "services:\n"
	add := func(name, settings string, addresses ...string) {
		file += fmt.Sprintf("  - {name: %s, %s, endpoints: [{address: %s}]}\n", name, settings, strings.Join(addresses, "}, {address: "))
	}
	const checked = "ports: [{name: http, port: 8080, appProtocol: http}], check: {http: {path: /healthz}, interval: 3s, timeout: 3s}"
	if n == 0 {
		add("shop/checkout", checked, address, s.spare)
		add("pay/payments", "ports: [{name: http, port: 8443, appProtocol: http}], identities: [pay/payments]", s.payments)
		add("stock/database", "ports: [{name: sql, port: 8080}]", address)
		add("shop/catalog-v2", checked, address)
	} else {
		add("shop/checkout", checked, address)
	}
	if n%3 != 2 {
		add("shop/catalog", checked, address)
		add("shop/search", checked, address)
	}
	if n%4 == 2 {
		add("stock/inventory", checked, address)
	}
	s.Serve(region, file)
}

// listen starts a server that is sometimes slow. It fails some requests for /flaky, and does not find /missing.
func (s *fixture) listen(address string) *http.Server {
	listener, err := net.Listen("tcp", address+":8080")
	if err != nil {
		s.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wait.For(r.Context(), time.Duration(rand.ExpFloat64()*float64(15*time.Millisecond)))
		switch {
		case r.URL.Path == "/slow":
			wait.For(r.Context(), 800*time.Millisecond)
		case r.URL.Path == "/missing":
			w.WriteHeader(http.StatusNotFound)
		case r.URL.Path == "/flaky" && rand.N(8) == 0:
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	go func() { _ = server.Serve(listener) }() // ends with Close
	s.Cleanup(func() { _ = server.Close() })
	return server
}

func (s *fixture) kill(region string) {
	for _, r := range s.Replicas(region) {
		r.Kill()
	}
	_ = s.servers[region].Close() // its listener is of no further use
}

func (s *fixture) run(args ...string) string { return s.home.CLI(args...).OK(s).Out }

// configure applies the objects, of which two routes are broken.
func (s *fixture) configure() {
	objects, err := filepath.Abs("testdata/fixture.yaml")
	if err != nil {
		s.Fatal(err)
	}
	s.run("mtls", "require", "pay/payments", "--allow", "shop/checkout")
	s.run("apply", "-f", objects)
	s.run("apply", "-f", s.Write("route.yaml", routeTo("chekout")))
	s.run("maintenance", "start", s.spare, "--reason", "kernel upgrade", "--for", "2h")
}

// envoy starts an Envoy with an identity and the bootstrap that a command prints.
func (s *fixture) envoy(identity string, bootstrap ...string) {
	dir := filepath.Join(s.Dir, strings.ReplaceAll(identity, "/", "-"))
	s.run("svid", "issue", identity, "--out", dir)
	envoy.Start(s, envoy.Options{Name: identity, Bootstrap: s.run(append(bootstrap, "--svid", dir)...)})
}

// startTraffic sends requests through a gateway and two clients' Envoys until the test ends.
func (s *fixture) startTraffic() {
	gateway, frontend, checkout, database := s.Address(), s.Address()+":15001", s.Address()+":15001", s.Address()+":5432"
	s.envoy("shop/edge-gateway", "ingress", "bootstrap", "shop/edge", "--ip", gateway)
	s.envoy("shop/frontend", "xds", "bootstrap", "--envoy", "--listen", frontend)
	s.envoy("shop/checkout", "xds", "bootstrap", "--envoy", "--listen", checkout, "--forward", database+"=database.stock")
	s.envoy("pay/payments", "xds", "bootstrap", "--envoy", "--listen", "off", "--serve", s.payments+":8443="+s.spare+":8080")
	var calling sync.WaitGroup
	s.Cleanup(calling.Wait)
	for _, c := range []struct {
		url, host string
		pause     time.Duration
	}{
		{gateway + ":8680/", "shop.example", 100 * time.Millisecond},
		{gateway + ":8680/search", "shop.example", 500 * time.Millisecond},
		{gateway + ":8680/old", "shop.example", time.Second},
		{gateway + ":8680/flaky", "shop.example", 300 * time.Millisecond},
		{gateway + ":8680/", "admin.shop.example", 700 * time.Millisecond},
		{gateway + ":8680/wp-login.php", "scanner.example", 400 * time.Millisecond},
		{frontend + "/slow", "checkout.shop", time.Millisecond},
		{frontend + "/", "payments.pay", 500 * time.Millisecond},
		{checkout + "/admin/keys", "payments.pay", time.Second},
		{frontend + "/", "checkout.shop", 100 * time.Millisecond},
		{frontend + "/missing", "checkout.shop", time.Second},
		{frontend + "/", "catalog.shop", 200 * time.Millisecond},
		{frontend + "/flaky", "search.shop", 200 * time.Millisecond},
		{checkout + "/", "payments.pay", 200 * time.Millisecond},
		{checkout + "/", "inventory.stock", 300 * time.Millisecond},
		{database + "/", "database", 500 * time.Millisecond},
	} {
		calling.Go(func() { keepCalling(s.Context(), "http://"+c.url, c.host, c.pause) })
	}
}

func keepCalling(ctx context.Context, url, host string, pause time.Duration) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for wait.For(ctx, pause) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return
		}
		request.Host = host
		if response, err := client.Do(request); err == nil { // the page shows the failures
			_ = response.Body.Close()
		}
	}
}
