package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

var codeCallsDenied = problem.Traffic.Declare("calls-denied", problem.Warning, "Calls are denied",
	problem.See("signals.md#refusals"), problem.Has(problem.HurtsAsWarning))

var codeCallsRateLimited = problem.Traffic.Declare("calls-rate-limited", problem.Warning, "Calls are rate-limited",
	problem.See("signals.md#refusals"), problem.Has(problem.HurtsAsWarning))

// minRefusals is how many of a caller's recent calls must have been refused.
const minRefusals = 3

// refusals reports the callers that the mesh refuses steadily. A gateway's answers to its visitors are routine.
func refusals(to Destination, recent Recent) (out []feature.Problem) {
	steady := recent.where(func(o Outcome) bool { return o.Steady && o.Cause.IsRefusal() && !o.Cause.IsAtEdge() })
	isLimited := func(o Outcome) bool { return o.Cause == signals.RateLimited }
	denied := slices.DeleteFunc(slices.Clone(steady), isLimited)
	limited := slices.DeleteFunc(steady, func(o Outcome) bool { return !isLimited(o) })
	if p, found := refusal(to, codeCallsDenied, denied); found {
		out = append(out, p)
	}
	if p, found := refusal(to, codeCallsRateLimited, limited); found {
		out = append(out, p)
	}
	return out
}

// refusal returns a problem without its code. It names the caller and the rule with the most refusals.
func refusal(to Destination, code *problem.Kind, outcomes []Outcome) (feature.Problem, bool) {
	leading := mostFrequent(outcomes, func(o Outcome) Outcome {
		return Outcome{Cause: o.Cause, Rule: o.Rule, Caller: o.Caller, ClientRegion: o.ClientRegion, TCP: o.TCP}
	})
	if total(leading) < minRefusals {
		return feature.Problem{}, false
	}
	o := common(leading)
	what := "requests"
	if o.TCP {
		what = "connections"
	}
	from := cmp.Or(o.Caller, "callers in region "+o.ClientRegion)
	if o.Cause == signals.PlaintextRefused {
		from = "callers without an identity"
	}
	p := problemOf(to, code)
	if to.External && to.Name.Name == signals.Outside {
		p.Subject = "outside calls of namespace " + to.Name.Namespace
	}
	p.Expected = "no caller is refused steadily"
	p.Found = fmt.Sprintf("%d recent %s from %s were %s", o.Count, what, from, o.Cause.Meaning())
	if o.Rule != "" {
		p.Found += ": " + o.Rule
	}
	if others := total(outcomes) - o.Count; others > 0 {
		p.Found += fmt.Sprintf("; %d more were refused for other callers or rules", others)
	}
	p.Action = nextStep(to, o)
	return p, true
}

// withPossibleDenial adds to a problem of proxyless clients the rules that may have denied their calls. Their reports
// have neither methods nor statuses, so a denial looks like any other error.
func withPossibleDenial(p feature.Problem, servers Servers, outcomes []Outcome) feature.Problem {
	for _, o := range outcomes {
		if !o.Proxyless || o.Caller == "" {
			continue
		}
		if rules := servers.denyingRules(o.Caller); len(rules) > 0 {
			p.Found += "; these errors may be denials of " + o.Caller + ", which its client does not report apart: " + brief.List(rules, 2)
			p.Action = "first compare the methods that " + o.Caller + " calls with that policy: federator get accesspolicies -o yaml; " +
				"otherwise " + p.Action
			break
		}
	}
	return p
}

// Servers has what the catalog says about the servers of an exported service. It is zero for other destinations.
type Servers struct {
	Service     *catalog.Service
	Conditions  *catalog.Conditions
	TrustDomain string
}

func (s Servers) backends() []catalog.Backend {
	if s.Service == nil {
		return nil
	}
	return s.Service.Backends
}

func (s Servers) declareIdentities() bool {
	return slices.ContainsFunc(s.backends(), func(b catalog.Backend) bool { return len(b.Set.Identities) > 0 })
}

// denyingRules returns the rules that deny some requests of a caller, which is NAMESPACE/ACCOUNT.
func (s Servers) denyingRules(caller string) (rules []string) {
	id, _ := catalog.SPIFFEID(s.TrustDomain, caller)
	for _, b := range s.backends() {
		for _, p := range b.Set.Ports {
			found, _ := serverport.OfService(s.Service, p, s.Conditions, s.TrustDomain, b.Set.Cluster).DenyingRules(id)
			rules = append(rules, found...)
		}
	}
	slices.Sort(rules)
	return slices.Compact(rules)
}
