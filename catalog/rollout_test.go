package catalog

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// rolloutRecords returns a rollout of shop/checkout to shop/canary, with the ballot of west.
func rolloutRecords(b canary.Ballot) []Record {
	name := traffic.Name(checkout)
	spec := canary.Spec{Strategy: canary.Strategy{Service: "checkout", To: "canary", Regions: []string{"west"}}}.WithDefaults()
	b.Rollout = "r"
	b.Region = "west"
	b.Service = name
	b.Sequence = 1
	return []Record{
		jsonRecord(canary.KindRollout, "r@west", canary.Rollout{
			ID:       "r",
			Service:  name,
			From:     name,
			Sequence: 1,
			Spec:     spec,
			Members:  []string{"west"},
			Region:   "west",
		}),
		jsonRecord(canary.KindBallot, "r@west", b),
	}
}

func activeRecord() Record {
	return jsonRecord(canary.KindActive, "shop/checkout@west", canary.Active{
		Service:  traffic.Name(checkout),
		Backend:  traffic.Name(canaryName),
		Rollout:  "r",
		Sequence: 1,
	})
}

// shop/checkout is rolled out to shop/canary. West's ballot records its progress. A step to 5 % affects only west's clients, new
// request counts rebuild nothing, and a rollback removes the splits.
func TestRolloutSplitsByClientRegionAndRebuildsOnlyItsService(t *testing.T) {
	c := New("west", "west")
	_ = resetWest(c, firstSeq, append(rolloutRecords(canary.Ballot{}),
		namedSet("w1", checkout, asExported),
		namedSet("w1", canaryName, asExported))...)
	canaryPercent := func(region string) uint32 {
		const port, federationWide, newVersion = 80, "", 1
		return c.Service(checkout).Traffic.SplitFor(port, federationWide, region).Backends[newVersion].Weight
	}
	if c.Service(checkout).Versions[traffic.Target{Service: traffic.Name(canaryName)}] == nil || canaryPercent("west") != 0 {
		t.Fatal("the new version must be present at weight zero before the first step")
	}
	w := c.Watch()
	defer w.Close()
	w.Take()

	// update publishes west's ballot, and returns the services that the catalog rebuilt.
	update := func(b canary.Ballot) []ServiceName {
		seq := c.Version("west").Seq + 1
		onlyBallot := rolloutRecords(b)[1:]
		_ = c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: seq}, Upserts: onlyBallot}, t0)
		return w.Take().Services
	}
	b := canary.Ballot{Granted: t0, Steps: []canary.Step{{Number: 1, Percent: 5}}}
	if changed := update(b); !slices.Equal(changed, []ServiceName{checkout}) || canaryPercent("west") != 5 || canaryPercent("east") != 0 {
		t.Errorf("expected 5 %% for west alone, found %d and %d, and changes of %v", canaryPercent("west"), canaryPercent("east"), changed)
	}
	b.Steps[0].Evidence.Canary.Requests = 10
	if changed := update(b); len(changed) != 0 {
		t.Errorf("a change of the request counts alone rebuilt %v", changed)
	}
	b.Abort = &canary.Abort{State: canary.RolledBack}
	update(b)
	if c.Service(checkout).Traffic != nil {
		t.Error("the splits outlived the rollout")
	}
}

