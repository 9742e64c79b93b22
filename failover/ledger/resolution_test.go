package ledger

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/locality"
)

// These cases are at the limit of what a source can tell apart.

// spread follows web for a hold, with a second server in east, while the drill moves the answers there.
func (d drill) spread(hold int) *Result {
	services, _, scope := d.world()
	for i, b := range services[0].Backends {
		if b.Region == "east" {
			b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: "2", Address: netip.MustParseAddr("10.2.0.3"), Health: catalog.Healthy})
		}
		for j := range b.Set.Endpoints {
			b.Set.Endpoints[j].Weight = 1
			services[0].Backends[i].Health = append(services[0].Backends[i].Health, catalog.Healthy)
		}
	}
	times := TimesOf(&catalog.Drill{Shape: catalog.Shape{Hold: catalog.Duration(time.Duration(hold) * time.Second)}}, begun)
	w := NewWatch(scope, times, services[:1], func(string) []catalog.ServiceName { return nil })
	for now := range hold {
		look := d.look(now)
		look.Conditions.Drills = []catalog.DrillInForce{{ID: "d", Scope: scope, Share: locality.Unit}}
		w.Note(look, services)
	}
	w.NoteTest(web, true)
	return w.Result()
}

func TestWhenACallerIsThinned(t *testing.T) {
	const plain = "10.3.0.100"
	east := func(bytes float64) source {
		return calling{address: plain, region: "east", from: 2, until: always, every: 1, bytes: bytes}.source
	}
	second := func(sees ...source) source {
		return func(list *arrivalspb.ArrivalList, now int) {
			own := &arrivalspb.ArrivalList{}
			for _, add := range append([]source{machines("east")}, sees...) {
				add(own, now)
			}
			own.Endpoints[0].Id = "2"
			list.Endpoints = append(list.Endpoints, own.Endpoints...)
		}
	}
	for name, c := range map[string]struct {
		standby []source
		hold    int
		fate    Fate
		limits  []Code
	}{
		"one server rejects it":           {[]source{east(500), second()}, 60, Thinned, nil},
		"it keeps to one server":          {[]source{east(1000), second()}, 60, Arrived, nil},
		"it calls less by chance":         {[]source{east(300), second(east(300))}, 60, Arrived, nil},
		"it gets no responses":            {[]source{east(70), second(east(70))}, 60, Thinned, nil},
		"a short hold cannot tell":        {[]source{east(500), second()}, 12, Arrived, []Code{ShortHold}},
		"unless all servers have seen it": {[]source{east(500), second(east(500))}, 12, Arrived, nil},
	} {
		r := with(append([]source{machines("west", "east"), inWest(plain, 1)}, c.standby...)...).spread(c.hold)
		if !slices.Equal(fatesOf(r), []Fate{c.fate}) || !slices.Equal(codesOf(r), c.limits) {
			t.Errorf("%s: expected %v and %v, found %v and %q", name, c.fate, c.limits, fatesOf(r), r.Missing("west"))
		}
	}
}

func TestTestRequestsDoNotStandInForLostLoad(t *testing.T) {
	for name, c := range map[string]struct {
		path    string
		arrives float64
		passes  bool
	}{
		"half of the load, and the requests of both regions": {"/", 8 + 8, false},
		"all of the load, and the requests":                  {"/", 16 + 8, true},
		"a query counts no TCP connection":                   {"", 16, true},
	} {
		d := drill{sources: []source{load("west", 30, 16, 0), load("east", 30, 0, c.arrives)}, hasQuery: true}
		services, _, scope := d.world()
		times := TimesOf(&catalog.Drill{Shape: catalog.Shape{Hold: catalog.Duration(hold * time.Second)}}, begun)
		w := NewWatch(scope, times, services[:1], nil)
		for now := range hold {
			look := d.look(now)
			policy := look.Conditions.Policies.Get(web.String())
			policy.TestRequest = &catalog.TestRequest{Port: 80, Path: c.path}
			look.Conditions.Policies.Set(web.String(), policy)
			w.Note(look, services)
		}
		w.NoteTest(web, true)
		if missing := w.Result().Missing("west"); (len(missing) == 0) != c.passes {
			t.Errorf("%s: found %q", name, missing)
		}
	}
}

func TestOnlyABusyClientThatMovedSpeaksForPlainCallers(t *testing.T) {
	const plain = "10.3.0.100"
	rarely := func(list *arrivalspb.ArrivalList, _ int) {
		for _, c := range list.Clients {
			c.Requests = 0.2
			c.Outcomes = 0.2
		}
	}
	leaves := client("west", longAgo, 0, true)
	arrives := client("east", 0, always, true)
	for name, c := range map[string]struct {
		clients []source
		limits  []Code
	}{
		"it is busy":                {[]source{leaves, arrives}, nil},
		"it makes a few calls":      {[]source{leaves, arrives, rarely}, []Code{NoTestRequest}},
		"it always calls elsewhere": {[]source{client("east", longAgo, always, true)}, []Code{NoTestRequest}},
	} {
		d := with(append([]source{machines("west", "east"), inWest(plain, 3), inEast(plain, 4)}, c.clients...)...)
		d.isUntested = true
		if r := d.watch(hold).Result(); !slices.Equal(codesOf(r), c.limits) {
			t.Errorf("%s: expected %v, found %q", name, c.limits, r.Missing("west"))
		}
	}
}
