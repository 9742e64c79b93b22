package endpointhistory

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/test/support/must"
)

var (
	began = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	web   = catalog.ServiceName{Namespace: "shop", Name: "web"}
)

// serviceOf has endpoints at 10.0.0.1 and so on. It is nil without any.
func serviceOf(created time.Time, health ...catalog.Health) *catalog.Service {
	if len(health) == 0 {
		return nil
	}
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "west-1", Service: web}, CreatedAt: created}
	for i := range health {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})})
	}
	return &catalog.Service{Name: web, Backends: []catalog.Backend{{Region: "west", Set: set, Health: health}}}
}

func crash(h *History, i int, now time.Time) {
	h.NoteCrash(catalog.SetKey{Cluster: "west-1", Service: web}, fmt.Sprint(i), netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), now)
}

func found(h *History, now time.Time) (text string) {
	for _, p := range h.Examine(&feature.Facts{Now: now}) {
		text += p.Found
	}
	return text
}

func TestFlappingIsReportedThroughoutAndClears(t *testing.T) {
	const up, sick = catalog.Healthy, catalog.Unhealthy
	for name, c := range map[string]struct {
		up, down []catalog.Health
		cycle    time.Duration
		// from is the first outage after whose end the endpoint is reported.
		from int
		want string
	}{
		"a check flaps":         {[]catalog.Health{up, up}, []catalog.Health{up, sick}, 15 * time.Second, 2, "10.0.0.2 in cluster west-1 has become unhealthy"},
		"one of two crashes":    {[]catalog.Health{up, up}, []catalog.Health{up}, 15 * time.Second, 2, "10.0.0.2 in cluster west-1 has crashed"},
		"the only one crashes":  {[]catalog.Health{up}, nil, 15 * time.Second, 2, "10.0.0.1 in cluster west-1 has crashed"},
		"it crashes less often": {[]catalog.Health{up}, nil, 2 * time.Minute, 3, "10.0.0.1 in cluster west-1 has crashed"},
	} {
		t.Run(name, func(t *testing.T) {
			h, now := New(began), began
			h.Observe(web, serviceOf(began, c.up...), now)
			for outage := 1; outage <= 10; outage++ {
				for i, health := range [][]catalog.Health{c.down, c.up} {
					if len(health) < len(c.up) {
						crash(h, len(health), now)
					}
					h.Observe(web, serviceOf(began, health...), now)
					wanted := outage+i > c.from
					for end := now.Add(c.cycle / 2); now.Before(end); now = now.Add(500 * time.Millisecond) {
						if text := found(h, now); strings.Contains(text, c.want) != wanted {
							t.Fatalf("after %v, expected a finding: %v, found %q", now.Sub(began), wanted, text)
						}
					}
				}
			}
			if text := found(h, now.Add(max(time.Minute, 2*c.cycle))); text != "" {
				t.Errorf("expected the end of the finding, found %q", text)
			}
			if found(h, now.Add(2*window)); len(h.outages) > 0 {
				t.Errorf("expected the endpoint to be forgotten, found %v", h.outages)
			}
		})
	}
}

func TestOneDepartureDoesNotTurnFailedChecksIntoCrashes(t *testing.T) {
	h := New(began)
	for range 4 {
		h.Observe(web, serviceOf(began, catalog.Unhealthy), began)
		h.Observe(web, serviceOf(began, catalog.Healthy), began)
	}
	crash(h, 0, began)
	const want = "the endpoint 10.0.0.1 in cluster west-1 has become unhealthy or crashed 4 times"
	if text := found(h, began); text != want {
		t.Errorf("expected %q, found %q", want, text)
	}
}

func TestAnUnreachableRegionDoesNotMakeItsEndpointsFlap(t *testing.T) {
	h, now := New(began), began
	for range 5 {
		probed := serviceOf(began, catalog.Unhealthy)
		probed.Backends[0].Stale = true
		for _, s := range []*catalog.Service{serviceOf(began, catalog.Healthy), probed} {
			now = now.Add(5 * time.Second)
			h.Observe(web, s, now)
		}
	}
	if text := found(h, now); text != "" {
		t.Errorf("expected no finding, found %q", text)
	}
}

