//go:build e2e

package ingress

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// exposed is an agent and an Envoy of the Gateway shop/edge. The service shop/readers has the readers.
type exposed struct {
	*fleet.Fleet
	agent *fleet.Replica
	envoy *ingresstest.Envoy
	login *issuer.Issuer
	// port is that of the Gateway's main listener. Each configuration has a new one, which opens when Envoy has all of it.
	port uint16
}

const toReaders = "backendRefs: [{name: readers, port: 8080}]"

func service(name, ip string) string {
	return fmt.Sprintf("\n---\n{apiVersion: federator.dev/v1alpha1, kind: StaticService, metadata: {namespace: shop, name: %s}, "+
		"spec: {ports: [{name: http, port: 8080}], endpoints: [{address: %s}]}}\n", name, ip)
}

// policy returns an EdgePolicy with the name of its target, which is the Gateway edge or a route.
func policy(target, settings string) string {
	kind := "HTTPRoute"
	if target == "edge" {
		kind = "Gateway"
	}
	return fmt.Sprintf("\n---\n{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {namespace: shop, name: %s}, "+
		"spec: {targetRefs: [{kind: %s, name: %[1]s}], %[3]s}}\n", target, kind, settings)
}

// listeners returns the Gateway with a new main port. The next port has another HTTP listener, and the third one TCP.
func (e *exposed) listeners() string {
	e.port += 3
	return gateway(
		fmt.Sprintf("name: main, port: %d, protocol: HTTP", e.port),
		fmt.Sprintf("name: narrow, port: %d, protocol: HTTP, hostname: b.shop.test", e.port),
		fmt.Sprintf("name: other, port: %d, protocol: HTTP", e.port+1),
		fmt.Sprintf("name: tcp, port: %d, protocol: TCP", e.port+2))
}

// apply passes --force, because many of the routes overlap on purpose.
func (e *exposed) apply(t *testing.T, objects string) (output string) {
	t.Helper()
	result := e.agent.CLI("apply", "--force", "-f", e.Write("objects.yaml", objects)).OK(t)
	return result.Out + result.Err
}

// configure applies some objects until the test ends, and returns what apply has printed when Envoy serves them.
func (e *exposed) configure(t *testing.T, objects string) (output string) {
	t.Helper()
	output = e.apply(t, objects)
	t.Cleanup(func() { e.agent.CLI("delete", "-f", e.Write("objects.yaml", objects)).OK(t) })
	e.apply(t, e.listeners())
	for port := e.port; port < e.port+3; port++ {
		e.envoy.Await("the new listeners", func() error {
			conn, err := net.Dial("tcp", e.envoy.At(port))
			if err == nil {
				err = conn.Close()
			}
			return err
		})
	}
	return output
}

func (e *exposed) jwt(more string) string {
	return fmt.Sprintf("jwt: {providers: [{issuer: login, anyAudience: true, jwks: {inline: %q}}], %s}", e.login.JWKS(), more)
}

// TestNoRequestGetsAroundItsPolicy plays random routes, policies and requests, which FEDERATOR_SEED chooses. The other
// steps need the same processes.
func TestNoRequestGetsAroundItsPolicy(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	must.OK(t, err)
	t.Logf("FEDERATOR_SEED=%d", seed)
	e := &exposed{Fleet: fleet.New(t, fleet.Program(t)), login: issuer.New("login"), port: 10_000}
	e.agent = e.Init("west")
	sessions := e.Address()
	serveAt(t, sessions+":8080", checkSession)
	processor := e.Address()
	listener, err := net.Listen("tcp", processor+":8080")
	must.OK(t, err)
	ingresstest.ServeProcessor(t, listener)
	objects := e.Write("objects.yaml", service("processor", processor)+
		service("readers", startReaders(t, e.Fleet))+service("sessions", sessions)+e.listeners())
	await.Until(t, patience, "the first objects", func() error { return e.agent.CLI("apply", "-f", objects).Failure() })
	e.envoy = ingresstest.StartPrinted(t, e.agent, "shop/edge")

	rounds := len(balancers)
	if suite.Full.Selected() {
		rounds = 120
	}
	for i := range uint64(rounds) {
		t.Run(fmt.Sprint("round ", i), func(t *testing.T) { e.play(t, newRound(rand.New(rand.NewPCG(seed, i)), int(i))) })
	}
	t.Run("HAProxy and long lists", e.behindHAProxy)
	t.Run("invalid ports and paths, with few hosts", func(t *testing.T) { e.checksOfEveryHost(t, 1) })
	t.Run("invalid ports and paths, with many hosts", func(t *testing.T) { e.checksOfEveryHost(t, 50) })
	t.Run("limits", e.limits)
	t.Run("cache and CORS", e.content)
}

var overlapWarning = regexp.MustCompile(`warning: rule 1 takes the requests of rule 1 of httproute/shop/(\w+)`)

// warnedByApply returns the overlaps in the output of apply, as "TAKER PROTECTED".
func warnedByApply(output string) (pairs []string) {
	var subject string
	for line := range strings.Lines(output) {
		if route, isRoute := strings.CutPrefix(line, "httproute/shop/"); isRoute {
			subject, _, _ = strings.Cut(route, " ")
		} else if m := overlapWarning.FindStringSubmatch(line); m != nil {
			pairs = append(pairs, subject+" "+m[1])
		}
	}
	return pairs
}

