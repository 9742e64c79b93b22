//go:build e2e

package incidents

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/suite"
)

// calmFor is how long a row is watched after its last event. It is longer than an outage may stay unnamed.
const calmFor = namedWithin + 5*time.Second

// situation is a row of the table of what must not be reported.
type situation struct {
	name   string
	sample bool
	// play starts a service, and calls watch from when nothing may be reported. Its clients continue until the row ends.
	play func(s *fixture, watch func())
}

var situations = []situation{
	{name: "many-404s", sample: true, play: func(s *fixture, watch func()) {
		v := s.meshed("http")
		s.healthyCalls(s.get("/"))
		watch()
		v.answers(oneIn(2, status(404)))()
	}},
	{name: "own-403s", play: func(s *fixture, watch func()) {
		v := s.meshed("http")
		s.healthyCalls(s.get("/"))
		watch()
		v.answers(status(403))()
	}},
	{name: "early-leavers", sample: true, play: func(s *fixture, watch func()) {
		s.static(s.name, "http", "").answers(slow(100 * time.Millisecond))()
		s.publish("edge", s.name)
		s.healthyCalls(s.visit(s.edge, nil))
		watch()
		load.Start(s, 8*callInterval, s.visit(s.edge, nil).Within(50*time.Millisecond))
	}},
	{name: "scanner", sample: true, play: func(s *fixture, watch func()) {
		s.static(s.name, "http", "")
		s.publish("edge", s.name)
		login := issuer.New("https://login.example")
		const spec = "{targetRefs: [{kind: HTTPRoute, name: %s}], jwt: {providers: [{issuer: %q, audiences: [shop], jwks: {inline: %s}}]}}"
		s.apply("EdgePolicy", fmt.Sprintf(spec, s.name, login.Name, strconv.Quote(login.JWKS())))
		s.healthyCalls(s.visit(s.edge, http.Header{"Authorization": {"Bearer " + login.Token(issuer.Claims{"aud": "shop"})}}))
		watch()
		load.Start(s, callInterval/2, s.visit(s.edge, nil), s.visitor.Get(s.edge.URL(gatewayPort)+"/wp-login.php"))
	}},
	{name: "sent-to-login", play: func(s *fixture, watch func()) {
		s.static(s.name+"-auth", "http", "").answers(func(w http.ResponseWriter, r *http.Request) {
			switch r.Header.Get("Authorization") {
			case "":
				w.WriteHeader(http.StatusFound)
			case "wrong":
				w.WriteHeader(http.StatusForbidden)
			}
		})()
		s.healthyCalls(s.visitWithCheck())
		watch()
		load.Start(s, callInterval/2, s.visit(s.edge, nil), s.visit(s.edge, http.Header{"Authorization": {"wrong"}}))
	}},
	{name: "rolling-restart", sample: true, play: func(s *fixture, watch func()) {
		servers := []*world.Process{s.process(s.machine(), "http:/", "--mesh"), s.process(s.machine(), "http:/", "--mesh")}
		for _, p := range servers {
			p.AwaitRegistration(s.service)
		}
		s.healthyCalls(s.get("/"))
		watch()
		for _, p := range servers {
			s.stop(p)
			p.Restart()
			p.AwaitRegistration(s.service)
		}
	}},
	{name: "scale-to-zero", sample: true, play: func(s *fixture, watch func()) {
		p := s.process(s.machine(), "http:/", "--mesh")
		p.AwaitRegistration(s.service)
		s.healthyCalls(s.get("/")).Stop()
		watch()
		s.stop(p)
	}},
	{name: "slow-start", sample: true, play: func(s *fixture, watch func()) {
		watch()
		flags := registration(s.service, "http", "http:/", "--", "sleep", "600")
		s.stopAtTheEnd(s.machine().As(s.service).Run(s.name, flags...))
		s.list(s.name+"-listed", "http", s.machine(), "check: {http: {}, interval: 1s}")
		s.Cleanup(func() { s.Admin("west", "delete", "staticservice", s.service+"-listed") })
	}},
	{name: "deleted-service", play: func(s *fixture, watch func()) {
		s.static(s.name, "http", "check: {http: {}, timeout: 10s}")
		s.healthyCalls(s.get("/")).Stop()
		watch()
		s.Admin("west", "delete", "staticservice", s.service)
	}},
	{name: "rolled-back", play: func(s *fixture, watch func()) {
		s.static(s.name, "http", "")
		s.static("rolled-back-v2", "http", "").answers(status(500))()
		s.healthyCalls(s.get("/"))
		s.replica.CLI("rollout", "start", s.service, "--to", "shop/rolled-back-v2", "--steps", "50,100", "--interval", "10s",
			"--min-requests", "10", "--wait").Fails(s, 3)
		// Its calls did fail. The rollback can come before the golden signals that say so.
		s.awaitReports(requests)
		s.awaitQuiet(regexp.MustCompile(s.service), uncounted)
		watch()
	}},
	{name: "long-stream", play: func(s *fixture, watch func()) {
		v := s.meshed("http")
		s.AwaitAnswer(s.get("/"), "ok")
		watch()
		var streaming atomic.Bool
		streaming.Store(true)
		v.answers(func(w http.ResponseWriter, _ *http.Request) {
			for ticks := time.Tick(time.Second); streaming.Load(); <-ticks {
				fmt.Fprintln(w, "an event")
				_ = http.NewResponseController(w).Flush()
			}
		})()
		events := s.request(s.frontend, http.MethodGet, world.URL(s.service, port), "", nil)
		load.StartSerial(s, time.Second, slices.Repeat([]load.Call{events}, 12)...)
		s.Cleanup(func() { streaming.Store(false) })
	}},
}