// A silent region is probed before it counts as stale.
func TestFailedProbesOfASilentRegionDoNotMakeItsEndpointsFlap(t *testing.T) {
	set := serviceOf(began, catalog.Healthy).Backends[0].Set
	set.Endpoints[0].Health = catalog.Healthy
	c := catalog.New("east", "east")
	must.OK(t, c.Reset(catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Set: set}}}, began))
	h, now := New(began), began
	for range 5 {
		for _, probed := range []catalog.Health{catalog.Unhealthy, catalog.Healthy} {
			c.SetProbed(set.SetKey, map[string]catalog.Health{set.Endpoints[0].ID: probed})
			if b := c.Service(web).Backends[0]; b.Stale || b.Health[0] != probed {
				t.Fatalf("expected a current endpoint that is %v, found %+v", probed, b)
			}
			now = now.Add(5 * time.Second)
			h.Observe(web, c.Service(web), now)
		}
	}
	if text := found(h, now); text != "" {
		t.Errorf("expected no finding, found %q", text)
	}
}

func TestPodsThatNeverReturnDoNotFillTheHistory(t *testing.T) {
	h, now := New(began), began
	for i := range 3 * maxRemembered {
		s := serviceOf(began, catalog.Healthy, []catalog.Health{catalog.Healthy, catalog.Unhealthy}[i/1000%2])
		s.Backends[0].Set.Endpoints[0].ID = fmt.Sprint("pod-", i)
		now = now.Add(time.Millisecond)
		h.NoteCrash(s.Backends[0].Set.SetKey, fmt.Sprint("pod-", i-1), netip.Addr{}, now)
		h.Observe(web, s, now)
		if len(h.outages) > maxRemembered {
			t.Fatalf("it remembers %d endpoints", len(h.outages))
		}
	}
	if text := found(h, now); !strings.Contains(text, "10.0.0.2") {
		t.Errorf("expected the endpoint that flaps among them, found %q", text)
	}
}

func TestStartingHasOnlyNewServicesThatHaveNeverServed(t *testing.T) {
	created := began.Add(time.Minute)
	sick, well := serviceOf(created, catalog.Unhealthy), serviceOf(created, catalog.Healthy)
	for name, c := range map[string]struct {
		states []*catalog.Service
		age    time.Duration
		want   bool
	}{
		"new":                    {[]*catalog.Service{serviceOf(created, catalog.Unknown), sick}, time.Minute, true},
		"too slow":               {[]*catalog.Service{sick}, StartWithin, false},
		"it has served":          {[]*catalog.Service{sick, well, sick}, time.Minute, false},
		"it was created again":   {[]*catalog.Service{well, nil, sick}, time.Minute, false},
		"older than the replica": {[]*catalog.Service{serviceOf(began.Add(-time.Minute), catalog.Unhealthy)}, 0, false},
	} {
		h := New(began)
		for _, s := range c.states {
			h.Observe(web, s, created)
		}
		if got := slices.Contains(h.Starting(created.Add(c.age)), web); got != c.want {
			t.Errorf("%s: expected %v, found %v", name, c.want, got)
		}
	}
}

func TestCleanStopsAreNoFlapping(t *testing.T) {
	stoppingPod := serviceOf(began, catalog.Unknown)
	stoppingPod.Backends[0].Set.Source = "kube"
	stoppingPod.Backends[0] = stoppingPod.Backends[0].Probed([]catalog.Health{catalog.Unhealthy}) // as the catalog has such a pod
	for name, states := range map[string][]*catalog.Service{
		"it is withdrawn": {nil},
		"it drains":       {serviceOf(began, catalog.Draining), nil},
		"a pod stops":     {stoppingPod, nil},
	} {
		h, now := New(began), began
		for range 5 {
			for _, s := range append(states, serviceOf(began, catalog.Healthy)) {
				now = now.Add(2 * time.Second)
				h.Observe(web, s, now)
			}
		}
		if text := found(h, now); text != "" {
			t.Errorf("%s: found %q", name, text)
		}
	}
}

func TestWithdrawalSaysWhenAndByWhat(t *testing.T) {
	h, s := New(began), serviceOf(began, catalog.Healthy)
	s.Backends[0].Set.Source = "file"
	h.Observe(web, s, began)
	h.Observe(web, nil, began)
	const want = "was withdrawn at 2026-03-01T12:00:00Z, when the services file of cluster west-1 stopped listing it"
	if got, at := h.Withdrawal(web); got != want || !at.Equal(began) {
		t.Errorf("expected %q, found %q", want, got)
	}
	h.Observe(web, s, began)
	if got, _ := h.Withdrawal(web); got != "" {
		t.Errorf("after its return, found %q", got)
	}
}
