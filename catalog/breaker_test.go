package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

func errorFailoverRecord() Record {
	return jsonRecord("trafficpolicy", "shop/p", traffic.Policy{
		TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "checkout"}},
		Settings:   traffic.Settings{ErrorFailover: &traffic.ErrorFailover{}},
	})
}

// breakerRecord is a decision for the clients of a region. The region west has written it.
func breakerRecord(clientRegion string, decidedAt time.Time, duration time.Duration) Record {
	return jsonRecord(string(KindBreaker), BreakerKey(clientRegion, checkout).Name, BreakerDecision{
		DecidedAt: decidedAt, Duration: Duration(duration), Breakers: []Breaker{{Locality: Locality{Region: "west"}, State: BreakerOpen}},
	})
}

// When calls to a locality fail, the clients' region publishes a breaker decision, which moves their traffic away for a limited
// time.
//
// The replica learns of a decision at t0. The decision expires at decidedAt+duration or at t0+duration, whichever is earlier,
// and lasts at most MaxBreakerDuration.
func TestBreakerDecisionExpiry(t *testing.T) {
	for name, tt := range map[string]struct {
		decidedAt       time.Time
		duration, lasts time.Duration
	}{
		"the wall clock":              {t0.Add(-20 * time.Second), time.Minute, 40 * time.Second},
		"the writer's clock is ahead": {t0.Add(time.Hour), time.Minute, time.Minute},
		"the duration is too long":    {t0, 24 * time.Hour, MaxBreakerDuration},
	} {
		c := New("west", "west")
		// The policy enables breakers only for checkout. The canary is there to show that the expiry changes no other service.
		_ = resetWest(c, firstSeq,
			namedSet("w1", checkout, asExported),
			namedSet("w1", canaryName, asExported),
			errorFailoverRecord(),
			breakerRecord("west", tt.decidedAt, tt.duration))
		c.Advance(t0.Add(tt.lasts - time.Second))
		c.SetSigners(nil) // reads all objects again, which must not extend the decision
		if c.Service(checkout).Breakers["west"] == nil {
			t.Errorf("%s: the decision expired early", name)
		}
		w := c.Watch()
		w.Take()
		c.Advance(t0.Add(tt.lasts))
		if changed := w.Take().Services; c.Service(checkout).Breakers != nil || !slices.Equal(changed, []ServiceName{checkout}) {
			t.Errorf("%s: got decisions %v and changes of %v, want the expiry to change only %s",
				name, c.Service(checkout).Breakers, changed, checkout)
		}
		w.Close()
	}
}

// When calls to a locality fail, the clients' region publishes a breaker decision, which moves their traffic away for a limited
// time.
//
// A decision takes effect only if a policy enables errorFailover, and the clients' region wrote it. Here west writes both decisions.
func TestBreakerDecisionRequiresPolicyAndOwnRegion(t *testing.T) {
	// The arguments of breakerRecord are the clients' region, the time of the decision, and its duration.
	for name, records := range map[string][]Record{
		"no policy enables it":    {breakerRecord("west", t0, time.Minute)},
		"another region wrote it": {errorFailoverRecord(), breakerRecord("east", t0, time.Minute)},
	} {
		c := New("west", "west")
		_ = resetWest(c, firstSeq, append(records, namedSet("w1", checkout, asExported))...)
		if got := c.Service(checkout).Breakers; got != nil {
			t.Errorf("%s: got decisions %v, want none", name, got)
		}
	}
}

// Offering keeps only the clusters that can serve a port. It must also filter the services that a route leads to (Versions).
func TestOfferingReducesTheVersions(t *testing.T) {
	c := New("west", "west")
	// namedSet has port 80, and its optional last argument is an identity. The route, of no cluster (""), sends checkout to the canary.
	otherPort := namedSet("w3", canaryName, asExported, "shop/canary")
	otherPort.Set.Ports = []Port{{Name: "other", Protocol: TCP, Number: 81}}
	_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported, "shop/checkout"), routeRecord("", checkout, canaryName),
		namedSet("w1", canaryName, asExported, "shop/canary"), namedSet("w2", canaryName, asExported), otherPort)
	s := c.Service(checkout)
	// Three clusters export the route's backend. w3 lacks port 80, which leaves two. mTLS also drops w2, which has no identity.
	requireMTLS := &MTLS{}
	for policy, want := range map[*MTLS]int{nil: 2, requireMTLS: 1} {
		if got := s.Offering(s.TCPPort(80), policy, "acme").Versions[traffic.Target{Service: traffic.Name(canaryName)}].Backends; len(got) != want {
			t.Errorf("with the mTLS policy %v, got %d clusters, want %d", policy, len(got), want)
		}
	}
}

func FuzzReadBreakerDecision(f *testing.F) {
	seed := breakerRecord("west", t0, time.Minute).Object
	f.Add(seed.Name, []byte(seed.Spec))
	f.Fuzz(func(t *testing.T, name string, spec []byte) {
		region, _, d := ReadBreakerDecision(&Object{ObjectKey: ObjectKey{KindBreaker, name}, Version: seed.Version, Spec: spec})
		if d != nil && (region != "west" || len(d.Breakers) > MaxBreakers || time.Duration(d.Duration) > MaxBreakerDuration) {
			t.Errorf("accepted %+v for region %q", d, region)
		}
	})
}
