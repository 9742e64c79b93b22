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
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// monitorFixture is a running cluster whose informers watch EndpointSlices and
// ServiceExports of a server.
type monitorFixture struct {
	*Cluster
	t             *testing.T
	slices        cache.SharedIndexInformer
	probedVersion atomic.Uint64 // the version that the last check found
}

func connect(t *testing.T, s *server, ask ...func(*Cluster)) *monitorFixture {
	t.Helper()
	c, err := New(s.config())
	if err != nil {
		t.Fatal(err)
	}
	c.monitor.listWatch.pause = 20 * time.Millisecond
	cluster := &monitorFixture{Cluster: c, t: t, slices: c.CoreInformers.Discovery().V1().EndpointSlices().Informer()}
	version := c.monitor.version
	c.monitor.version = func(ctx context.Context) (uint64, error) {
		v, err := version(ctx)
		cluster.probedVersion.Store(v)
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
	return cluster
}

// addresses holds the endpoint addresses of each EndpointSlice, by name.
type addresses map[string][]string

// awaitSlices waits until the informer holds exactly these slices.
func (cluster *monitorFixture) awaitSlices(want addresses) {
	cluster.t.Helper()
	await.Until(cluster.t, 30*time.Second, "the informer", func() error {
		got := addresses{}
		for _, object := range cluster.slices.GetStore().List() {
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
func (cluster *monitorFixture) untilState(what string, is func(since time.Time, err error) bool) {
	cluster.t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		changed := cluster.Changed()
		if is(cluster.State()) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			since, err := cluster.State()
			cluster.t.Fatalf("expected %s, found %v since %s", what, err, since)
		}
	}
}

// awaitProcessed waits until the monitor has processed the current state. It sends three signals on a channel with a capacity of
// one. The third fits only after the monitor has received the second, and so has finished with the first.
func (cluster *monitorFixture) awaitProcessed() {
	for range 3 {
		cluster.monitor.listWatch.changed <- struct{}{}
	}
}

func healthy(_ time.Time, err error) bool { return err == nil }

// While the API server is stopped, State reports the outage and the informer keeps its objects. After the restart the informer
// lists again, which federator_kube_relists_total (the first metric) counts.
func TestMonitorReportsOutageAndKeepsCaches(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.putSlice("a", "10.0.0.1")
	cluster := connect(t, s)
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
	start := time.Now()
	s.stop()
	cluster.untilState("the outage", func(since time.Time, err error) bool {
		return err != nil && strings.Contains(err.Error(), s.addr) && !since.Before(start)
	})
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
	s.putSlice("b", "10.0.0.2")
	s.start()
	cluster.untilState("a healthy connection", healthy)
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}, "b": {"10.0.0.2"}}) // the informer may apply the list a moment after the state has changed
	reg := prometheus.NewRegistry()
	if err := cluster.Register(reg); err != nil {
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
	s.putSlice("a", "10.0.0.1")
	s.failingLists = 8 // with that backoff, the wait below would end first
	cluster := connect(t, s)
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
	cluster.untilState("a healthy connection", healthy)
}

// The server is restored to an older resource version, with or without an outage. A watch from a future version delivers
// nothing, so the monitor must force a relist.
func TestInformersRelistAfterServerRestore(t *testing.T) {
	t.Parallel()
	for name, stops := range map[string]bool{"after a stop": true, "between two checks": false} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.putSlice("a", "10.0.0.1")

			// Back the server up while it has only the slice a. Five writes of b then raise its version.
			s.mu.Lock()
			version, snapshot := s.version, maps.Clone(s.slices)
			s.mu.Unlock()
			cluster := connect(t, s)
			for i := range 5 {
				s.putSlice("b", fmt.Sprint("10.0.0.", i+2))
			}
			cluster.awaitSlices(addresses{"a": {"10.0.0.1"}, "b": {"10.0.0.6"}})
			for cluster.probedVersion.Load() < s.currentVersion() { // the monitor must see the newer version first
				time.Sleep(10 * time.Millisecond)
			}

			// After the restore, the informer must forget b, and see new writes.
			if stops {
				s.stop()
			}
			s.restore(version, snapshot)
			if stops {
				s.start()
			}
			cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
			s.putSlice("c", "10.0.0.9")
			cluster.awaitSlices(addresses{"a": {"10.0.0.1"}, "c": {"10.0.0.9"}})
			cluster.untilState("a healthy connection", healthy)
		})
	}
}

