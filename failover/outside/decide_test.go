package outside

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/testcatalog"
)

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

// fixture is a federation of asia, eu and us, as a replica in us sees it. shop/web has opted in, and has ten endpoints in each region.
type fixture struct {
	service    *catalog.Service
	conditions *catalog.Conditions
}

func newFixture() *fixture {
	f := &fixture{service: &catalog.Service{Name: web}, conditions: &catalog.Conditions{
		Region:   "us",
		Reach:    map[string]catalog.Reach{},
		Policies: persistent.Of(map[string]catalog.Policy{web.String(): {OutsideTraffic: &catalog.OutsideTraffic{}}}),
	}}
	for _, region := range []string{"asia", "eu", "us"} {
		f.conditions.Reach[region] = catalog.Reachable
		b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: web}}}
		for i := range 10 {
			b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(region, i), Zone: "a", Weight: 1, Health: catalog.Healthy})
			b.Health = append(b.Health, catalog.Healthy)
		}
		f.service.Backends = append(f.service.Backends, b)
	}
	return f
}

func (f *fixture) Conditions() *catalog.Conditions { return f.conditions }

func (f *fixture) Service(name catalog.ServiceName) *catalog.Service {
	if name != web {
		return nil
	}
	return f.service
}

// fail makes some endpoints of each of the regions unhealthy.
func (f *fixture) fail(endpoints int, regions ...string) {
	for _, b := range f.service.Backends {
		for i := 0; i < endpoints && slices.Contains(regions, b.Region); i++ {
			b.Health[i] = catalog.Unhealthy
		}
	}
}

func (f *fixture) evacuate(regions ...string) {
	f.service.Evacuations = append(f.service.Evacuations, testcatalog.Evacuations(regions...)...)
}

func (f *fixture) drill(scope catalog.Scope, percent uint32) {
	f.conditions.Drills = []catalog.DrillInForce{{ID: "d", Scope: scope, Share: percent * (locality.Unit / 100)}}
}

func (f *fixture) editPolicy(edit func(*catalog.Policy)) {
	policy := f.conditions.Policies.Get(web.String())
	edit(&policy)
	f.conditions.Policies.Set(web.String(), policy)
}

func (f *fixture) leaving() []string {
	return slices.DeleteFunc(f.conditions.Regions(), func(region string) bool { return !Decide(f.service, f.conditions, region).Leave })
}

func TestDecide(t *testing.T) {
	us := catalog.Scope{Region: "us"}
	withoutAsia := func(p *catalog.Policy) { p.OutsideTraffic.Regions = []string{"eu", "us"} }
	for _, c := range []struct {
		name    string
		setup   func(*fixture)
		leaving string
	}{
		{"all is well", func(*fixture) {}, ""},
		{"all endpoints fail", func(f *fixture) { f.fail(10, "us") }, "us"},
		{"40 % are healthy", func(f *fixture) { f.fail(6, "us") }, ""},
		{"30 % are healthy", func(f *fixture) { f.fail(7, "us") }, "us"},
		{"the service fails everywhere", func(f *fixture) { f.fail(10, "asia", "eu", "us") }, ""},
		{"panic mode", func(f *fixture) { f.fail(9, "asia", "eu", "us") }, ""},
		{"an evacuation", func(f *fixture) { f.evacuate("us") }, "us"},
		{"all regions are evacuated", func(f *fixture) { f.evacuate("us", "asia", "eu") }, "asia us"},
		{"half of a ramp", func(f *fixture) { f.drill(us, 50) }, ""},
		{"more than half of a ramp", func(f *fixture) { f.drill(us, 55) }, "us"},
		{"a safety rule keeps the region", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) { p.Safety = &catalog.Safety{MinRegions: 3} })
			f.evacuate("us")
		}, ""},
		{"a held failback", func(f *fixture) {
			f.service.Holds = []catalog.Hold{{Failure: catalog.Failure{Locality: catalog.Locality{Region: "us"}}, SeenBy: "us"}}
		}, "us"},
		{"an isolated region", func(f *fixture) {
			f.conditions.Isolated = true
			f.fail(10, "us")
		}, ""},
		{"an evacuation while the other replicas are unreachable", func(f *fixture) {
			f.conditions.Reach["asia"], f.conditions.Reach["eu"] = catalog.ControlPlaneLost, catalog.ControlPlaneLost
			f.evacuate("us")
		}, ""},
		{"a failure while the other replicas are unreachable", func(f *fixture) {
			f.conditions.Reach["asia"], f.conditions.Reach["eu"] = catalog.ControlPlaneLost, catalog.ControlPlaneLost
			f.fail(10, "us")
		}, "us"},
		{"only a region that the provider lacks could take over", func(f *fixture) {
			f.editPolicy(withoutAsia)
			f.evacuate("us", "eu")
		}, ""},
		{"an evacuated region is better than a failed one", func(f *fixture) {
			f.editPolicy(withoutAsia)
			f.evacuate("eu")
			f.fail(10, "us")
		}, "us"},
		{"standbys", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) { p.FixedOrder, p.RegionOrder = new(true), []string{"eu", "us", "asia"} })
		}, "asia us"},
		{"weights", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) { p.Weights = map[string]uint32{"asia": 0, "eu": 90, "us": 10} })
		}, "asia"},
		{"weights and a drill", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) { p.Weights = map[string]uint32{"asia": 1, "eu": 1, "us": 1} })
			f.drill(us, 60)
		}, "us"},
		{"a region that is full", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) {
				p.Capacity = &catalog.Capacity{RequestsPerEndpoint: 10, UnreportedDemand: map[string]uint32{"us": 290}}
			})
		}, ""},
		{"a region that may not serve", func(f *fixture) {
			f.editPolicy(func(p *catalog.Policy) { p.FailoverRegions = []string{"eu", "us"} })
		}, "asia"},
	} {
		f := newFixture()
		c.setup(f)
		if got := strings.Join(f.leaving(), " "); got != c.leaving {
			t.Errorf("%s: expected %q to leave, found %q", c.name, c.leaving, got)
		}
	}
}

