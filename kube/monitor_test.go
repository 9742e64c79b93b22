package kube

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/suite"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// monitorFixture is a running cluster whose informers watch EndpointSlices and
// ServiceExports of a server.
type monitorFixture struct {
	*Cluster
	t      *testing.T
	slices cache.SharedIndexInformer
	seen   atomic.Uint64 // the version that the last check found
}

func connect(t *testing.T, s *server, ask ...func(*Cluster)) *monitorFixture {
	t.Helper()
	c, err := New(s.config())
	if err != nil {
		t.Fatal(err)
	}
	c.monitor.listWatch.pause = 20 * time.Millisecond
	l := &monitorFixture{Cluster: c, t: t, slices: c.CoreInformers.Discovery().V1().EndpointSlices().Informer()}
	version := c.monitor.version
	c.monitor.version = func(ctx context.Context) (uint64, error) {
		v, err := version(ctx)
		l.seen.Store(v)
		return v, err
	}
	c.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer()
	for _, a := range ask {
		a(c)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { c.Run(ctx.Done()) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	return l
}

// addresses holds the endpoint addresses of each EndpointSlice, by name.
type addresses map[string][]string

// awaitSlices waits until the informer holds exactly these slices.
func (l *monitorFixture) awaitSlices(want addresses) {
	l.t.Helper()
	await.Until(l.t, 30*time.Second, "the informer", func() error {
		got := addresses{}
		for _, object := range l.slices.GetStore().List() {
			s := object.(*discoveryv1.EndpointSlice)
			var list []string
			for _, e := range s.Endpoints {
				list = append(list, e.Addresses[0])
			}
			got[s.Name] = list
		}
		if diff := cmp.Diff(want, got); diff != "" {
			return fmt.Errorf("slices (-want +got):\n%s", diff)
		}
		return nil
	})
}

// untilState waits until the result of Cluster.State satisfies a condition.
func (l *monitorFixture) untilState(what string, is func(since time.Time, err error) bool) {
	l.t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		changed := l.Changed()
		if is(l.State()) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			since, err := l.State()
			l.t.Fatalf("expected %s, found %v since %s", what, err, since)
		}
	}
}

// awaitProcessed waits until the monitor has processed the current state. It sends three signals on a channel with a capacity of
// one. The third fits only after the monitor has received the second, and so has finished with the first.
func (l *monitorFixture) awaitProcessed() {
	for range 3 {
		l.monitor.listWatch.changed <- struct{}{}
	}
}

func healthy(_ time.Time, err error) bool { return err == nil }

func TestMonitorReportsOutageAndKeepsCaches(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	s := newServer(t)
	s.put("a", "10.0.0.1")
	l := connect(t, s)
	l.awaitSlices(addresses{"a": {"10.0.0.1"}})
	start := time.Now()
	s.stop()
	l.untilState("the outage", func(since time.Time, err error) bool {
		return err != nil && strings.Contains(err.Error(), s.addr) && !since.Before(start)
	})
	l.awaitSlices(addresses{"a": {"10.0.0.1"}})
	s.put("b", "10.0.0.2")
	s.start()
	l.untilState("a healthy connection", healthy)
	l.awaitSlices(addresses{"a": {"10.0.0.1"}, "b": {"10.0.0.2"}}) // the informer may apply the list a moment after the state has changed
	reg := prometheus.NewRegistry()
	if err := l.Register(reg); err != nil {
		t.Fatal(err)
	}
	families, err := reg.Gather()
	if err != nil || len(families) != 2 || families[0].GetMetric()[0].GetCounter().GetValue() < 1 {
		t.Errorf("expected two metrics and at least one relist, found %v, %v", families, err)
	}
}

// An informer's own backoff doubles up to a minute. A server that fails a few times at its start must not go unread for that
// long.
func TestInformersRecoverQuicklyAfterFailures(t *testing.T) {
	s := newServer(t)
	s.put("a", "10.0.0.1")
	s.failingLists = 8
	start := time.Now()
	l := connect(t, s)
	l.awaitSlices(addresses{"a": {"10.0.0.1"}})
	if took := time.Since(start); took > 10*time.Second {
		t.Errorf("expected the slices within 10 s, found them after %v", took)
	}
	l.untilState("a healthy connection", healthy)
}