func (s *server) currentVersion() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version
}

// The Multi-Cluster Services CRDs are missing at first, which Lacking reports but which is no outage. Once they are installed,
// their informer syncs, and the EndpointSlices are not listed again.
func TestInformersPickUpKindInstalledLater(t *testing.T) {
	s := newServer(t)
	s.mcsMissing = true
	s.putSlice("a", "10.0.0.1")
	cluster := connect(t, s)
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}}) // so that this kind was listed once
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if _, err := cluster.Lacking("serviceexports"); err != nil && strings.Contains(err.Error(), "does not serve serviceexports; install the CRDs") {
			break
		}
		if time.Since(start) > 30*time.Second {
			t.Fatal("expected a remedy in the error")
		}
	}
	cluster.awaitProcessed()
	cluster.untilState("that Services can be read", healthy)
	lists := s.listCount()

	// The CRDs are installed.
	s.mu.Lock()
	s.mcsMissing = false
	s.mu.Unlock()
	cluster.untilState("a healthy connection", healthy)
	exports := cluster.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer()
	for !exports.HasSynced() {
		time.Sleep(10 * time.Millisecond)
	}
	if n := s.listCount(); n != lists {
		t.Errorf("another kind was listed %d times more", n-lists)
	}
}

// A missing permission for ServiceImports does not make the connection unhealthy. The table checks the rule for other kinds.
func TestMonitorToleratesForbiddenOptionalKinds(t *testing.T) {
	s := newServer(t)
	s.forbidden = mcsPath + "serviceimports"
	cluster := connect(t, s)
	s.putSlice("a", "10.0.0.1")
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
	await.True(t, 30*time.Second, "the informer to be refused", func() bool {
		cluster.monitor.listWatch.mu.Lock()
		defer cluster.monitor.listWatch.mu.Unlock()
		state := cluster.monitor.listWatch.resources[resourceKey{path: s.forbidden}]
		return state != nil && state.fault != nil && state.fault.forbidden
	})
	cluster.awaitProcessed()
	cluster.untilState("a healthy connection", healthy)
	// Only an outage, or unreadable Services or EndpointSlices, make the whole cluster count as stale.
	// An earlier list makes no difference. The trailing slash only gives the nodes a second key in this map.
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
			p.resource(resourceKey{path: kind}).heldRound = p.round // the informer holds a current list
		}
		p.setFault(resourceKey{path: kind}, &c.fault)
		if got := p.worstFault() != nil; got != c.wantStale {
			t.Errorf("%s: stale is %v, expected %v", kind, got, c.wantStale)
		}
	}
}

// Without federator's own CRDs, Lacking says what to install, and the other informers work. The kind syncs once it is
// installed.
func TestMonitorToleratesMissingFederatorCRDs(t *testing.T) {
	s := newServer(t)
	cluster := connect(t, s)
	policies := cluster.NewInformer(schema.GroupVersionResource{Group: "federator.dev", Version: "v1alpha1", Resource: "resolutionpolicies"})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { policies.RunWithContext(t.Context()) })
	lacking := func() error {
		_, err := cluster.Lacking("resolutionpolicies")
		return err
	}
	await.True(t, 30*time.Second, "the report that the kind is missing", func() bool { return lacking() != nil })
	if err := lacking(); !errors.Is(err, ErrNotInstalled) ||
		!strings.Contains(err.Error(), "does not serve resolutionpolicies; install the CRDs of federator.dev/v1alpha1") {
		t.Errorf("expected the remedy, found %v", err)
	}
	s.putSlice("a", "10.0.0.1")
	cluster.awaitSlices(addresses{"a": {"10.0.0.1"}})
	cluster.awaitProcessed()
	cluster.untilState("a healthy connection", healthy)
	s.mu.Lock()
	s.federatorInstalled = true // installs federator's CRDs
	s.mu.Unlock()
	for !policies.HasSynced() {
		time.Sleep(5 * time.Millisecond)
	}
	if err := lacking(); err != nil {
		t.Errorf("expected nothing to be lacking, found %v", err)
	}
}

