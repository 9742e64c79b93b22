//go:build e2e

package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/minimalenvoy"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

// chain has the services of the application. Each calls the next, and has an identity of its own name.
var chain = []string{"frontend", "checkout", "orders", "stock", "ledger"}

const (
	chainPort = 8080
	// chainPath is the path that the policies allow.
	chainPath = "/orders/1"
	// inFlight is the number of concurrent requests that saturate a chain.
	inFlight = 32

	chainGateway = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: frontend, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: frontend, port: 8080}]}]}
`
	// chainPolicy is a format for a service and its caller.
	chainPolicy = `
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: %[1]s, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: %[1]s}]
  allow: [{callers: [%[2]s], methods: [GET], paths: [/orders/*]}]
`
)

// callerOf returns the identity that calls service i of the chain.
func callerOf(i int) string {
	if i == 0 {
		return "shop/edge-gateway"
	}
	return "shop/" + chain[i-1]
}

// pooledClient keeps all its connections open.
func pooledClient(from fleet.Dialer) *http.Client {
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: from.DialContext, MaxIdleConnsPerHost: 1 << 16}}
}

// barrier releases its callers in groups.
type barrier struct {
	mu       sync.Mutex
	waiting  int
	complete chan struct{}
}

// arrive returns a channel that is closed when the current group has n callers.
func (b *barrier) arrive(n int) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == 0 {
		b.complete = make(chan struct{})
	}
	b.waiting++
	if b.waiting == n {
		close(b.complete)
		b.waiting = 0
	}
	return b.complete
}

// leadSession gives the process a session of its own, unless "federator run" has done so. Linux can divide the CPU among sessions
// first, so the services of the baselines would otherwise be scheduled differently.
func leadSession() error {
	if session, err := unix.Getsid(0); err != nil || session == os.Getpid() {
		return err
	}
	// The leader of a process group cannot start a session, so it joins its parent's group for a moment.
	group, err := unix.Getpgid(os.Getppid())
	if err != nil {
		return err
	}
	if err := unix.Setpgid(0, group); err != nil {
		return err
	}
	_, err = unix.Setsid()
	return err
}

// chainRole is a service of the chain. Its arguments are its name and, unless it is the last, the URL of the next one. It answers
// with its name and the next one's answer. With the query "stray=NAME", the service of that name calls the path /admin. With the
// query "gather=N", the last service answers only when N such requests have arrived.
var chainRole = world.Role{Name: "chain", Run: func(args []string) error {
	if err := leadSession(); err != nil {
		return err
	}
	name, next := args[0], args[1:]
	client := pooledClient(&net.Dialer{})
	var gathered barrier
	serve := func(w http.ResponseWriter, r *http.Request) {
		if n, err := strconv.Atoi(r.URL.Query().Get("gather")); err == nil && len(next) == 0 {
			<-gathered.arrive(n)
		}
		if len(next) == 0 || r.URL.Path == "/healthz" {
			_, _ = io.WriteString(w, name)
			return
		}
		target := r.URL.RequestURI()
		if r.URL.Query().Get("stray") == name {
			target = "/admin"
		}
		answer, err := world.Request(client, http.MethodGet, next[0]+target, "")(r.Context())
		if err != nil {
			http.Error(w, name+" got "+err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, name+" "+answer)
	}
	server := &http.Server{Addr: fmt.Sprint(":", chainPort), Handler: http.HandlerFunc(serve), ReadHeaderTimeout: 2 * time.Minute}
	return server.ListenAndServe()
}}

// startPlainChain starts the services without any proxy, and returns the machine of the first.
func startPlainChain(w *world.World) (first *world.Machine) {
	var next []string
	for _, name := range slices.Backward(chain) {
		first = w.Machine("west", "plain-"+name)
		first.Launch(name, first.Command(world.Self(chainRole, append([]string{name}, next...)...)...))
		next = []string{first.URL(chainPort)}
	}
	return first
}

// startMinimalChain starts the services with hand-written Envoys in place of the sidecars and the gateway, and returns the gateway's
// machine. These Envoys use mTLS and read HTTP at the same hops, and have as many worker threads.
func startMinimalChain(w *world.World) (edge *world.Machine) {
	outbound := netip.MustParseAddrPort("127.0.0.1:8000")
	var next netip.AddrPort
	for _, name := range slices.Backward(chain) {
		m := w.Machine("west", "minimal-"+name)
		svid := m.SVID("minimal/" + name)
		inbound := netip.AddrPortFrom(m.IP(), 8443)
		args := []string{name}
		hops := []minimalenvoy.Hop{{From: inbound, To: netip.AddrPortFrom(m.IP(), chainPort), ReadsHTTP: true, ServerSVID: svid}}
		if next.IsValid() {
			args = append(args, "http://"+outbound.String())
			hops = append(hops, minimalenvoy.Hop{From: outbound, To: next, ReadsHTTP: true, ClientSVID: svid})
		}
		m.Launch(name, m.Command(world.Self(chainRole, args...)...))
		m.Envoy("minimal", minimalenvoy.Bootstrap(hops...), "--concurrency", "2")
		next = inbound
	}
	edge = w.Machine("west", "minimal-edge")
	gateway := minimalenvoy.Hop{From: netip.AddrPortFrom(edge.IP(), chainPort), To: next, ReadsHTTP: true, ClientSVID: edge.SVID("minimal/edge")}
	edge.Envoy("minimal", minimalenvoy.Bootstrap(gateway))
	return edge
}

// application is the chain with sidecars, behind an ingress gateway.
type application struct {
	*world.World
	// visitor has no sidecar. stranger has one, and no policy allows its identity.
	visitor  *world.Machine
	stranger *world.Program
	edge     *world.Machine
}

func startApplication(w *world.World) *application {
	a := &application{World: w, visitor: w.Machine("west", "visitor"), edge: w.Machine("west", "edge")}
	for i, name := range chain {
		args := []string{name}
		if i+1 < len(chain) {
			args = append(args, world.URL("shop/"+chain[i+1], chainPort))
		}
		flags := []string{
			"--mesh", "--drain", "0s", "--service", "shop/" + name, "--port", fmt.Sprint("http=", chainPort), "--check", "http:/healthz", "--",
		}
		server := w.Machine("west", name).As("shop/"+name).Run(name, append(flags, world.Self(chainRole, args...)...)...)
		server.AwaitRegistration("shop/" + name)
	}
	w.Apply(chainGateway)
	a.edge.IngressGateway(world.Ingress{Gateway: "shop/edge"})
	a.stranger = w.Machine("west", "stranger").AsCaller("shop/stranger").Program("--mesh")

	// What is to be refused works at first, so the protections are the cause of the later refusals.
	for i, name := range chain {
		w.AwaitAnswer(a.plaintextCall(name), strings.Join(chain[i:], " "))
		w.AwaitAnswer(a.strangerCall(name), strings.Join(chain[i:], " "))
	}
	for _, name := range chain {
		w.Admin("west", "mtls", "require", "shop/"+name, "--force")
		w.Await(name+" to refuse plaintext", func() error { return closesConnection(a.plaintextCall(name)) })
	}
	for i, name := range chain {
		w.Enforce(fmt.Sprintf(chainPolicy, name, callerOf(i)))
	}
	return a
}

func (a *application) plaintextCall(service string) load.Call {
	return a.visitor.Get(a.Machine("west", service).URL(chainPort) + chainPath)
}

func (a *application) strangerCall(service string) load.Call {
	return a.stranger.Get(world.URL("shop/"+service, chainPort) + chainPath)
}

// closesConnection returns an error unless a call gets no response at all.
func closesConnection(call load.Call) error {
	answer, err := call(context.Background())
	if failure, ok := errors.AsType[*url.Error](err); !ok || failure.Timeout() {
		return fmt.Errorf("got %q and the error %v, want a closed connection", answer, err)
	}
	return nil
}

// failsWith returns an error unless the error of a call has a text.
func failsWith(call load.Call, text string) error {
	if answer, err := call(context.Background()); err == nil || !strings.Contains(err.Error(), text) {
		return fmt.Errorf("got %q and the error %v, want an error with %q", answer, err, text)
	}
	return nil
}

// awaitProtections waits until each service refuses plaintext, another caller, and another path of its own caller.
func (a *application) awaitProtections() {
	for i, name := range chain {
		stray, refusal := "/admin", "403 Forbidden: RBAC: access denied"
		if i > 0 {
			stray, refusal = chainPath+"?stray="+chain[i-1], chain[i-1]+" got "+refusal
		}
		a.Await("the protections of "+name, func() error {
			return errors.Join(
				closesConnection(a.plaintextCall(name)),
				failsWith(a.strangerCall(name), "403 Forbidden"),
				failsWith(a.visitor.Get(a.edge.URL(chainPort)+stray), refusal),
			)
		})
	}
}

// awaitSignals waits until the golden signals of each hop have so many encrypted requests, and their latency.
func (a *application) awaitSignals(requests int) {
	for i, name := range chain {
		a.Await("the signals of "+name, func() error {
			var top loadpb.TopResponse
			if err := a.Replica("west").Ask(&top, "top", "shop/"+name, "--caller", callerOf(i), "--once", "--window", "15m"); err != nil {
				return err
			}
			hop := top.GetTotal()
			encrypted := math.Round(float64(hop.GetCounted().GetRequests()) * hop.GetEncryption().GetEncryptedPercent() / 100)
			if int(encrypted) < requests || hop.GetPercentiles() == nil {
				return fmt.Errorf("got %v, want %d encrypted requests with percentiles", hop, requests)
			}
			return nil
		})
	}
}

// fillPools makes sure that every hop has n open connections. Without them, a trial would measure a storm of TLS handshakes: each
// request that waits for one makes the next request open another connection.
func fillPools(client *http.Client, address string, n int) error {
	call := world.Request(client, http.MethodGet, fmt.Sprint(address, "?gather=", n), "")
	var calls errgroup.Group
	for range n {
		calls.Go(func() error { return world.Expect(call, strings.Join(chain, " ")) })
	}
	return calls.Wait()
}

// loadedChain is one way to the first service, and its results.
type loadedChain struct {
	w       *world.World
	name    string
	client  *http.Client
	address string
	// saturated has the requests a second of each round without a limit on the latency.
	saturated []float64
	search    load.RateSearch
	// answered counts the right answers.
	answered atomic.Int64
}

func (a *application) through(name string, entrance *world.Machine) *loadedChain {
	c := &loadedChain{w: a.World, name: name, client: pooledClient(a.visitor), address: entrance.URL(chainPort) + chainPath}
	a.AwaitAnswer(c.call, strings.Join(chain, " "))
	a.Must(fillPools(c.client, c.address, inFlight))
	return c
}

func (c *loadedChain) call(ctx context.Context) (string, error) {
	answer, err := world.Request(c.client, http.MethodGet, c.address, "")(ctx)
	switch want := strings.Join(chain, " "); {
	case err != nil:
	case answer != want:
		c.w.Errorf("%s: got the answer %q, want %q", c.name, answer, want)
	default:
		c.answered.Add(1)
	}
	return answer, err
}

func (c *loadedChain) saturate() {
	rate, err := load.Saturate(c.call, inFlight, 1500*time.Millisecond)
	c.w.Must(err)
	c.w.Logf("%s: saturated at %.0f requests a second", c.name, rate)
	c.saturated = append(c.saturated, rate)
}

// try runs the next trial of the search.
func (c *loadedChain) try() {
	// The length is one interval of the signals.
	length := result.Size(5*time.Second, time.Second)
	trial := load.Trial{Rate: c.search.Next, WarmUp: time.Second / 2, Length: length, Limit: 100 * time.Millisecond}
	// Sidecars close a connection after a minute, which may have happened during the other chain's turn.
	c.w.Must(fillPools(c.client, c.address, int(trial.Rate*trial.Limit.Seconds())))
	passed, err := trial.Run(c.call)
	c.w.Logf("%s, %.0f requests a second: passed=%t error=%v", c.name, trial.Rate, passed, err)
	c.search.Note(passed)
}

func (c *loadedChain) highestRate() float64 {
	rate, found := c.search.Result()
	if !found && result.Size(true, false) {
		c.w.Fatalf("%s: all trials had the same outcome", c.name)
	}
	return math.Round(rate)
}

// TestPerformanceApplication measures a chain of services with sidecars behind a gateway.
//
// Five services call each other in a chain over HTTP/1.1, and do no other work. Each runs under "federator run --mesh" in a
// network namespace of its own, with the default sidecar. It requires mTLS, and an access policy allows only one caller, method
// and path prefix. The client sends plaintext to an ingress gateway with one worker thread. All processes share the cores.
//
// The baseline has the same programs, with a hand-written Envoy in place of each sidecar and of the gateway. These Envoys use
// mTLS, read HTTP at the same ten places, and have as many worker threads. They have no capture rules, policies or golden
// signals. In a third chain, the programs call each other directly.
//
// For the rate at any latency, 32 clients send as fast as they get answers. The chains take turns, in five rounds of 1.5 seconds.
//
// For the rate with a limit, the client starts requests at a constant rate, whether or not earlier ones have ended, and counts
// each latency from the time at which the request was due. A trial passes if no request fails, and 99 % of those in five seconds
// take less than 100 ms. The chains take turns, in 13 trials each. The rate rises after a pass and falls after a failure, by 7 %
// near the limit. The result is the median of its peaks, so one spoiled trial does not decide it. Before each trial, the test
// opens as many connections on each hop as requests start in 100 ms.
//
// The two cores set the limit. The slowest requests follow a pause, because sidecars close idle connections and must then open
// them again. The baseline keeps its connections.
//
// Before and after the load, the test checks that each service refuses plaintext, another caller and another path. It also checks
// that the golden signals of each hop have counted at least all answered requests as encrypted.
func TestPerformanceApplication(t *testing.T) {
	result.Require(t)
	w := world.Start(t, west)
	a := startApplication(w)
	a.awaitProtections() // a new policy may close connections
	plain := a.through("without proxies", startPlainChain(w))
	minimal := a.through("minimal Envoys", startMinimalChain(w))
	meshed := a.through("with the mesh", a.edge)
	for range result.Size(5, 1) {
		meshed.saturate()
		minimal.saturate()
		plain.saturate()
	}
	meshed.search.Next = result.Size(0.7*result.Median(meshed.saturated), 10)
	minimal.search.Next = result.Size(0.7*result.Median(minimal.saturated), 10)
	for range result.Size(13, 1) {
		meshed.try()
		minimal.try()
	}
	a.awaitProtections()
	a.awaitSignals(int(meshed.answered.Load()))

	result.Record(t, result.Row{
		Table: "application", What: "Requests a second through a gateway and five services, with 99 % under 100 ms",
		Value: meshed.highestRate(), Baseline: minimal.highestRate(), BaselineName: minimal.name, MinRatio: 0.8,
	})
	recordSaturated := func(what string, baseline *loadedChain) {
		result.Record(t, result.Row{
			Table: "application", What: what, Value: math.Round(result.Median(meshed.saturated)),
			Baseline: math.Round(result.Median(baseline.saturated)), BaselineName: baseline.name,
		})
	}
	recordSaturated("Requests a second at any latency", minimal)
	recordSaturated("Requests a second at any latency, compared with direct calls", plain)
}