// A watch from a future resource version delivers nothing, so only a relist reveals the restored state.
func TestInformersRelistAfterServerRestore(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	for name, stops := range map[string]bool{"after a stop": true, "between two checks": false} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.put("a", "10.0.0.1")
			s.mu.Lock()
			version, snapshot := s.version, maps.Clone(s.slices)
			s.mu.Unlock()
			l := connect(t, s)
			for i := range 5 {
				s.put("b", fmt.Sprint("10.0.0.", i+2))
			}
			l.awaitSlices(addresses{"a": {"10.0.0.1"}, "b": {"10.0.0.6"}})
			for l.seen.Load() < s.now() { // the monitor must see the newer version first
				time.Sleep(10 * time.Millisecond)
			}
			if stops {
				s.stop()
			}
			s.restore(version, snapshot)
			if stops {
				s.start()
			}
			l.awaitSlices(addresses{"a": {"10.0.0.1"}})
			s.put("c", "10.0.0.9")
			l.awaitSlices(addresses{"a": {"10.0.0.1"}, "c": {"10.0.0.9"}})
			l.untilState("a healthy connection", healthy)
		})
	}
}

func (s *server) now() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version
}

func TestInformersPickUpKindInstalledLater(t *testing.T) {
	s := newServer(t)
	s.absent = true
	s.put("a", "10.0.0.1")
	l := connect(t, s)
	l.awaitSlices(addresses{"a": {"10.0.0.1"}}) // so that this kind was listed once
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if _, err := l.Lacking("serviceexports"); err != nil && strings.Contains(err.Error(), "does not serve serviceexports; install the CRDs") {
			break
		}
		if time.Since(start) > 30*time.Second {
			t.Fatal("expected a remedy in the error")
		}
	}
	l.awaitProcessed()
	l.untilState("that Services can be read", healthy)
	lists := s.listCount()
	s.mu.Lock()
	s.absent = false
	s.mu.Unlock()
	l.untilState("a healthy connection", healthy)
	exports := l.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer()
	for !exports.HasSynced() {
		time.Sleep(10 * time.Millisecond)
	}
	if n := s.listCount(); n != lists {
		t.Errorf("another kind was listed %d times more", n-lists)
	}
}

func TestMonitorToleratesForbiddenOptionalKinds(t *testing.T) {
	s := newServer(t)
	s.forbidden = mcsPath + "serviceimports"
	l := connect(t, s)
	s.put("a", "10.0.0.1")
	l.awaitSlices(addresses{"a": {"10.0.0.1"}})
	await.True(t, 30*time.Second, "the informer to be refused", func() bool {
		l.monitor.listWatch.mu.Lock()
		defer l.monitor.listWatch.mu.Unlock()
		state := l.monitor.listWatch.resources[resourceKey{path: s.forbidden}]
		return state != nil && state.fault != nil && state.fault.forbidden
	})
	l.awaitProcessed()
	l.untilState("a healthy connection", healthy)
	// Only an outage, or unreadable Services or EndpointSlices, make the whole cluster count as stale.
	for kind, c := range map[string]struct {
		fault     fault
		wasListed bool
		wantStale bool
	}{
		"/api/v1/namespaces":       {fault: fault{forbidden: true}},
		"/api/v1/nodes":            {fault: fault{forbidden: true}, wasListed: true},
		"/api/v1/nodes/":           {fault: fault{forbidden: true}},
		"/api/v1/services":         {fault: fault{forbidden: true}, wasListed: true, wantStale: true},
		mcsPath + "serviceexports": {fault: fault{forbidden: true}, wasListed: true},
		mcsPath + "serviceimports": {fault: fault{}, wasListed: true}, // not installed
		slicesPath:                 {fault: fault{serverDown: true, forbidden: true}, wasListed: true, wantStale: true},
	} {
		p := newRetryingListWatch()
		if c.wasListed {
			p.resource(resourceKey{path: kind}).heldRound = p.round
		}
		p.setFault(resourceKey{path: kind}, &c.fault)
		if got := p.worstFault() != nil; got != c.wantStale {
			t.Errorf("%s: stale is %v, expected %v", kind, got, c.wantStale)
		}
	}
}

func TestMonitorToleratesMissingFederatorCRDs(t *testing.T) {
	s := newServer(t)
	l := connect(t, s, func(c *Cluster) { c.FederatorInformers.ResolutionPolicies() })
	lacking := func() error {
		_, err := l.Lacking("resolutionpolicies")
		return err
	}
	await.True(t, 30*time.Second, "the report that the kind is missing", func() bool { return lacking() != nil })
	if err := lacking(); !errors.Is(err, ErrNotInstalled) ||
		!strings.Contains(err.Error(), "does not serve resolutionpolicies; install the CRDs of federator.dev/v1alpha1") {
		t.Errorf("expected the remedy, found %v", err)
	}
	s.put("a", "10.0.0.1")
	l.awaitSlices(addresses{"a": {"10.0.0.1"}})
	l.awaitProcessed()
	l.untilState("a healthy connection", healthy)
	s.mu.Lock()
	s.own = true // installs federator's CRDs
	s.mu.Unlock()
	for !l.FederatorInformers.ResolutionPolicies().HasSynced() {
		time.Sleep(5 * time.Millisecond)
	}
	if err := lacking(); err != nil {
		t.Errorf("expected nothing to be lacking, found %v", err)
	}
}