func TestAHealthySystemIsQuiet(t *testing.T) {
	t.Parallel()
	rows := slices.DeleteFunc(slices.Clone(situations), func(row situation) bool { return !row.sample && !suite.Full.Selected() })
	var names []string
	for _, row := range rows {
		names = append(names, row.name)
	}
	testbed := newTestbed(t, world.Region{Name: "west"})
	began := time.Now()
	testbed.playAll(t, names, func(i int, s *fixture) {
		var watched time.Time
		rows[i].play(s, func() { watched = time.Now() })
		s.staysQuiet(watched, regexp.MustCompile(s.service))
	})
	// A problem or an alert need not name a row's service. Only the disk is beyond the test's control.
	for _, r := range testbed.checks.since(began, regexp.MustCompile("")) {
		for _, p := range r.problems {
			ofDisk := p.GetCode() == "disk-low" || p.GetCode() == "disk-slow"
			if !ofDisk && !mentioning("shop/rolled-back").MatchString(describe(p)) {
				t.Fatalf("check reported %s", describe(p))
			}
		}
	}
	const others = `max_over_time(ALERTS{alertstate="firing", service!~"shop/rolled-back.*"}[1h])`
	if fired, err := testbed.prometheus.query(others); err != nil || len(fired) > 0 {
		t.Errorf("expected no alert, found %v and the error %v", fired, err)
	}
}

// staysQuiet expects no problem about a subject from a time on until [calmFor] from now, and no alert at the end.
func (s *fixture) staysQuiet(since time.Time, about *regexp.Regexp) {
	s.Helper()
	end := time.Now().Add(calmFor)
	s.Await("the end of the calm period", func() error {
		for _, r := range s.checks.since(since, about) {
			if len(r.problems) > 0 {
				s.Fatalf("after %.0f s, check reports %s", r.began.Sub(since).Seconds(), describe(r.problems[0]))
			}
		}
		return s.checks.quiet(end, about)
	})
	if names, err := s.prometheus.firing(about); err != nil || len(names) > 0 {
		s.Errorf("expected no alert, found %v and the error %v", names, err)
	}
}

// healthyCalls starts a client when its call succeeds.
func (s *fixture) healthyCalls(call load.Call) *load.Load {
	s.Helper()
	s.AwaitAnswer(call.Within(callTimeout), "ok")
	calls := s.startCalls(call)
	calls.AwaitAnswers(8, "ok")
	return calls
}

// stop ends a program as a service manager does.
func (s *fixture) stop(p *world.Process) {
	s.Helper()
	p.Signal(syscall.SIGTERM)
	s.Await("the program to end", func() error { return ended(p) })
}
