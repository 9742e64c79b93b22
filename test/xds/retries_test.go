//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// failingService is shop/checkout behind an Envoy. The first segment of a path selects a rule of its
// route, and the second says how the server fails.
type failingService struct {
	proxy netip.AddrPort
	mu    sync.Mutex
	tries map[string][]time.Time // by method and path
}

func (f *failingService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	key := r.Method + " " + r.RequestURI
	f.tries[key] = append(f.tries[key], time.Now())
	f.mu.Unlock()
	w.Header().Set("Server", "program")
	switch _, failure, _ := strings.Cut(r.URL.Path[1:], "/"); failure {
	case "reset":
		_, _ = io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	case "hang":
		<-r.Context().Done()
	case "503":
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func startFailingService(t *testing.T, actions map[string]string, policy string) *failingService {
	f := &failingService{tries: map[string][]time.Time{}}
	server := httptest.NewUnstartedServer(f)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	s := xdsserver.New(t)
	rules := []traffic.RouteRule{ruleFor(everyCall, weighted("checkout", 1))}
	for name, action := range actions {
		rule := ruleFor(traffic.Match{Path: "/" + name}, weighted("checkout", 1))
		must.OK(t, json.Unmarshal([]byte(action), &rule.Action))
		rules = append(rules, rule)
	}
	routeCheckout(s, rules...)
	if policy != "" {
		setTrafficPolicy(t, s, policy)
	}
	s.Export(xdsserver.Set("shop/checkout", "west", server.Listener.Addr().String()))
	f.proxy = envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	gets(t, f.proxy, "checkout.shop", "200")
	return f
}

// send returns the header of the response, and the times at which the server got the request. The method
// gRPC is a POST over HTTP/2.
func (f *failingService) send(t *testing.T, method, path string, body io.Reader) (*http.Response, []time.Time) {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), method, fmt.Sprint("http://", f.proxy, path, "?", method), body)
	must.OK(t, err)
	request.Host = "checkout.shop"
	transport.Protocols.SetHTTP1(method != "gRPC")
	if method == "gRPC" {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/grpc")
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	response, err := (&http.Client{Transport: transport, Timeout: patience}).Do(request)
	must.OK(t, err)
	must.OK(t, response.Body.Close())
	f.mu.Lock()
	defer f.mu.Unlock()
	return response, f.tries[request.Method+" "+request.URL.RequestURI()]
}

func TestRoutesThroughEnvoy(t *testing.T) {
	t.Parallel()
	f := startFailingService(t, map[string]string{
		"codes":       `{"retry": {"attempts": 2, "codes": [503]}}`,
		"attempts":    `{"retry": {"attempts": 1}}`,
		"never":       `{"retry": {"attempts": 0}}`,
		"backoff":     `{"retry": {"attempts": 3, "codes": [503], "backoff": "150ms"}}`,
		"timeout":     `{"timeouts": {"request": "100ms"}}`,
		"try-timeout": `{"timeouts": {"backendRequest": "100ms"}}`,
		"long-try":    `{"timeouts": {"backendRequest": "1h"}}`,
		"set":         `{"filters": {"responseHeaders": {"set": [{"name": "server", "value": "hidden"}]}}}`,
		"remove":      `{"filters": {"responseHeaders": {"remove": ["server"]}}}`,
	}, "")
	t.Run("only idempotent requests are repeated after a reset", func(t *testing.T) {
		for _, tt := range []struct {
			method, rule string
			tries        int
		}{
			{"GET", "default", 2}, {"DELETE", "codes", 3}, {"GET", "attempts", 2}, {"GET", "never", 1}, {"GET", "long-try", 1},
			{"POST", "default", 1}, {"POST", "codes", 1}, {"PATCH", "attempts", 1}, {"gRPC", "codes", 1},
		} {
			if _, tries := f.send(t, tt.method, "/"+tt.rule+"/reset", nil); len(tries) != tt.tries {
				t.Errorf("%s with the rule %s: expected %d tries, found %d", tt.method, tt.rule, tt.tries, len(tries))
			}
		}
	})
	t.Run("no retry comes before the backoff", func(t *testing.T) {
		response, tries := f.send(t, "GET", "/backoff/503", nil)
		if len(tries) != 4 || response.Header.Get("x-federator-backoff") != "" {
			t.Errorf("expected 4 tries and the server's own headers, found %d and %v", len(tries), response.Header)
		}
		for i := 1; i < len(tries); i++ {
			if pause := tries[i].Sub(tries[i-1]); pause < 150*time.Millisecond {
				t.Errorf("retry %d came after %v", i, pause)
			}
		}
	})
	t.Run("a timeout ends a gRPC call with DEADLINE_EXCEEDED", func(t *testing.T) {
		for _, path := range []string{"/timeout/hang", "/try-timeout/hang"} {
			if response, _ := f.send(t, "gRPC", path, nil); response.Header.Get("grpc-status") != "4" {
				t.Errorf("%s: expected the gRPC status 4, found %v", path, response.Header)
			}
			if response, _ := f.send(t, "GET", path, nil); response.StatusCode != http.StatusGatewayTimeout || response.Header.Get("grpc-status") != "" {
				t.Errorf("%s: expected the HTTP status 504 alone, found %d and %v", path, response.StatusCode, response.Header)
			}
		}
		stream, _ := io.Pipe()
		if response, _ := f.send(t, "gRPC", "/timeout/hang", stream); response.Header.Get("grpc-status") != "4" {
			t.Errorf("expected the gRPC status 4 while the client is still sending, found %v", response.Header)
		}
	})
	t.Run("a route changes the header Server", func(t *testing.T) {
		for rule, want := range map[string]string{"default": "program", "set": "hidden", "remove": ""} {
			if response, _ := f.send(t, "GET", "/"+rule+"/", nil); response.Header.Get("Server") != want {
				t.Errorf("rule %s: expected %q, found %v", rule, want, response.Header)
			}
		}
	})
}

func TestARetryOnUnavailableCoversTheResetsOfGRPCCalls(t *testing.T) {
	t.Parallel()
	f := startFailingService(t, nil, `{"retry": {"attempts": 2, "grpcCodes": ["UNAVAILABLE"]}}`)
	for method, want := range map[string]int{"gRPC": 3, "GET": 3, "POST": 1} {
		if _, tries := f.send(t, method, "/default/reset", nil); len(tries) != want {
			t.Errorf("%s: expected %d tries, found %d", method, want, len(tries))
		}
	}
}

// crashingServers end with the first request for /crash, and close the connection without an answer to one for /reset.
type crashingServers struct {
	mu  sync.Mutex
	got map[string]int // by region
}

func (c *crashingServers) start(t *testing.T, region string, count int) (addresses []string) {
	for range count {
		server := httptest.NewUnstartedServer(nil)
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/" {
				_, _ = io.WriteString(w, region)
				return
			}
			c.mu.Lock()
			c.got[region]++
			c.mu.Unlock()
			if r.URL.Path == "/crash" {
				_ = server.Listener.Close()
			}
			panic(http.ErrAbortHandler)
		})
		server.Start()
		t.Cleanup(server.Close)
		addresses = append(addresses, server.Listener.Addr().String())
	}
	return addresses
}

