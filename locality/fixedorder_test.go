package locality

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// activeInUS makes us-west the active region, with eu-central as its standby.
func activeInUS() catalog.Policy {
	return catalog.Policy{RegionOrder: []string{"us-west", "eu-central"}, FixedOrder: new(true)}
}

// A standby fails its check until it is promoted, so it is held too. Each letter is an endpoint: h healthy, u unhealthy.
func TestFixedOrderStaysWithTheStandbyIfBothAreHeld(t *testing.T) {
	checkDestinations(t, []destinationCase{
		{
			name: "the old primary has returned",
			in:   twoRegions().policy(activeInUS()).hold("eu-central/a").hold("us-west"),
			want: []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
		},
		{
			name: "the standby was never promoted",
			in:   world("eu-central/a u", "us-west/a h").policy(activeInUS()).hold("eu-central/a").hold("us-west/a"),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			name: "the region that stays keeps all its zones",
			in:   world("eu-central/a h /b h", "us-west/a h").policy(activeInUS()).hold("eu-central/a").hold("eu-central/b").hold("us-west"),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "eu-central-1", Zone: "b", Percent: 50},
			},
		},
	})
}

// us-west has been replaced, and the new primary in eu-central fails its check.
func TestReplacedPrimaryIsNoLastResort(t *testing.T) {
	oneWay := activeInUS()
	oneWay.Failback = &catalog.Failback{Manual: true}
	oneWay.PanicThresholdPercent = new(uint32(0))
	withPanic := oneWay
	withPanic.PanicThresholdPercent = nil
	for name, tt := range map[string]struct {
		policy   catalog.Policy
		pin      string
		replaced bool
		isEmpty  bool
	}{
		"it was replaced":                {policy: oneWay, replaced: true, isEmpty: true},
		"the standby was never promoted": {policy: oneWay},
		"any server is better than none": {policy: withPanic, replaced: true},
		"the name asks for its region":   {policy: oneWay, replaced: true, pin: "us-west"},
	} {
		in := world("eu-central/a u", "us-west/a h").policy(tt.policy).hold("us-west")
		in.Service.Holds[0].Replaced = tt.replaced
		in.Pin = tt.pin
		if res := Resolve(in); res.Empty() != tt.isEmpty {
			t.Errorf("%s: got %s, want an empty answer: %t", name, formatPriorities(res), tt.isEmpty)
		}
	}
}

// During a ramp both regions would be active, so a fixed order has one only if its policy asks for it.
func TestFixedOrderReturnsAtOnce(t *testing.T) {
	gradual := activeInUS()
	gradual.Ramp = new(catalog.Duration(time.Minute))
	for _, tt := range []struct {
		policy catalog.Policy
		ramps  bool
	}{{activeInUS(), false}, {gradual, true}} {
		before := world("eu-central/a h", "us-west/a u").policy(tt.policy)
		after := world("eu-central/a h", "us-west/a h").policy(tt.policy)
		after.Ramp, _ = new(SparseRamps).Step(epoch, before, after)
		if standby := scopeShare(Resolve(after), scopeOf("eu-central")); standby > 0 != tt.ramps {
			t.Errorf("with the ramp %v, the standby keeps %.0f parts per million", tt.policy.Ramp, standby)
		}
	}
}
