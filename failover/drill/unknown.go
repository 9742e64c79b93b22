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
	// PlanUnknown means that no harm is known, but that something limits the result; see [Plan.Doubt].
	PlanUnknown = "unknown"
	PlanSafe    = "safe"
)

func (p *Plan) verdict() string {
	switch {
	case len(p.Unsafe()) > 0:
		return PlanUnsafe
	case p.has(FewEndpoints):
		return PlanRisky
	case p.Doubt() != "":
		return PlanUnknown
	}
	return PlanSafe
}

// Doubt says why a plan that nothing blocks is not safe, or returns "".
func (p *Plan) Doubt() string {
	switch {
	case p.has(FewEndpoints):
		return "the remaining endpoints may be too few"
	case p.has(NowhereElse) || p.has(NeedsPromotion) || p.has(keptName) || p.has(outsideStays) || p.has(shortHold):
		return "some traffic would stay"
	case p.has(dependency):
		return "some calls would fail in a real loss"
	case len(p.Untested) > 0 && p.Kind != catalog.DrillFault: // its start may still name what judges it
		return "the drill could not pass"
	case len(p.Unknown) > 0:
		return "an overload cannot be ruled out"
	case p.has(StandbyUntested):
		return "a standby was not tested"
	}
	return ""
}

func (p *Plan) has(code string) bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Code == code })
}

// doubts returns why the load on the services that move cannot be predicted.
func (ev *evaluator) doubts() []string {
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
	var load whatif.Doubts
	for _, s := range ev.world.Services {
		if moves[s.Name.String()] {
			load.Add(s.Name, whatif.LoadDoubts(s, ev.before, ev.world.Callers)...)
		}
	}
	return load.Sentences()
}
