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
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/performance/result"
)

// chain has the services of the application. Each calls the next, and has an identity of its own name.
var chain = []string{"frontend", "checkout", "orders", "stock", "ledger"}

const (
	chainPort = 8080
	// chainPath is the path that the policies allow.
	chainPath = "/orders/1"
	// openConnections is how many connections each hop has before the first trial. That many requests are in flight at 2,000 a
	// second and 100 ms.
	openConnections = 200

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

// chainRole is a service of the chain. Its arguments are its name and, unless it is the last, the URL of the next one. It answers
// with its name and the next one's answer. With the query "stray=NAME", the service of that name calls the path /admin. With the
// query "gather=N", the last service answers only when N such requests have arrived.
var chainRole = world.Role{Name: "chain", Run: func(args []string) error {
	name, next := args[0], args[1:]
	client := pooledClient(&net.Dialer{})
	var gathered atomic.Int64
	complete := make(chan struct{})
	serve := func(w http.ResponseWriter, r *http.Request) {
		if all := r.URL.Query().Get("gather"); all != "" && len(next) == 0 {
			if fmt.Sprint(gathered.Add(1)) == all {
				close(complete)
			}
			<-complete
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

// fillPools opens n connections on every hop. Without them, the first trials would measure a storm of TLS handshakes: each
// request that waits for one makes the next request open another connection.
func fillPools(client *http.Client, address string, n int) error {
	call := world.Request(client, http.MethodGet, fmt.Sprint(address, "?gather=", n), "")
	var calls errgroup.Group
	for range n {
		calls.Go(func() error { return world.Expect(call, strings.Join(chain, " ")) })
	}
	return calls.Wait()
}

// loadedChain is one way to the first service, and the search for its highest rate.
type loadedChain struct {
	name   string
	call   load.Call
	search load.RateSearch
	// answered counts the right answers.
	answered atomic.Int64
}

// try runs the next trial of the search. A trial that is only too slow gets a second attempt, because one pause of the machine
// would otherwise decide the search.
func (c *loadedChain) try(t *testing.T) {
	want := strings.Join(chain, " ")
	call := func(ctx context.Context) (string, error) {
		answer, err := c.call(ctx)
		switch {
		case err != nil:
		case answer != want:
			t.Errorf("%s: got the answer %q, want %q", c.name, answer, want)
		default:
			c.answered.Add(1)
		}
		return answer, err
	}
	// The length is one interval of the signals.
	length := result.Size(5*time.Second, time.Second)
	trial := load.Trial{Rate: c.search.Next(), WarmUp: time.Second / 2, Length: length, Limit: 100 * time.Millisecond}
	passed, err := trial.Run(call)
	if !passed && err == nil {
		passed, err = trial.Run(call)
	}
	t.Logf("%s, %.0f requests a second: passed=%t error=%v; %d answers so far", c.name, trial.Rate, passed, err, c.answered.Load())
	c.search.Note(passed)
}

func TestPerformanceApplication(t *testing.T) {
	result.Require(t)
	w := world.Start(t, west)
	first := startPlainChain(w)
	a := startApplication(w)
	through := func(name string, entrance *world.Machine, firstRate float64) *loadedChain {
		client, address := pooledClient(a.visitor), entrance.URL(chainPort)+chainPath
		call := world.Request(client, http.MethodGet, address, "")
		w.AwaitAnswer(call, strings.Join(chain, " "))
		w.Must(fillPools(client, address, result.Size(openConnections, 2)))
		return &loadedChain{name: name, call: call, search: load.RateSearch{First: result.Size(firstRate, 10)}}
	}
	a.awaitProtections() // a new policy may close connections
	meshed, plain := through("with the mesh", a.edge, 500), through("without a mesh", first, 2000)
	for range result.Size(10, 1) {
		for _, c := range []*loadedChain{meshed, plain} {
			if !c.search.Done() {
				c.try(t)
			}
		}
	}
	a.awaitProtections()
	a.awaitSignals(int(meshed.answered.Load()))
	if result.Size(true, false) && !(meshed.search.Done() && plain.search.Done()) {
		t.Fatalf("the searches have not ended: %+v with the mesh, and %+v without", meshed.search, plain.search)
	}
	result.Record(t, result.Row{
		Table: "application", What: "Requests a second through a gateway and five services, with 99 % under 100 ms",
		Value: math.Round(meshed.search.Passed), Baseline: math.Round(plain.search.Passed), BaselineName: plain.name, Min: 1000,
	})
}