// Cluster w1 exports shop/checkout, and w2 its new version shop/canary. After a finished rollout, the new version is the active
// backend, so clients of shop/checkout get w2.
func TestActiveBackendAnswersForItsService(t *testing.T) {
	other := ServiceName{"shop", "other"}
	old, next := namedSet("w1", checkout, asExported), namedSet("w2", canaryName, asExported)
	for name, tt := range map[string]struct {
		records []Record
		want    []string
	}{
		// West is the only voter, so its final ballot finishes the rollout. activeRecord is the stored result of that rollout. The
		// export rule lets only w1 serve shop/checkout. The record named "@east" is invalid, because west publishes it.
		"as soon as the votes are complete": {append(rolloutRecords(canary.Ballot{Final: &canary.Final{}}), old, next), []string{"w2"}},
		"without the rollout's record":      {[]Record{activeRecord(), old, next}, []string{"w2"}},
		"after the old version is retired":  {[]Record{activeRecord(), next}, []string{"w2"}},
		"unless it is not exported":         {[]Record{activeRecord(), old}, []string{"w1"}},
		"unless an export rule forbids it": {
			[]Record{activeRecord(), old, next, ruleObject("r", 1, "west", []string{"shop/checkout"}, []string{"w1"})},
			[]string{"w1"},
		},
		"unless another region wrote it": {
			[]Record{jsonRecord(canary.KindActive, "shop/checkout@east", json.RawMessage(activeRecord().Object.Spec)), old, next},
			[]string{"w1"},
		},
	} {
		c := New("west", "west")
		// A route sends the requests of shop/other to shop/checkout, and must reach the same cluster.
		_ = resetWest(c, firstSeq, append(tt.records, namedSet("w1", other, asExported), routeRecord("", other, checkout))...)
		if got := exporters(c); !slices.Equal(got, tt.want) || c.Service(checkout).Name != checkout {
			t.Errorf("%s: expected the endpoints of %v, found %v", name, tt.want, got)
		}
		if got := c.Service(other).Versions[traffic.Target{Service: traffic.Name(checkout)}].Backends[0].Set.Cluster; got != tt.want[0] {
			t.Errorf("%s: a route to the service leads to %s", name, got)
		}
	}

	// A health change of the active backend must show under the name shop/checkout too.
	c := New("west", "west")
	_ = resetWest(c, firstSeq, Record{Cluster: &Cluster{Name: "w2"}}, activeRecord(), next)
	c.ApplyHealth(HealthDelta{
		Cluster: "w2",
		Changes: []HealthChange{{
			Service:  canaryName,
			Endpoint: "a",
			Health:   Unhealthy,
			Version:  HealthVersion{Epoch: 1, Tenure: 256, Seq: 1},
		}},
	}, t0)
	if got := healthOf(c); !slices.Equal(got, []Health{Unhealthy}) {
		t.Errorf("the backend's health did not reach the service: %v", got)
	}
}

// A route and a rollout both want to direct the traffic of one service, and only one may. Until the region has voted for the
// rollout, the route applies and has the status Accepted. After the vote the rollout applies, and the route has the status
// Conflicted.
func TestRouteAndARolloutNeverGovernOneService(t *testing.T) {
	// The rollout and the route both lead from shop/checkout to shop/canary. Granted is when west voted for the rollout.
	for want, b := range map[traffic.Reason]canary.Ballot{traffic.Accepted: {}, traffic.Conflicted: {Granted: t0}} {
		c := New("west", "west")
		_ = resetWest(c, firstSeq, append(rolloutRecords(b),
			namedSet("w1", checkout, asExported),
			namedSet("w1", canaryName, asExported),
			routeRecord("", checkout, canaryName))...)
		config := c.Service(checkout).Traffic
		byRollout := slices.ContainsFunc(config.Splits, func(s traffic.Split) bool { return s.Origin.Kind == "Rollout" })
		byRoute := len(config.Rules) > 0
		if got := c.TrafficStatuses()[0].Acceptance.Reason; got != want || byRollout == byRoute {
			t.Errorf("expected the route to be %s, found %s and %+v", want, got, config)
		}
	}
}

// Whatever the objects of a rollout contain, the catalog must not panic, and the two weights of a split must add up to 100.
func FuzzRolloutObjects(f *testing.F) {
	seed := rolloutRecords(canary.Ballot{Granted: t0, Steps: []canary.Step{{Number: 1, Percent: 5}}})
	f.Add([]byte(seed[0].Object.Spec), []byte(seed[1].Object.Spec), []byte(activeRecord().Object.Spec))
	f.Add([]byte(seed[0].Object.Spec), []byte(seed[1].Object.Spec), []byte("{}"))
	f.Fuzz(func(t *testing.T, rollout, ballot, active []byte) {
		records := append(rolloutRecords(canary.Ballot{}), activeRecord(), namedSet("w1", checkout, asExported), namedSet("w1", canaryName, asExported))
		records[0].Object.Spec, records[1].Object.Spec, records[2].Object.Spec = rollout, ballot, active
		c := New("west", "west")
		_ = resetWest(c, firstSeq, records...)
		if s := c.Service(checkout).Traffic.SplitFor(80, "", "west"); s != nil && (s.Backends[0].Weight > 100 || s.Backends[0].Weight+s.Backends[1].Weight != 100) {
			t.Errorf("got the split %+v, want weights that add up to 100", s)
		}
		for _, h := range c.Rollouts() {
			h.Summaries()
		}
	})
}