func TestOutageState(t *testing.T) {
	type report struct {
		Since time.Time
		Error string
	}
	at := func(seconds int) time.Time { return time.Unix(1000, 0).Add(time.Duration(seconds) * time.Second) }
	away := errors.New("away")
	serverDownSince := func(seconds int) *fault {
		return &fault{since: at(seconds), err: errors.New("refused"), serverDown: true}
	}
	absent := &fault{since: at(0), err: errors.New("absent")}
	type step struct {
		at       int    // the time in seconds; outageGrace is 3
		check    error  // the error of the probe
		version  uint64 // the resource version that the probe found
		fault    *fault // the informers' worst fault
		relisted bool   // the informers hold a current list
		relist   bool   // whether this step must start a relist
		want     report
	}
	for name, steps := range map[string][]step{
		"healthy": {{at: 0, version: 5, relisted: true}, {at: 2, version: 6, relisted: true}},
		"a restart causes a relist, but no report": {
			{at: 0, version: 5, relisted: true}, {at: 1, fault: serverDownSince(1), relisted: true},
			{at: 2, version: 6, relist: true}, {at: 3, version: 7, relisted: true}},
		"an outage": {
			{at: 0, version: 5, relisted: true}, {at: 2, check: away, relisted: true}, {at: 5, check: away, relisted: true, want: report{Since: at(2), Error: "away"}},
			{at: 6, version: 9, relist: true, want: report{Since: at(2), Error: errRelisting.Error()}}, {at: 7, version: 9, relisted: true}},
		"probes succeed, but the informers cannot connect": {
			{at: 0, version: 5, fault: serverDownSince(0), relisted: true},
			{at: 4, version: 5, fault: serverDownSince(0), relisted: true, want: report{Since: at(0), Error: "refused"}}},
		"a second outage during the relist": {
			{at: 0, check: away}, {at: 4, check: away, want: report{Since: at(0), Error: "away"}}, {at: 5, version: 1, relist: true, want: report{Since: at(0), Error: errRelisting.Error()}},
			{at: 6, check: away, want: report{Since: at(0), Error: "away"}}, {at: 7, version: 1, relist: true, want: report{Since: at(0), Error: errRelisting.Error()}}, {at: 8, version: 1, relisted: true}},
		"one check that took too long": {
			{at: 0, version: 5, relisted: true},
			{at: 2, check: away, relisted: true},
			{at: 4, version: 6, relisted: true},
		},
		"a store that went back": {
			{at: 0, version: 9, relisted: true}, {at: 2, version: 3, relist: true}, {at: 6, version: 4, want: report{Since: at(2), Error: errRelisting.Error()}},
			{at: 7, version: 4, relisted: true},
			{at: 8, version: 5, relisted: true}},
		"a kind that is absent": {{at: 0, version: 5, fault: absent, relisted: true, want: report{Since: at(0), Error: "absent"}}, {at: 2, version: 5, relisted: true}},
		"absent after an outage": {
			{at: 0, check: away, fault: absent}, {at: 4, check: away, fault: absent, want: report{Since: at(0), Error: "away"}},
			{at: 5, version: 3, fault: absent, relist: true, want: report{Since: at(0), Error: errRelisting.Error()}},
			{at: 6, version: 3, fault: absent, relisted: true, want: report{Since: at(0), Error: "absent"}}},
	} {
		t.Run(name, func(t *testing.T) {
			var o outage
			for i, s := range steps {
				o.checked(at(s.at), s.version, s.check)
				relist := o.shouldRelist(s.fault)
				since, err := o.state(at(s.at), s.fault, s.relisted && !relist)
				var got report
				if err != nil {
					got = report{Since: since, Error: err.Error()}
				}
				if relist != s.relist {
					t.Fatalf("step %d: relist is %v, want %v", i, relist, s.relist)
				}
				if diff := cmp.Diff(s.want, got); diff != "" {
					t.Fatalf("step %d (-want +got):\n%s", i, diff)
				}
			}
		})
	}
}
