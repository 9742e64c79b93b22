package simulation

import (
	"testing"

	"github.com/federator/federator/internal/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// Federations of 3 and of 10 regions are simulated, and the costs per replica compared. A cost that is linear in a replica's
// peers (2, then 9) grows 4.5 times, and a quadratic one 20 times. Each bound leaves room for the random choices of gossip, and
// is below the next higher order of growth.
func TestReplicaCostsScaleWithFederationSize(t *testing.T) {
	small, large := simulate(t, 3), simulate(t, 10)
	for _, c := range []struct {
		what string
		of   func(measurements) float64
		// A bound below 4.5 rules out linear growth, and one above it only quadratic growth.
		maxGrowth float64
	}{
		{"heartbeats at rest", func(m measurements) float64 { return m.rest[heartbeats].messages }, 3.8},
		{"messages for a health change", func(m measurements) float64 { return m.health.messages }, 5},
		{"bytes for a service edit", func(m measurements) float64 { return m.edit.bytes }, 1.5},
		{"rebuilds for a policy write", func(m measurements) float64 { return m.policy.rebuilds }, 2.5},
		{"bytes for a join", func(m measurements) float64 { return m.join.bytes }, 4},
		{"rebuilds for a join", func(m measurements) float64 { return m.join.rebuilds }, 2.5},
		{"copies of objects", func(m measurements) float64 { return m.objectCopies }, 8},
		{"goroutines", func(m measurements) float64 { return m.goroutines }, 2},
	} {
		before, after := small.perReplica(c.of(small)), large.perReplica(c.of(large))
		if before <= 0 || after > before*c.maxGrowth {
			t.Errorf("%s: %.1f with 3 regions and %.1f with 10, want at most %.1f times as many", c.what, before, after, c.maxGrowth)
		}
	}
	// The time to converge must not depend on the size. afterNetwork is a few one-way delays of the simulated network.
	for _, m := range []measurements{small, large} {
		if m.health.converged > afterNetwork || m.edit.converged > afterNetwork || m.policy.converged > afterNetwork {
			t.Errorf("%d regions: a health change, an edit and a policy took %s, %s and %s, want one network delay",
				m.regions, m.health.converged, m.edit.converged, m.policy.converged)
		}
		if seconds := m.death.converged.Seconds(); seconds < 1.5 || seconds > 2.6 {
			t.Errorf("%d regions: a failed region was out after %s, want about two seconds", m.regions, m.death.converged)
		}
	}
}
