//go:build e2e

package servers

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// shopServer passes its health check whatever it does to other requests, and counts those for Prometheus.
type shopServer struct {
	address  string
	status   atomic.Int32
	requests atomic.Int64
}

func (s *shopServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/":
	case "/metrics":
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintf(w, "http_requests_total{service=\"checkout\"} %d\n", s.requests.Load())
	default:
		s.requests.Add(1)
		w.WriteHeader(int(s.status.Load()))
		fmt.Fprint(w, `{"items": []}`)
	}
}

// plainShop is a federation without any Envoy. Each of its two regions has one server, and only west has clients.
type plainShop struct {
	*machine
	servers map[string]*shopServer
	// rate is how many requests the clients send in a second.
	rate atomic.Int64
}

func TestPlainClientsGetVerdicts(t *testing.T) {
	p := newPlainShop(t)
	east := p.fleet.Replicas("east")[0]
	expect := func(code int, want string, args ...string) {
		t.Helper()
		await.Until(p, patience, fmt.Sprintf("%v to say %q", args, want), func() error {
			if r := east.CLI(args...); r.Code != code || !regexp.MustCompile(want).MatchString(r.Out) {
				return fmt.Errorf("found the exit code %d, and %s%s", r.Code, r.Out, r.Err)
			}
			return nil
		})
	}
	drill := func(code int, want string, flags ...string) {
		t.Helper()
		start := strings.Fields("drill start --evacuate west --service shop/checkout --ramp 2s --hold 30s --return 2s --wait")
		r := p.fleet.Command(append(append(start, flags...), "--socket", east.Sock)...)
		out, _ := r.CombinedOutput()
		if r.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("expected the exit code %d and %q, found %d:\n%s", code, want, r.ProcessState.ExitCode(), out)
		}
	}
	apply := func(policy string) { east.CLI("apply", "-f", p.fleet.Write("policy.yaml", policy)).OK(t) }

	t.Log("nothing is known")
	expect(3, `west +unproven`, "what-if")
	expect(3, "no ResolutionPolicy declares a capacity", "what-if")
	expect(3, "UNPROVEN", "drill", "plan", "--evacuate", "west")
	drill(3, "for shop/checkout, no client reports whether its calls succeed")

	t.Log("the lookups show that a capacity is not enough")
	policy := p.policyOfTheManual()
	apply(regexp.MustCompile(`(?m)^    load:\n(      .*\n)+`).ReplaceAllString(policy, ""))
	await.Until(p, patience, "check to warn", func() error {
		if out := east.CLI("check").Out; !strings.Contains(out, "clients look it up in west") {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})

	t.Log("Prometheus knows the load")
	apply(policy)
	expect(0, `west +passed +1 +[23]\d `, "what-if")
	expect(3, `west +failed: overloaded`, "what-if", "--factor", "2")
	expect(0, "\nPASSED", "drill", "plan", "--evacuate", "west")

	t.Log("a drill sends requests of its own")
	p.servers["east"].status.Store(http.StatusTooManyRequests)
	expect(3, "the test request to its standby .* status 429", "drill", "plan", "--evacuate", "west")
	drill(3, "the test request to its standby")
	p.servers["east"].status.Store(http.StatusOK)
	drill(0, "the real traffic of shop/checkout left")

	t.Log("the load doubles")
	p.rate.Store(50)
	expect(3, `east would get [45]\d requests a second, and can serve 45`, "what-if")
}

// policyOfTheManual returns the manual's policy with its test request, for servers that take 45 requests a second, and a short range.
func (p *plainShop) policyOfTheManual() string {
	policy := regexp.MustCompile("```yaml\n([^`]*requestsPerEndpoint[^`]*)```").FindStringSubmatch(p.read(root + "/docs/failover/what-if.md"))
	request := regexp.MustCompile("`(testRequest: [^`]+)`").FindStringSubmatch(p.read(root + "/docs/failover/drills.md"))
	if policy == nil || request == nil {
		p.Fatalf("expected a policy in what-if.md and a test request in drills.md, found %q and %q", policy, request)
	}
	smaller := strings.NewReplacer("requestsPerEndpoint: 100", "requestsPerEndpoint: 45", "[1m]", "[10s]")
	return smaller.Replace(policy[1]) + "  " + request[1] + "\n"
}

func newPlainShop(t *testing.T) *plainShop {
	p := &plainShop{machine: newMachine(t), servers: map[string]*shopServer{}}
	p.fleet.Join(p.agent, "east", "east-0")
	listen := p.fleet.Address() + ":9090"
	credentials := p.fleet.Write("credentials.yaml", "servers: [{name: main, url: 'http://"+listen+"'}]\n")
	p.fleet.Config = p.fleet.Write("config.yaml", "alarmCredentials: "+credentials+"\n")
	scraping := "global: {scrape_interval: 1s}\nscrape_configs:\n- job_name: shop\n  static_configs:\n"
	for _, region := range []string{"west", "east"} {
		s := &shopServer{address: p.fleet.Address()}
		s.status.Store(http.StatusOK)
		server := &http.Server{Handler: s, ReadHeaderTimeout: time.Minute}
		listener := must.Get(net.Listen("tcp", s.address+":8080"))
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(func() { _ = server.Close() })
		p.servers[region] = s
		scraping += fmt.Sprintf("  - {targets: ['%s:8080'], labels: {region: %s}}\n", s.address, region)
		p.fleet.Serve(region, fleet.ServicesFile("shop/checkout", &fleet.Endpoint{Address: s.address}))
		replica := p.fleet.Replicas(region)[0]
		replica.Stop()
		replica.Start()
		replica.Ready()
	}
	config := p.write("prometheus.yml", scraping)
	p.start("prometheus", p.unprivileged("prometheus", "--config.file", config, "--storage.tsdb.path", "tsdb", "--web.listen-address", listen))
	p.says("2/2", "services")
	p.rate.Store(25)
	p.keepCalling()
	return p
}

// keepCalling runs the clients of west, which look the service up for each request.
func (p *plainShop) keepCalling() {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, p.agent.DNS)
	}}
	dialer := &net.Dialer{Resolver: resolver}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	var calls sync.WaitGroup
	p.Cleanup(calls.Wait)
	calls.Go(func() {
		for next := time.Now(); wait.For(p.Context(), time.Until(next)); next = next.Add(time.Second / time.Duration(p.rate.Load())) {
			calls.Go(func() {
				if response, err := client.Get("http://" + fleet.ServiceName("shop/checkout") + ":8080/cart"); err == nil {
					_ = response.Body.Close()
				}
			})
		}
	})
}
