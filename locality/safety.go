package locality

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// Standing counts the regions and endpoints of a service that can serve. A policy's safety rules set minimums for them.
type Standing struct {
	// Regions counts the regions with a healthy or degraded endpoint.
	Regions int `json:"regions"`
	// Serving counts the healthy and degraded endpoints there.
	Serving int `json:"serving"`
	// Total counts all endpoints of the service, wherever they are, except those that are starting or stopping.
	Total int `json:"total"`
}

// Breaks describes the first rule that is not met, such as "1 region serving, the policy asks for 2". It returns "" if all
// rules are met.
func (s Standing) Breaks(rule catalog.Safety) string {
	percent := int(min(rule.MinEndpointsPercent, 100))
	switch {
	case uint64(s.Regions) < uint64(rule.MinRegions):
		return fmt.Sprintf("%s serving, the policy asks for %d", brief.Count(s.Regions, "region"), rule.MinRegions)
	case 100*s.Serving < percent*s.Total:
		return fmt.Sprintf("%d of %s serving, the policy asks for %d %%", s.Serving, brief.Count(s.Total, "endpoint"), percent)
	}
	return ""
}

// Judgement is the state of one service under all its exclusions. Each is assumed to remove its whole scope.
type Judgement struct {
	Standing
	// Policy is the name of the policy in effect, or "". Rule holds its safety rules.
	Policy string         `json:"policy,omitempty"`
	Rule   catalog.Safety `json:"rule,omitzero"`
	// Broken is the result of [Standing.Breaks] for Rule, even if an exclusion was forced.
	Broken string `json:"broken,omitempty"`
	// Drill is the drill that applies to the service, or nil; see [Resolution.Drill].
	Drill *Drill `json:"drill,omitempty"`
	// Ignored lists the exclusions that were not applied; see [Resolution.Ignored].
	Ignored []Omission `json:"ignored,omitempty"`
}

// Safety evaluates the safety rules of one service, as [Resolve] does. The client matters only in
// that its region selects the network, the open breakers and the step of a rollout.
//
// The result for a service with a split is that of its stable version. It also reports the rules
// that another version would break. The stable version is the one that is not a canary; see [splitter.stable].
func Safety(in Input) Judgement {
	versions := servingVersions(in)
	if len(versions) == 0 {
		return evaluateSafety(in)
	}
	result := evaluateSafety(versions[0].in)
	stableIgnoresDrill := slices.ContainsFunc(result.Ignored, func(o Omission) bool { return o.Cause == Drilled }) && result.Drill == nil
	for _, v := range versions[1:] {
		other := evaluateSafety(v.in)
		for _, o := range other.Ignored {
			o.Version = v.name
			if breaksRule := o.Rule != ""; breaksRule && !slices.ContainsFunc(result.Ignored, o.sameExclusion) {
				result.Ignored = append(result.Ignored, o)
			}
		}
		if other.Drill == nil || stableIgnoresDrill {
			continue
		}
		// The drill applies to this version. Report the counts of the first drilled version that breaks a rule, or else those of the first
		// drilled version. A drill that touches only a canary is thus judged by the canary's endpoints.
		earlierBreaksRule := result.Drill != nil && result.Broken != ""
		if other.Broken != "" && !earlierBreaksRule {
			result.Standing = other.Standing
			result.Broken = other.Broken + forVersion(v.name)
		} else if result.Drill == nil {
			result.Standing = other.Standing
			result.Broken = "" // the drill does not touch the stable version
		}
		result.Drill = other.Drill
	}
	return result
}

// servingVersion is a set of endpoints to which the safety rules apply.
type servingVersion struct {
	name string // empty for the parent itself
	in   Input
}

