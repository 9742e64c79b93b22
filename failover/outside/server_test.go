package outside

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality/follow/completeness"
	"github.com/federator/federator/test/support/await"
)

type response struct {
	status int
	body   string
}

func get(s *Server, path string) response {
	w := httptest.NewRecorder()
	s.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return response{w.Code, w.Body.String()}
}

func newServer(f *fixture, known *completeness.State) *Server {
	return NewServer(f, func() completeness.State { return *known }, slog.New(slog.DiscardHandler))
}

// counted returns the metric by "ANSWER SERVICE".
func counted(t *testing.T, s *Server) map[string]float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Collector())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			counts[m.GetLabel()[0].GetValue()+" "+m.GetLabel()[1].GetValue()] = m.GetCounter().GetValue()
		}
	}
	return counts
}

func TestServerAnswersInBothFormsAndCountsThePolls(t *testing.T) {
	f, known := newFixture(), &completeness.State{}
	s := newServer(f, known)
	expect := func(when string, serveStatus, leaveStatus int, body string) {
		t.Helper()
		for form, status := range map[string]int{"serve": serveStatus, "leave": leaveStatus} {
			if got, want := get(s, "/federator/"+form+"/shop/web"), (response{status, "federator: " + body + "\n"}); got != want {
				t.Errorf("%s, %s: expected %v, found %v", when, form, want, got)
			}
		}
	}
	expect("at first", 200, 409, "serve")
	if polls := s.list().GetServices(); len(polls) != 1 || polls[0].GetSinceLeave() != nil {
		t.Errorf("expected a poll that was not told to leave, found %v", polls)
	}

	f.evacuate("us")
	f.conditions = new(*f.conditions) // as the catalog does
	expect("in an evacuation", 410, 200, "leave")
	for _, *known = range []completeness.State{{Missing: true}, {Obsolete: true}, {Unconfirmed: []string{"us"}}} {
		expect("with incomplete data", 503, 503, "unknown")
	}
	var polls Polls
	polls.Last, polls.LastLeave = map[catalog.ServiceName]time.Time{}, map[catalog.ServiceName]time.Time{}
	polls.add(s.list(), time.Now())
	if polls.LastLeave[web].IsZero() || polls.Last[web].IsZero() {
		t.Errorf("expected a poll that was told to leave, found %v", polls)
	}
	want := map[string]float64{"leave shop/web": 2, "serve shop/web": 2, "unknown shop/web": 6}
	if got := counted(t, s); !maps.Equal(got, want) {
		t.Errorf("expected the counts %v, found %v", want, got)
	}

	f.conditions.Policies = persistent.Map[catalog.Policy]{}
	expect("after opting out", 404, 404, "not found")
	if n := len(counted(t, s)); n > 0 {
		t.Errorf("%d series remain after opting out", n)
	}
}

func TestServerDisclosesNothingElse(t *testing.T) {
	f := newFixture()
	f.conditions.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: {OutsideTraffic: &catalog.OutsideTraffic{}}})
	s := newServer(f, &completeness.State{})
	if exists, lacking := get(s, "/federator/serve/shop/web"), get(s, "/federator/serve/shop/none"); exists != lacking || exists.status != 404 {
		t.Errorf("a service that has not opted in gives %v, and an unknown one %v", exists, lacking)
	}
	for _, path := range []string{"/", "/metrics", "/readyz", "/federator/serve/shop", "/federator/serve/shop/web/more", "/federator/serve/%00/%2F"} {
		if got := get(s, path); got.status != 404 {
			t.Errorf("%s: found %v", path, got)
		}
	}
	if len(s.services) > 0 {
		t.Errorf("unknown names take memory: %v", s.services)
	}
}

func TestServerLimitsThePolls(t *testing.T) {
	s := newServer(newFixture(), &completeness.State{})
	for range 100 * maxPollsPerSecond {
		if s.poll(web) == unknown {
			return
		}
	}
	t.Error("no poll was refused")
}

func TestRunWaitsForItsAddress(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	s := newServer(newFixture(), &completeness.State{})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx, taken.Addr().String()) }()
	await.True(t, time.Minute, "the fault", func() bool { return s.snapshot().(*Snapshot).Fault != nil })

	taken.Close()
	await.Until(t, time.Minute, "an answer", func() error {
		r, err := http.Get("http://" + taken.Addr().String() + "/federator/serve/shop/web")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if body, _ := io.ReadAll(r.Body); string(body) != "federator: serve\n" || r.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("found %q with %v", body, r.Header)
		}
		return nil
	})
	if fault := s.snapshot().(*Snapshot).Fault; fault != nil {
		t.Errorf("the fault remains: %v", fault)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
