package rotation

import (
	"strings"
	"testing"
	"time"
)

// rotate gives an order and takes the steps that follow at once. It returns what the operator is told.
func (f *fixture) rotate(order Order) string {
	f.t.Helper()
	f.Plan = f.Plan.Successor()
	output, err := f.Plan.Rotate(order)
	if err != nil {
		f.t.Fatal(err)
	}
	f.advance(0)
	return strings.Join(append(output, order.Risks()...), " ")
}

// An order with WithoutWorkloads does not wait for workloads to learn the new JWT key. That key signs at once (Active), so the
// operator is warned that its tokens may be rejected. The previous key (Old) stays published for exactly an hour, the longest life
// of a token.
func TestForcedJWTRotationKeepsTheOldKeyForItsTokens(t *testing.T) {
	f := newFixture(t)
	output := f.rotate(Order{Level: JWT, Region: "west", WithoutWorkloads: true})
	if strings.Contains(output, "certificate") || !strings.Contains(output, "tokens") {
		t.Errorf("expected a warning about tokens, found %q", output)
	}
	f.advance(time.Hour - time.Second)
	f.expectJWTPhases(Old, Active)
	f.advance(time.Second)
	f.expectJWTPhases(Active)
}

// An order that skips workloads or regions is forced. It must create a new JWT key even while the previous rotation's old key is
// still published.
//
// In a manual rotation, the new key starts to sign (Active) within 25 minutes, and the key that it replaces (Old) stays for an hour.
// After two rotations in 50 minutes, there are therefore two old keys and an active one.
func TestForcedJWTRotationCreatesAKeyWhileAnOldOneIsListed(t *testing.T) {
	for name, order := range map[string]Order{
		"without workloads": {WithoutWorkloads: true},
		"without a region":  {Without: []string{"east"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.rotate(Order{Level: JWT, Region: "west"})
			f.advance(25 * time.Minute)
			f.expectJWTPhases(Old, Active)
			order.Level, order.Region = JWT, "west"
			f.rotate(order)
			f.advance(25 * time.Minute)
			f.expectJWTPhases(Old, Old, Active)
		})
	}
}

// A region lists at most maxListed JWT keys, and an old key stays for an hour. A rotation beyond that must fail, and say why.
func TestJWTRotationThatCreatesNoKeyIsAnError(t *testing.T) {
	f := newFixture(t)
	order := Order{Level: JWT, Region: "west", WithoutWorkloads: true}
	for range maxListed - 1 { // with the first key, this fills the list
		f.rotate(order)
	}
	if output, err := f.Plan.Rotate(order); err == nil || !strings.Contains(err.Error(), "within an hour") {
		t.Errorf("expected an error that says when to try again, found %q, %v", output, err)
	}
}

// Pod certificates come from the kubelet, and last from 1 to 8 hours. If --workload lies outside that range, the operator gets a notice
// that names the kubelet.
func TestSetPolicyReportsPodLifetime(t *testing.T) {
	for lifetime, want := range map[time.Duration]string{
		10 * time.Minute: "still get 1h",
		2 * time.Hour:    "", // within the range: no notice
		12 * time.Hour:   "still get at most 8h",
	} {
		output, err := newFixture(t).Plan.SetPolicy(Policy{Set: Lifetimes{Workload: lifetime}})
		text := strings.Join(output, " ")
		unwantedNotice := want == "" && strings.Contains(text, "kubelet")
		if err != nil || !strings.Contains(text, want) || unwantedNotice {
			t.Errorf("--workload %s: expected %q, found %q, %v", lifetime, want, text, err)
		}
	}
}

// A taint replaces the CA, the root and the gossip key. Skipping east for one must skip it for all, even after a second taint.
func TestSkippedRegionAppliesToWholeTaint(t *testing.T) {
	f := newFixture(t)
	f.Plan.Taint(Order{Level: Intermediate, Region: "west"}, f.Now)
	if _, err := f.Plan.Rotate(Order{Level: Intermediate, Region: "west", Without: []string{"east"}}); err != nil {
		t.Fatal(err)
	}
	f.Plan.Taint(Order{Level: Intermediate, Region: "west"}, f.Now) // as the removal of a compromised voter does
	for name, without := range map[string][]string{
		"CA":         f.Plan.Region("west").Without,
		"root":       f.Plan.Root.Without,
		"gossip key": f.Plan.GossipWithout,
	} {
		if strings.Join(without, ",") != "east" {
			t.Errorf("expected the %s to go on without east, found %q", name, without)
		}
	}
}