func TestASentRequestIsRepeatedOnceAndOnlyInItsRegion(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		west, east int // the number of servers; the caller is in the west
		path       string
		want       map[string]int
	}{
		"it crashes every server":       {3, 3, "/crash", map[string]int{"west": 2}},
		"it crashes the last one":       {1, 3, "/crash", map[string]int{"west": 1}},
		"the only one closes too early": {1, 3, "/reset", map[string]int{"west": 2}},
		"it is sent to another region":  {0, 3, "/crash", map[string]int{"east": 2}},
		"it crashes that region's last": {0, 1, "/crash", map[string]int{"east": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			servers := &crashingServers{got: map[string]int{}}
			west := servers.start(t, "west", tt.west)
			first := "west"
			if tt.west == 0 {
				first = "east"
				west = []string{freeAddress(t).String()} // which refuses connections, so that requests fail over
			}
			s := xdsserver.New(t)
			s.Object(catalog.KindPolicy, "shop/checkout", catalog.Policy{RegionOrder: []string{"west", "east", "south"}})
			s.Export(
				xdsserver.Set("shop/checkout", "west", west...),
				xdsserver.Set("shop/checkout", "east", servers.start(t, "east", tt.east)...),
				xdsserver.Set("shop/checkout", "south", servers.start(t, "south", 3)...),
			)
			f := &failingService{proxy: envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)}
			gets(t, f.proxy, "checkout.shop", "200 "+first)
			response, _ := f.send(t, "GET", tt.path, nil)
			servers.mu.Lock()
			defer servers.mu.Unlock()
			if response.StatusCode != http.StatusServiceUnavailable || !maps.Equal(servers.got, tt.want) {
				t.Errorf("expected status 503 and the requests %v, found %d and %v", tt.want, response.StatusCode, servers.got)
			}
		})
	}
}