// Each step feeds one probe of the API server into the outage state machine. An outage is reported after three seconds, and
// until the informers have listed again. A step without want expects no report.
func TestOutageState(t *testing.T) {
	type report struct {
		Since time.Time
		Error string
	}
	at := func(seconds int) time.Time { return time.Unix(1000, 0).Add(time.Duration(seconds) * time.Second) }
	errDown := errors.New("down")
	serverDownSince := func(seconds int) *fault {
		return &fault{since: at(seconds), err: errors.New("refused"), serverDown: true}
	}
	absent := &fault{since: at(0), err: errors.New("absent")}
	type step struct {
		at         int    // the time in seconds; outageGrace is 3
		probeErr   error  // the error of the probe
		version    uint64 // the resource version that the probe found
		fault      *fault // the informers' worst fault
		relisted   bool   // the informers hold a current list
		wantRelist bool   // whether this step must start a relist
		want       report
	}
	for name, steps := range map[string][]step{
		"healthy": {
			{at: 0, version: 5, relisted: true},
			{at: 2, version: 6, relisted: true}},
		"a restart causes a relist, but no report": {
			{at: 0, version: 5, relisted: true},
			{at: 1, fault: serverDownSince(1), relisted: true},
			{at: 2, version: 6, wantRelist: true},
			{at: 3, version: 7, relisted: true}},
		"an outage": {
			{at: 0, version: 5, relisted: true},
			{at: 2, probeErr: errDown, relisted: true},
			{at: 5, probeErr: errDown, relisted: true, want: report{Since: at(2), Error: "down"}},
			{at: 6, version: 9, wantRelist: true, want: report{Since: at(2), Error: errRelisting.Error()}},
			{at: 7, version: 9, relisted: true}},
		"probes succeed, but the informers cannot connect": {
			{at: 0, version: 5, fault: serverDownSince(0), relisted: true},
			{at: 4, version: 5, fault: serverDownSince(0), relisted: true, want: report{Since: at(0), Error: "refused"}}},
		"a second outage during the relist": {
			{at: 0, probeErr: errDown},
			{at: 4, probeErr: errDown, want: report{Since: at(0), Error: "down"}},
			{at: 5, version: 1, wantRelist: true, want: report{Since: at(0), Error: errRelisting.Error()}},
			{at: 6, probeErr: errDown, want: report{Since: at(0), Error: "down"}},
			{at: 7, version: 1, wantRelist: true, want: report{Since: at(0), Error: errRelisting.Error()}},
			{at: 8, version: 1, relisted: true}},
		// A single failed probe does not confirm an outage, so no relist follows.
		"one check that took too long": {
			{at: 0, version: 5, relisted: true},
			{at: 2, probeErr: errDown, relisted: true},
			{at: 4, version: 6, relisted: true},
		},
		// A lower resource version means that the store was restored, which counts as an outage.
		"a store that went back": {
			{at: 0, version: 9, relisted: true},
			{at: 2, version: 3, wantRelist: true},
			{at: 6, version: 4, want: report{Since: at(2), Error: errRelisting.Error()}},
			{at: 7, version: 4, relisted: true},
			{at: 8, version: 5, relisted: true}},
		// A fault that is no outage is reported at once, and needs no relist.
		"a kind that is absent": {
			{at: 0, version: 5, fault: absent, relisted: true, want: report{Since: at(0), Error: "absent"}},
			{at: 2, version: 5, relisted: true}},
		"absent after an outage": {
			{at: 0, probeErr: errDown, fault: absent},
			{at: 4, probeErr: errDown, fault: absent, want: report{Since: at(0), Error: "down"}},
			{at: 5, version: 3, fault: absent, wantRelist: true, want: report{Since: at(0), Error: errRelisting.Error()}},
			{at: 6, version: 3, fault: absent, relisted: true, want: report{Since: at(0), Error: "absent"}}},
	} {
		t.Run(name, func(t *testing.T) {
			var o outage
			for i, s := range steps {
				o.checked(at(s.at), s.version, s.probeErr)
				relist := o.shouldRelist(s.fault)
				since, err := o.state(at(s.at), s.fault, s.relisted && !relist)
				var got report
				if err != nil {
					got = report{Since: since, Error: err.Error()}
				}
				if relist != s.wantRelist {
					t.Fatalf("step %d: relist is %v, want %v", i, relist, s.wantRelist)
				}
				if diff := cmp.Diff(s.want, got); diff != "" {
					t.Fatalf("step %d (-want +got):\n%s", i, diff)
				}
			}
		})
	}
}
