package locality

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

// breaker adds a breaker that us-west has decided on, with a trial share of 10 %.
func (in Input) breaker(at string, state catalog.BreakerState) Input {
	if in.Service.Breakers == nil {
		in.Service.Breakers = map[string]*catalog.BreakerDecision{"us-west": {}}
	}
	b := catalog.Breaker{State: state, TrialPercent: 10, Since: epoch}
	b.Locality, _ = catalog.ParseLocality(at)
	decision := in.Service.Breakers["us-west"]
	decision.Breakers = append(decision.Breakers, b)
	return in
}

func (in Input) reporting() Input {
	in.Reporting = true
	return in
}

func TestBreakerMovesTheShareOfALocalityToTheNext(t *testing.T) {
	const open, probing, halfOpen = catalog.BreakerOpen, catalog.BreakerProbing, catalog.BreakerHalfOpen
	three := func() Input { return world("asia-east/a h", "eu-central/a h", "us-west/a h /b h") }
	checkDestinations(t, []destinationCase{
		{"a region", three().breaker("us-west", open), "checkout eu-central-1/a 100"},
		{"a zone", three().breaker("us-west/a", open), "checkout us-west-1/b 100"},
		{"not for the clients of other regions", three().breaker("eu-central", open).from("eu-central"), "checkout eu-central-1/a 100"},
		{"probing", three().breaker("us-west", probing), "checkout eu-central-1/a 10, checkout us-west-1/a 90"},
		{"half-open for a reporting client", three().breaker("us-west", halfOpen).reporting(), "checkout eu-central-1/a 90, checkout us-west-1/a 10"},
		{"half-open for other clients", three().breaker("us-west", halfOpen), "checkout eu-central-1/a 100"},
		{"two breakers", three().breaker("us-west", halfOpen).breaker("eu-central", probing).reporting(),
			"checkout asia-east-1/a 10, checkout eu-central-1/a 80, checkout us-west-1/a 10"},
		{"both versions", canaryIn("eu-central/a h", "us-west/a h").breaker("us-west", open), "checkout eu-central-1/a 90, v2 eu-central-1/a 10"},
		{"a canary that is only there", canaryIn("us-west/a h").breaker("us-west", probing), "checkout eu-central-1/a 9, checkout us-west-1/a 82, v2 us-west-1/a 9"},
		{"before a drill", twoRegions().breaker("us-west", open).drill("d", "eu-central", 100), "checkout eu-central-1/a 100"},
	})
}

func TestBreakerThatWouldLeaveTooLittleIsIgnored(t *testing.T) {
	for want, in := range map[string]Input{
		"us-west failing": world("eu-central/a u", "us-west/a h"),
		"us-west failing: would leave 1 region serving, the policy asks for 2": twoRegions().policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}),
	} {
		res := Resolve(in.breaker("us-west", catalog.BreakerOpen))
		if got := list(res.Ignored); got != want || destinations(res) != "checkout us-west-1/a 100" {
			t.Errorf("got %s and ignored %q, want ignored %q", destinations(res), got, want)
		}
	}
}

func TestTrafficReturnsOverTheRampWhenABreakerCloses(t *testing.T) {
	var ramps Ramps
	for i, tt := range []destinationCase{
		{"half-open", twoRegions().breaker("us-west", catalog.BreakerHalfOpen), "checkout eu-central-1/a 100"},
		{"closed", twoRegions(), "checkout eu-central-1/a 86, checkout us-west-1/a 14"},
		{"after the ramp", twoRegions(), "checkout us-west-1/a 100"},
	} {
		tt.in.Ramp, _ = ramps.Step(epoch.Add(time.Duration(i)*time.Minute), tt.in)
		if got := destinations(Resolve(tt.in)); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestRemarksGiveTheNumbersBehindABreaker(t *testing.T) {
	in := twoRegions().breaker("us-west", catalog.BreakerOpen)
	b := &in.Service.Breakers["us-west"].Breakers[0]
	b.Observed, b.Elsewhere, b.RetryAt = catalog.ErrorRate{Requests: 200, PerMillion: 980_000}, catalog.ErrorRate{Requests: 400, PerMillion: 2500}, epoch.Add(time.Minute)
	want := []string{"the breaker for us-west is open since 2026-03-01T12:00:00Z: 98 % of 200 requests failed there, and 0.25 % of 400 requests elsewhere; clients in us-west try it again at 2026-03-01T12:01:00Z"}
	if got := Remarks(Resolve(in)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
