package rotation

import (
	"strings"
	"testing"
	"time"
)

// rotate gives an order and takes the steps that follow at once. It returns what the operator is told.
func (o *outside) rotate(order Order) string {
	o.t.Helper()
	o.Plan = o.Plan.Successor()
	said, err := o.Plan.Rotate(order)
	if err != nil {
		o.t.Fatal(err)
	}
	o.pass(0)
	return strings.Join(append(said, order.Risks()...), " ")
}

func TestAForcedJWTRotationKeepsTheOldKeyForItsTokens(t *testing.T) {
	o := newOutside(t)
	said := o.rotate(Order{Level: JWT, Region: "west", WithoutWorkloads: true})
	if strings.Contains(said, "certificate") || !strings.Contains(said, "tokens") {
		t.Errorf("expected a warning about tokens, found %q", said)
	}
	o.pass(time.Hour - time.Second)
	o.has("old active")
	o.pass(time.Second)
	o.has("active")
}

func TestAForcedJWTRotationCreatesAKeyWhileAnOldOneIsListed(t *testing.T) {
	for name, order := range map[string]Order{
		"without workloads": {WithoutWorkloads: true},
		"without a region":  {Without: []string{"east"}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutside(t)
			o.rotate(Order{Level: JWT, Region: "west"})
			o.pass(25 * time.Minute)
			o.has("old active")
			order.Level, order.Region = JWT, "west"
			o.rotate(order)
			o.pass(25 * time.Minute)
			o.has("old old active")
		})
	}
}

func TestAJWTRotationThatCreatesNoKeyIsAnError(t *testing.T) {
	o := newOutside(t)
	order := Order{Level: JWT, Region: "west", WithoutWorkloads: true}
	for range maxListed - 1 {
		o.rotate(order)
	}
	if said, err := o.Plan.Rotate(order); err == nil || !strings.Contains(err.Error(), "within an hour") {
		t.Errorf("expected an error that says when to try again, found %q, %v", said, err)
	}
}

func TestSetPolicyReportsPodLifetime(t *testing.T) {
	for lifetime, want := range map[time.Duration]string{10 * time.Minute: "still get 1h", 2 * time.Hour: "", 12 * time.Hour: "still get at most 8h"} {
		said, err := newOutside(t).Plan.SetPolicy(Policy{Set: Lifetimes{Workload: lifetime}})
		if text := strings.Join(said, " "); err != nil || !strings.Contains(text, want) || want == "" && strings.Contains(text, "kubelet") {
			t.Errorf("--workload %s: expected %q, found %q, %v", lifetime, want, text, err)
		}
	}
}

func TestSkippedRegionAppliesToWholeTaint(t *testing.T) {
	o := newOutside(t)
	o.Plan.Taint(Order{Level: Intermediate, Region: "west"}, o.Now)
	if _, err := o.Plan.Rotate(Order{Level: Intermediate, Region: "west", Without: []string{"east"}}); err != nil {
		t.Fatal(err)
	}
	o.Plan.Taint(Order{Level: Intermediate, Region: "west"}, o.Now) // as the removal of a compromised voter does
	for name, without := range map[string][]string{"CA": o.Plan.Region("west").Without, "root": o.Plan.Root.Without, "gossip key": o.Plan.GossipWithout} {
		if strings.Join(without, ",") != "east" {
			t.Errorf("expected the %s to go on without east, found %q", name, without)
		}
	}
}
