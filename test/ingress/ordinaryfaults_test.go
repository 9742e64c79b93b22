//go:build e2e && unix

package ingress

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

const (
	// recovery is the time after a fault of a replica from which no request may notice it.
	recovery = 2 * time.Second
	// keySetAge is the policy's jwks.maxAge.
	keySetAge = 3 * time.Second

	tokenURL, limitedURL = apiURL + "/health", apiURL + "/admin"
	keySetProblem        = "ingress-key-set-unavailable"
)

// loginServer serves the key set of its current issuer, or fails in some way.
type loginServer struct {
	url, authority string
	issuer         atomic.Pointer[issuer.Issuer]
	failure        atomic.Pointer[http.HandlerFunc]
}

func newLoginServer(t *testing.T) *loginServer {
	ca := ingresstest.NewAuthority(t)
	l := &loginServer{authority: ca.PEM}
	l.issuer.Store(issuer.New("login"))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fail := l.failure.Load(); fail != nil {
			(*fail)(w, r)
			return
		}
		_, _ = io.WriteString(w, l.issuer.Load().JWKS())
	}))
	server.TLS = &tls.Config{Certificates: ca.IssueForGo("login", "localhost")}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	l.url = strings.Replace(server.URL, "127.0.0.1", "localhost", 1) + "/keys"
	return l
}

func (l *loginServer) token(subject string) string {
	return "Authorization: Bearer " + l.issuer.Load().Token(issuer.Claims{"sub": subject})
}

// faultyRegion has a rule with a token and a limit that fails closed, and one with a low limit that fails open.
type faultyRegion struct {
	*edgeRegion
	login *loginServer
	// owner has the counters of the low limit.
	owner  *fleet.Replica
	serial atomic.Int64
}

func newFaultyRegion(t *testing.T) *faultyRegion {
	r := &faultyRegion{edgeRegion: newEdgeRegion(t), login: newLoginServer(t)}
	r.limit(t, 2, "Hour")
	replicas := r.Replicas("west")
	r.await(t, "429", limitedURL)
	hasCounters := func(replica *fleet.Replica) bool { return !strings.HasSuffix(rateLimitCounters(t, replica), " 0") }
	r.owner = replicas[slices.IndexFunc(replicas, hasCounters)]
	r.requireTokens(t, "{requests: 1000000, unit: Minute, failClosed: true}")
	r.await(t, "401", tokenURL)
	r.await(t, "a", tokenURL, r.login.token("ann"))
	return r
}

func (r *faultyRegion) requireTokens(t *testing.T, limits string) {
	jwks := fmt.Sprintf("{url: %q, caCertificates: %q, maxAge: %s}", r.login.url, r.login.authority, keySetAge)
	settings := "jwt: {providers: [{issuer: login, anyAudience: true, jwks: " + jwks + "}]}, rateLimits: [" + limits + "]"
	r.apply(t, edgePolicy("login", "name: api, sectionName: health", settings))
}

// round checks that both gateways serve a valid token, and together admit two requests of a new client.
func (r *faultyRegion) round() error {
	token, client := r.login.token("ann"), fmt.Sprint("X-Run: ", r.serial.Add(1))
	var outcomes []string
	for _, gateway := range r.gateways {
		outcomes = append(outcomes, gateway.outcome(tokenURL, token))
	}
	for i := range 4 {
		outcomes = append(outcomes, r.gateways[i%2].outcome(limitedURL, client))
	}
	return expected("a a a a 429 429", strings.Join(outcomes, " "))
}

// survives starts ten rounds a second while something happens, and for a while afterwards. All must succeed that start
// later than grace after it. Without a grace, all must.
func (r *faultyRegion) survives(t *testing.T, what string, grace time.Duration, happen func()) {
	t.Helper()
	type failure struct {
		start time.Time
		err   error
	}
	var (
		mu       sync.Mutex
		failures []failure
		rounds   sync.WaitGroup
	)
	from, stop := time.Now(), make(chan struct{})
	rounds.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ; {
			select {
			case <-stop:
				return
			case <-tick:
				rounds.Go(func() {
					start := time.Now()
					if err := r.round(); err != nil {
						mu.Lock()
						defer mu.Unlock()
						failures = append(failures, failure{start, err})
					}
				})
			}
		}
	})
	func() {
		defer close(stop)
		happen()
		if grace > 0 {
			from = time.Now().Add(grace)
		}
		observed := time.Second
		if suite.Full.Selected() {
			observed = 2 * time.Second
		}
		time.Sleep(grace + observed)
	}()
	rounds.Wait()
	late := slices.DeleteFunc(slices.Clone(failures), func(f failure) bool { return f.start.Before(from) })
	t.Logf("%s: %d rounds failed at first", what, len(failures)-len(late))
	if len(late) > 0 {
		t.Errorf("%s: %d rounds failed, the first after %s: %v", what, len(late), grace+late[0].start.Sub(from), late[0].err)
	}
}