// Each region decides for itself. In a partition, it knows only its own evacuation.
func TestDecideNeverWithdrawsTheLastRegion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFixture()
		regions := f.conditions.Regions()
		ofProvider := rapid.Permutation(regions).Draw(t, "regions")[:rapid.IntRange(2, 3).Draw(t, "known to the provider")]
		f.editPolicy(func(p *catalog.Policy) {
			p.OutsideTraffic.Regions = ofProvider
			p.Weights = rapid.MapOf(rapid.SampledFrom(regions), rapid.Uint32Range(0, 3)).Draw(t, "weights")
			p.RegionOrder = rapid.Permutation(regions).Draw(t, "order")
			p.FixedOrder = new(rapid.Bool().Draw(t, "fixed"))
		})
		for _, region := range regions {
			f.fail(rapid.SampledFrom([]int{0, 0, 5, 8, 10}).Draw(t, "failed"), region)
			if rapid.Bool().Draw(t, "evacuated") {
				f.evacuate(region)
			}
		}
		partitioned := rapid.Bool().Draw(t, "partitioned")
		anyWorks, servingWorks, anyServes := false, false, false
		for _, region := range ofProvider {
			view := *f.conditions
			view.Region = region
			service := *f.service
			if partitioned {
				view.Reach = map[string]catalog.Reach{"asia": catalog.ControlPlaneLost, "eu": catalog.ControlPlaneLost, "us": catalog.ControlPlaneLost}
				view.Reach[region] = catalog.Reachable
				isOfAnother := func(e *catalog.ActiveEvacuation) bool { return e.Scope.Region != region }
				service.Evacuations = slices.DeleteFunc(slices.Clone(service.Evacuations), isOfAnother)
			}
			works, serves := hasAvailable(&service, &view, region), !Decide(&service, &view, region).Leave
			anyWorks = anyWorks || works
			anyServes = anyServes || serves
			servingWorks = servingWorks || works && serves
		}
		if !anyServes || anyWorks && !servingWorks {
			t.Errorf("of %v, no working region serves", ofProvider)
		}
	})
}

func TestForecastSaysWhyOutsideTrafficWouldStay(t *testing.T) {
	now := time.Now()
	polled := func(ago time.Duration) Polls {
		return Polls{Complete: true, Last: map[catalog.ServiceName]time.Time{web: now.Add(-ago)}}
	}
	us := catalog.Scope{Region: "us"}
	for _, c := range []struct {
		name  string
		scope catalog.Scope
		polls Polls
		want  string
	}{
		{"a recent poll", us, polled(time.Minute), ""},
		{"an old poll", us, polled(time.Hour), "no provider has polled us"},
		{"no poll", us, Polls{Complete: true}, "no provider has polled us"},
		{"a replica did not answer", us, Polls{}, "it is unknown"},
		{"a part of the region", catalog.Scope{Region: "us", Zone: "b"}, polled(0), "only whole regions"},
	} {
		f := newFixture()
		f.drill(c.scope, 100)
		obstacle := Forecast(f.service, f.conditions, c.scope, c.polls, now)
		if (obstacle == nil) != (c.want == "") || obstacle != nil && !strings.Contains(obstacle.Why, c.want) {
			t.Errorf("%s: expected %q, found %v", c.name, c.want, obstacle)
		}
	}
}
