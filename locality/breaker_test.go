package locality

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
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

// A breaker moves traffic away from a zone or region in which calls fail. An open breaker moves all of it. A probing one moves 10 %,
// to find out whether calls succeed elsewhere. A half-open one sends 10 % back, to find out whether the locality has recovered.
//
// The client is in us-west/a. canaryIn gives 10 % of the traffic to v2. Each h is a healthy endpoint.
func TestBreakerMovesTheShareOfALocalityToTheNext(t *testing.T) {
	const open, probing, halfOpen = catalog.BreakerOpen, catalog.BreakerProbing, catalog.BreakerHalfOpen
	threeRegions := func() Input { return world("asia-east/a h", "eu-central/a h", "us-west/a h /b h") }
	checkDestinations(t, []destinationCase{
		{
			name: "a region",
			in:   threeRegions().breaker("us-west", open),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "a zone",
			in:   threeRegions().breaker("us-west/a", open),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 100}},
		},
		{
			// The breakers of these cases belong to us-west.
			name: "not for the clients of other regions",
			in:   threeRegions().breaker("eu-central", open).from("eu-central"),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "probing",
			in:   threeRegions().breaker("us-west", probing),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 10},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
			},
		},
		{
			name: "half-open for a reporting client",
			in:   threeRegions().breaker("us-west", halfOpen).reporting(),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 90},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
		{
			// Only a client that sends load reports can show a recovery, so other clients get no trial share.
			name: "half-open for other clients",
			in:   threeRegions().breaker("us-west", halfOpen),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			// 10 % return to us-west, another 10 % of all traffic avoid both regions, and eu-central gets the rest.
			name: "two breakers",
			in:   threeRegions().breaker("us-west", halfOpen).breaker("eu-central", probing).reporting(),
			want: []destination{
				{Version: "checkout", Cluster: "asia-east-1", Zone: "a", Percent: 10},
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 80},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 10},
			},
		},
		{
			name: "both versions",
			in:   canaryIn("eu-central/a h", "us-west/a h").breaker("us-west", open),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 90},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 10},
			},
		},
		{
			// v2 loses a tenth of its 10 %. The stable version then has 91 %, of which a tenth moves: 9.1 % and 81.9 %, rounded.
			name: "a canary only in that region gives the moved part to the stable version",
			in:   canaryIn("us-west/a h").breaker("us-west", probing),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 9},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 82},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 9},
			},
		},
		{
			name: "the breaker applies first, so a drill of the remaining region is ignored",
			in:   twoRegions().breaker("us-west", open).drill("d", "eu-central", 100),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
	})
}

// The breaker of the client's region us-west is open, but eu-central cannot take over alone. The traffic stays in us-west, and
// the breaker is listed as ignored. Each letter is an endpoint: h healthy, u unhealthy.
func TestBreakerThatWouldLeaveTooLittleIsIgnored(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   Input
		rule string
	}{
		{name: "no healthy endpoint elsewhere", in: world("eu-central/a u", "us-west/a h")},
		{
			name: "a safety rule",
			in:   twoRegions().policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}),
			rule: "would leave 1 region serving, the policy asks for 2",
		},
	} {
		res := Resolve(tt.in.breaker("us-west", catalog.BreakerOpen))
		wantIgnored := []exclusionSummary{{At: "us-west", Cause: Failing, Rule: tt.rule}}
		if diff := cmp.Diff(wantIgnored, exclusionsOf(res.Ignored)); diff != "" {
			t.Errorf("%s: ignored (-want +got):\n%s", tt.name, diff)
		}
		want := []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}}
		if diff := cmp.Diff(want, destinations(res)); diff != "" {
			t.Errorf("%s: destinations (-want +got):\n%s", tt.name, diff)
		}
	}
}

// A breaker has moved the traffic out of the client's region us-west. When it closes, the traffic returns gradually: at first only
// 10 % of the region's endpoints count. A region takes 1.4 times that fraction of the traffic (overprovisioning), which is 14 %. The
// cases are consecutive steps, a minute apart.
func TestTrafficReturnsOverTheRampWhenABreakerCloses(t *testing.T) {
	var ramps Ramps
	for i, tt := range []destinationCase{
		{
			name: "half-open",
			in:   twoRegions().breaker("us-west", catalog.BreakerHalfOpen),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "closed",
			in:   twoRegions(),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 86},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 14},
			},
		},
		{
			name: "after the ramp",
			in:   twoRegions(),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
	} {
		tt.in.Ramp, _ = ramps.Step(epoch.Add(time.Duration(i)*time.Minute), tt.in)
		if diff := cmp.Diff(tt.want, destinations(Resolve(tt.in))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

// The client is in us-west. The breaker opened at epoch, which is 2026-03-01T12:00:00Z.
func TestRemarksGiveTheNumbersBehindABreaker(t *testing.T) {
	in := twoRegions().breaker("us-west", catalog.BreakerOpen)
	b := &in.Service.Breakers["us-west"].Breakers[0]
	b.Observed = catalog.ErrorRate{Requests: 200, PerMillion: 980_000}
	b.Elsewhere = catalog.ErrorRate{Requests: 400, PerMillion: 2500}
	b.RetryAt = epoch.Add(time.Minute)
	want := []string{"the breaker for us-west is open since 2026-03-01T12:00:00Z: 98 % of 200 requests failed there, " +
		"and 0.25 % of 400 requests elsewhere; clients in us-west try it again at 2026-03-01T12:01:00Z"}
	if got := Remarks(Resolve(in)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