func (r *faultyRegion) frozen(t *testing.T, replica *fleet.Replica, longer time.Duration) {
	defer func() { _ = syscall.Kill(replica.PID(), syscall.SIGCONT) }()
	r.survives(t, "frozen", recovery, func() { must.OK(t, syscall.Kill(replica.PID(), syscall.SIGSTOP)) })
	if longer > 0 {
		r.survives(t, "still frozen", 0, func() { time.Sleep(longer) })
		r.survives(t, "resumed", recovery, func() { must.OK(t, syscall.Kill(replica.PID(), syscall.SIGCONT)) })
	}
}

func (r *faultyRegion) restarted(t *testing.T, replica *fleet.Replica, end func()) {
	r.survives(t, "ended", recovery, end)
	r.survives(t, "started", recovery, func() {
		replica.Start()
		replica.Ready()
	})
}

func (r *faultyRegion) rolled(t *testing.T) {
	for _, replica := range r.Replicas("west") {
		r.survives(t, "replaced "+replica.String(), recovery, func() {
			replica.Stop()
			replica.Start()
			replica.Ready()
		})
	}
}

// changeOtherPolicies adds a route with a provider of its own, and returns when it is in effect.
func (r *faultyRegion) changeOtherPolicies(t *testing.T) {
	name := fmt.Sprint("other", r.serial.Add(1))
	other := strings.Replace(route(name, name, to("none")), "name: edge", "name: public", 1)
	jwt := fmt.Sprintf("jwt: {providers: [{issuer: other, anyAudience: true, jwks: {inline: %q}}]}", issuer.New("other").JWKS())
	r.apply(t, other+edgePolicy(name, "name: "+name, jwt))
	r.await(t, "401", "http://"+name)
}

// awaitKeySetProblem asks every replica, because an Envoy tells only one.
func (r *faultyRegion) awaitKeySetProblem(t *testing.T, want bool) {
	t.Helper()
	for _, replica := range r.Replicas("west") {
		await.Until(t, patience, fmt.Sprint("check at ", replica), func() error {
			problems, err := replica.Problems()
			if p := problems[keySetProblem]; (p != nil) != want || want && !strings.Contains(p.GetFound(), r.login.url) {
				return errors.Join(err, fmt.Errorf("found %v", p))
			}
			return err
		})
	}
}

func (r *faultyRegion) loginFails(t *testing.T, failure http.HandlerFunc) {
	defer r.login.failure.Store(nil)
	r.survives(t, "other policies change", 0, func() {
		r.login.failure.Store(&failure)
		r.changeOtherPolicies(t)
	})
	r.awaitKeySetProblem(t, true)
	if suite.Full.Selected() {
		r.survives(t, "the policy itself changes", 0, func() {
			r.requireTokens(t, fmt.Sprintf("{requests: %d, unit: Minute, failClosed: true}", 1000000+r.serial.Add(1)))
			r.changeOtherPolicies(t)
		})
	}
	r.login.failure.Store(nil)
	r.awaitKeySetProblem(t, false)
}

func (r *faultyRegion) rotated(t *testing.T) {
	old := r.login.token("ann")
	r.survives(t, "a new key", keySetAge, func() { r.login.issuer.Store(issuer.New("login")) })
	for _, gateway := range r.gateways {
		gateway.expect(t, "401", tokenURL, old)
	}
}

func (r *faultyRegion) flooded(t *testing.T) {
	r.requireTokens(t, "{requests: 40, unit: Second, per: Consumer, failClosed: true}, {requests: 2300, unit: Minute}")
	r.changeOtherPolicies(t)
	r.survives(t, "a flood", 0, func() {
		var clients sync.WaitGroup
		token, end := r.login.token("mallory"), time.Now().Add(20*time.Second)
		for range 8 {
			clients.Go(func() {
				for i := 0; i < 1500 && time.Now().Before(end); i++ {
					r.gateways[0].outcome(tokenURL, token)
				}
			})
		}
		clients.Wait()
	})
}

func TestLimitsAndKeysSurviveOrdinaryFaults(t *testing.T) {
	t.Parallel()
	r := newFaultyRegion(t)
	row := func(name string, quick bool, run func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			if !quick {
				suite.Full.Require(t)
			}
			await.Until(t, patience, "the previous fault to end", r.round)
			run(t)
		})
	}
	for name, failure := range map[string]http.HandlerFunc{
		"down":           func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"slow":           func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"in maintenance": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>back soon</html>") },
	} {
		row("the login server is "+name, name == "down", func(t *testing.T) { r.loginFails(t, failure) })
	}
	row("the login server rotates its key", false, r.rotated)
	for _, replica := range r.Replicas("west") {
		who := "the owner"
		if replica != r.owner {
			who = "replica " + replica.Name
		}
		row(who+" is killed", false, func(t *testing.T) { r.restarted(t, replica, replica.Kill) })
		// By then Envoy has given up its connections, and waits for new ones.
		row(who+" is frozen for long", false, func(t *testing.T) { r.frozen(t, replica, 12*time.Second) })
	}
	row("the owner is stopped", false, func(t *testing.T) { r.restarted(t, r.owner, r.owner.Stop) })
	row("all replicas are rolled", false, r.rolled)
	row("a consumer floods", false, r.flooded)
	// This row is the last, because it does not wait for the counters to return.
	row("the owner is frozen", true, func(t *testing.T) { r.frozen(t, r.owner, 0) })
}