// servingVersions returns the versions that have weight, the stable one first. The splits of single
// clusters count as one version. The result is empty if the service has no split.
func servingVersions(in Input) (versions []servingVersion) {
	if in.Service == nil || len(in.Service.Versions) == 0 {
		return nil
	}
	p := newPlan(in)
	for _, port := range in.Service.Ports {
		s := splitter{in: p.in, port: port.Number}
		switch splits := SplitsOf(in.Service, port.Number, p.client.Region); {
		case len(splits) == 0 || port.Protocol != catalog.TCP: // this port is not split
		case splits[0].Cluster != "": // the rules count the endpoints that decide each cluster's share
			const lastResort = false
			versions = append(versions, servingVersion{in: s.withShareEndpoints(s.backendsByCluster(splits), lastResort)})
		default:
			backends := s.backends(splits[0])
			stableFirst := append([]*backend{s.stable(splits[0], backends)}, backends...) // sameName skips its second occurrence
			for _, b := range stableFirst {
				sameName := func(v servingVersion) bool { return v.name == s.versionName(b) }
				if b != nil && b.weight > 0 && !slices.ContainsFunc(versions, sameName) {
					versions = append(versions, servingVersion{s.versionName(b), b.in})
				}
			}
		}
	}
	return versions
}

func forVersion(name string) string {
	if name == "" {
		return ""
	}
	return " (backend " + name + ")"
}

// sameExclusion reports whether two omissions are of the same locality for the same cause.
func (o Omission) sameExclusion(other Omission) bool {
	return o.scope() == other.scope() && o.Cause == other.Cause && o.Drill == other.Drill && o.Evacuation == other.Evacuation
}

// evaluateSafety evaluates the safety rules for the endpoints in in.Service.Backends.
func evaluateSafety(in Input) Judgement {
	p := newPlan(in)
	p.settle(setOptions{ignoresDetours: true})
	j := Judgement{Policy: p.policyName, Drill: p.drill, Ignored: p.ignored}
	if p.policy.Safety != nil {
		j.Rule = *p.policy.Safety
	}
	j.Standing = cmp.Or(p.flat, &p).countServing() // the rules also count the networks that the client cannot use
	j.Broken = j.Breaks(j.Rule)
	return j
}

// SetAside reports whether a drill is ignored for the service, and why.
func (j Judgement) SetAside(drill string) (why string, aside bool) {
	for _, o := range j.Ignored {
		if o.Cause == Drilled && o.Drill == drill {
			return o.Reason(), true
		}
	}
	return "", false
}

// Reason explains why an exclusion was ignored, as a phrase that follows "it".
func (o Omission) Reason() string {
	if o.Rule != "" {
		return o.Rule + forVersion(o.Version)
	}
	return "would leave nothing that may serve"
}

// countServing counts the remaining regions and endpoints that can serve. Zones with weight 0 are left out if the weights apply.
func (p *plan) countServing(without ...catalog.Scope) Standing {
	zeroWeightsApply := len(p.policy.Weights) > 0 && p.canApplyZeroWeights(without...)
	var s Standing
	for i := range p.regions {
		s.Total += int(p.regions[i].total - p.regions[i].uncounted)
		before := s.Serving
		for j := range p.zones {
			zone := &p.zones[j]
			if zone.region == i && !(zeroWeightsApply && zone.weight == 0) {
				s.Serving += int(p.remaining(zone, without...).available())
			}
		}
		if s.Serving > before {
			s.Regions++
		}
	}
	return s
}

// brokenRule returns the safety rule that an exclusion would break, as an [Omission.Rule], or "".
//
// The result must not depend on the kind of client. A client that cannot use gateways sees fewer regions, and would
// ignore an evacuation that other clients follow. Its plan copies the decision from p.flat, which counts all networks.
func (p *plan) brokenRule(o Omission) string {
	if p.policy.Safety == nil {
		return ""
	}
	if p.flat != nil {
		if i := slices.IndexFunc(p.flat.ignored, o.sameExclusion); i >= 0 {
			return p.flat.ignored[i].Rule
		}
		return ""
	}
	if rule := p.countServing(o.scope()).Breaks(*p.policy.Safety); rule != "" {
		return "would leave " + rule
	}
	return ""
}
