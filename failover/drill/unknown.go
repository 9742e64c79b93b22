package drill

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
)

// The verdicts of a plan, the worst first.
const (
	// PlanUnsafe means that a finding blocks the drill.
	PlanUnsafe = "unsafe"
	// PlanRisky means that a service without a capacity would move to far fewer endpoints.
	PlanRisky = "risky"
	// PlanUnknown means that an overload cannot be ruled out, or that a standby's test request was not sent.
	PlanUnknown = "unknown"
	PlanSafe    = "safe"
)

func (p *Plan) verdict() string {
	switch {
	case len(p.Unsafe()) > 0:
		return PlanUnsafe
	case p.has(FewEndpoints):
		return PlanRisky
	case len(p.Unknown) > 0 || p.has(StandbyUntested):
		return PlanUnknown
	}
	return PlanSafe
}

// Doubt says why a plan that nothing blocks is not safe.
func (p *Plan) Doubt() string {
	switch {
	case p.has(FewEndpoints):
		return "the remaining endpoints may be too few"
	case len(p.Unknown) == 0 && p.has(StandbyUntested):
		return "a standby was not tested"
	}
	return "an overload cannot be ruled out"
}

func (p *Plan) has(code string) bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Code == code })
}

// doubts returns why the load on the services that move cannot be predicted, and which of them no call would test.
func (ev *evaluator) doubts() (unknown, untested []string) {
	moves := map[string]bool{}
	for _, v := range ev.effects {
		isMoved := func(c Client) bool {
			return slices.ContainsFunc(c.Load, func(l Load) bool { return l.Before != l.After })
		}
		// An idle standby gets no traffic either way, but an evacuation of it takes its capacity away.
		if slices.ContainsFunc(v.group.Clients, isMoved) || ev.drill.Kind == catalog.DrillEvacuate && !v.group.SetAside {
			for _, name := range v.group.Services {
				moves[name] = true
			}
		}
	}
	var load, calls whatif.Doubts
	for _, s := range ev.world.Services {
		if !moves[s.Name.String()] {
			continue
		}
		load.Add(s.Name, whatif.LoadDoubts(s, ev.before)...)
		if policy, _ := ev.before.Policy(s.Name); policy.TestRequest == nil && len(ev.world.Traffic[s.Name]) == 0 {
			calls.Add(s.Name, "the drill would see no calls, because no client reports any; set testRequest in the ResolutionPolicy")
		}
	}
	return load.Sentences(), calls.Sentences()
}