// warnedByCheck keeps the overlaps of the routes that check reports. It lists only the first few of each route.
func (e *exposed) warnedByCheck(t *testing.T, pairs []string) []string {
	var report struct {
		Problems []struct{ Code, Subject string }
	}
	must.OK(t, json.Unmarshal([]byte(e.agent.CLI("check", "-o", "json").Out), &report))
	return slices.DeleteFunc(pairs, func(pair string) bool {
		taker, _, _ := strings.Cut(pair, " ")
		return !slices.Contains(report.Problems, struct{ Code, Subject string }{"ingress-unprotected", "httproute/shop/" + taker})
	})
}

func (e *exposed) play(t *testing.T, r *round) {
	objects := r.objects(e)
	warned := e.warnedByCheck(t, warnedByApply(e.configure(t, objects)))
	delivered, failures := 0, map[string]bool{}
	requests := r.requests(e.login)
	for _, q := range requests {
		status, d := deliveryOf(from(peer), e.envoy.At(e.port+q.port), q.text())
		problems := r.judge(q, status, d, warned)
		if d != nil {
			delivered++
		}
		for _, problem := range problems {
			if kind, _, _ := strings.Cut(problem, ":"); !failures[kind] {
				failures[kind] = true
				t.Errorf("%s\n%q", problem, q.text())
			}
		}
	}
	t.Logf("%d of %d requests were delivered, and %d overlaps reported", delivered, len(requests), len(warned))
	if t.Failed() {
		t.Log(objects)
	}
}

// judge returns what is wrong with the fate of a request. Each problem starts with its kind.
func (r *round) judge(q request, status int, d *delivery, warned []string) (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	misleadsProcessor := slices.ContainsFunc(q.headers, func(h string) bool { return strings.HasPrefix(h, "X-Set: ") })
	if d == nil {
		if misleadsProcessor && status == http.StatusServiceUnavailable {
			return nil
		}
		if q.proper || status == http.StatusServiceUnavailable || status == http.StatusInternalServerError {
			add("a request that should pass was refused: status %d", status)
		}
		return problems
	}
	if q.proper && len(d.Readings) != 4 {
		add("a server has not answered: %+v", d.Readings)
	}
	taker := r.routeNamed(d.Header.Get("X-Route"))
	// As in CGI, a server may read an underscore in the name of a header as a hyphen.
	byAnySpelling := http.Header{}
	for name, values := range d.Header {
		for _, value := range values {
			byAnySpelling.Add(strings.ReplaceAll(name, "_", "-"), value)
		}
	}
	q.canary = byAnySpelling.Get("X-Canary") == "1"

	// A protected handler is not reached without its credential, unless apply and check have warned.
	if !taker.admits(q) {
		add("a route ignored its policy: %s", taker.name)
	}
	for _, guarded := range r.routes {
		for _, seen := range d.Readings {
			if !guarded.admits(q) && guarded.handles(q, seen) && guarded != taker && !slices.Contains(warned, taker.name+" "+guarded.name) {
				add("a handler of %s was reached without a credential or a warning: through %s, and %s reads %s%s",
					guarded.name, taker.name, seen.Server, seen.Host, seen.Path)
			}
		}
	}

	if taker.processed && misleadsProcessor {
		add("a processor's forbidden change was ignored: %s", taker.name)
	}
	if taker.processed != (d.Header.Get("X-Processed") != "") {
		add("a processor was skipped, or got the request of another route: %s", taker.name)
	}

	// What cannot be read is refused.
	if q.invalidHost {
		add("an invalid host was served: by %s", taker.name)
	}
	if q.client.unreadable {
		add("an unreadable address was replaced: by %s", d.Header.Get("X-Envoy-External-Address"))
	}

	// The headers about the caller are what the gateway has verified.
	user, authorization := "", strings.Join(d.Header.Values("Authorization"), "|")
	if taker.protection == byToken {
		user = q.user
		if !strings.EqualFold(authorization, "Bearer "+q.token) {
			add("an unverified token was forwarded: %q", authorization)
		}
		if id := d.Header.Get("X-Verified-Id"); id != "" && id != q.id {
			add("a claim was changed: %s arrived as %s", q.id, id)
		}
	}
	if named := strings.Join(byAnySpelling.Values(userHeader), "|"); taker.protection >= byServer && named != strings.TrimSuffix(q.session, "guest") {
		add("the backend got another user than the server has named: %q", named)
	}
	for name, values := range d.Header {
		if strings.Contains(strings.Join(values, ","), forged) && name != "X-Set" || strings.HasPrefix(name, "X-Federator-") {
			add("the backend got a forged or internal header: %s: %q", name, values)
		}
	}
	for _, seen := range d.Readings {
		if seen.User != user {
			add("the backend got another user: %s reads %q", seen.Server, seen.User)
		}
		first, _, _ := strings.Cut(seen.Client, ",")
		address := d.Header.Get("X-Envoy-External-Address")
		// For a peer on the loopback interface, Envoy writes another address of its machine into X-Forwarded-For.
		if want := q.client.address; want != "" && (address != want || first != want && want != peer) {
			add("the backend got another address: %s reads %q, and Envoy %q", seen.Server, seen.Client, address)
		}
	}
	return problems
}
