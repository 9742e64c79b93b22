package policycheck

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/locality"
)

var (
	codePolicyUnreadable    = problem.Policies.Declare("policy-unreadable", problem.Error, "Policy needs a newer release")
	codePolicyRegion        = problem.Policies.Declare("policy-region", problem.Warning, "Policy names an unknown region")
	codePolicyExcludesAll   = problem.Policies.Declare("policy-excludes-all", problem.Error, "Policy excludes every endpoint of a service")
	codePolicyNotInheriting = problem.Policies.Declare("policy-not-inheriting", problem.Warning, "Policy ignores the default policy",
		problem.See("../failover/policies.md#the-default-policy"))
	codePolicyUnused  = problem.Policies.Declare("policy-unused", problem.Info, "Policy names an unknown service")
	codePolicyRefused = problem.Policies.Declare("policy-refused", problem.Warning, "Resolution policy has no effect",
		problem.See("failover.md#policies-in-kubernetes"))
	codePolicyOverridden = problem.Policies.Declare("policy-overridden", problem.Warning|problem.Info, "Resolution policy is overridden",
		problem.See("failover.md#policies-in-kubernetes"))
)

// checkPolicies reports policies that are unreadable, refused or overridden, or that name unknown regions or
// services.
func (s *Snapshot) checkPolicies(facts *feature.Facts) []feature.Problem {
	var known []string
	for _, r := range facts.Regions {
		known = append(known, r.Name)
	}
	exported := make(map[catalog.ServiceName]bool, len(facts.Services))
	for _, s := range facts.Services {
		exported[s.Name] = true
	}
	// The services of a region are unknown while its data is missing. That data always lists replicas.
	knowsAllServices := feature.MayWrite(facts.About) && !slices.ContainsFunc(facts.Members, func(region string) bool {
		return !slices.ContainsFunc(facts.Replicas, func(r *catalog.Replica) bool { return r.Region == region })
	})
	out := append(checkFailoverRegions(facts), checkInheritance(facts.Conditions)...)
	for _, o := range facts.Living(catalog.KindPolicy) {
		var p catalog.Policy
		if err := json.Unmarshal(o.Spec, &p); err != nil {
			out = append(out, feature.Problem{Code: codePolicyUnreadable, Subject: "policy " + o.Name,
				Expected: "a policy that this release can read",
				Found:    err.Error(),
				Action:   "upgrade this replica, or apply the policy again",
				Affects:  feature.OfServiceNamed(o.Name)})
			continue
		}
		if strays := UnknownRegions(p, known); len(strays) > 0 {
			out = append(out, strayRegions("policy "+o.Name, feature.OfServiceNamed(o.Name), strays))
		}
		namespace, name, _ := strings.Cut(o.Name, "/")
		if knowsAllServices && o.Name != catalog.DefaultPolicy && !exported[catalog.ServiceName{Namespace: namespace, Name: name}] {
			out = append(out, feature.Problem{Code: codePolicyUnused, Subject: "policy " + o.Name,
				Expected: "a service with this name",
				Found:    "no cluster exports such a service",
				Action:   "delete the policy if the service will not be exported again"})
		}
	}
	written := map[catalog.PolicyOrigin]*catalog.Policy{}
	for i := range s.Policies {
		written[s.Policies[i].PolicyOrigin] = &s.Policies[i].Policy
	}
	for i := range s.Policies {
		p := &s.Policies[i]
		subject := fmt.Sprintf("ResolutionPolicy %s/%s of cluster %s", p.Namespace, p.Name, p.Cluster)
		switch strays := UnknownRegions(p.Policy, known); {
		case p.Standing == catalog.StandsRefused:
			out = append(out, feature.Problem{Code: codePolicyRefused, Subject: subject,
				Expected: "the cluster is allowed to export " + p.About().String(),
				Found:    "refused by " + apierror.RulesNamed(p.Rules) + "; the policy has no effect",
				Action: "delete the ResolutionPolicy, or allow the cluster in one of the export rules for the service: " +
					"federator get exportrule " + p.Rules[0] + " -o yaml",
				Affects: feature.OfService(p.About())})
		case p.Standing == catalog.StandsBehindOlder && !p.Policy.MeansTheSame(*written[p.Winner]): // equal copies are usual
			out = append(out, feature.Problem{Code: codePolicyOverridden, Subject: subject,
				Expected: "the same policy for " + p.About().String() + " in every cluster that has one",
				Found: fmt.Sprintf("it has no effect, because ResolutionPolicy %s/%s of cluster %s takes precedence, and has other settings",
					p.Winner.Namespace, p.Winner.Name, p.Winner.Cluster),
				Action:  "delete one of the two with kubectl, or make them equal; a cluster keeps its policies when federator is uninstalled",
				Affects: feature.OfService(p.About())})
		case p.Standing == catalog.StandsBehindOperator:
			out = append(out, feature.Problem{Severity: feature.Info, Code: codePolicyOverridden, Subject: subject,
				Expected: "one policy for " + p.About().String(),
				Found:    "it has no effect, because an operator's policy takes precedence",
				Action:   "compare them, and delete the one that is not wanted: federator get resolutionpolicy " + p.About().String() + " -o yaml",
				Affects:  feature.OfService(p.About())})
		case p.Standing == catalog.StandsInForce && len(strays) > 0:
			out = append(out, strayRegions(subject, feature.OfService(p.About()), strays))
		}
	}
	return out
}

func strayRegions(subject string, affects feature.Scope, strays []string) feature.Problem {
	return feature.Problem{Code: codePolicyRegion, Subject: subject, Affects: affects,
		Expected: "regions of the federation",
		Found:    "unknown: " + strings.Join(strays, ", "),
		Action:   "correct the region names in the policy, unless these regions will join soon"}
}

// checkInheritance reports the policies of earlier releases that would have another effect if they inherited.
func checkInheritance(c *catalog.Conditions) (out []feature.Problem) {
	for name, p := range c.Policies.All() {
		if name == catalog.DefaultPolicy || p.Inherit != nil || p.MeansTheSame(p.Inheriting(c.Policies.Get(catalog.DefaultPolicy))) {
			continue
		}
		out = append(out, feature.Problem{Code: codePolicyNotInheriting, Subject: "policy " + name,
			Expected: "its unset fields come from the default policy",
			Found:    "an earlier release stored it, so it ignores them; it inherits from its next change on",
			Action:   "compare it with federator get policy default -o yaml, and apply it with inherit: true, or with inherit: false to keep it as it is",
			Affects:  feature.OfServiceNamed(name)})
	}
	slices.SortFunc(out, func(a, b feature.Problem) int { return strings.Compare(a.Subject, b.Subject) })
	return out
}

// ExcludedRegions returns the regions in which a service runs, if the policy lets none of them serve. Otherwise it returns nil.
func ExcludedRegions(s *catalog.Service, policy catalog.Policy) (regions []string) {
	for _, b := range locality.AllBackends(s) {
		switch {
		case b.Set == nil || len(b.Set.Endpoints) == 0:
		case policy.Allows(b.Region):
			return nil
		default:
			regions = append(regions, b.Region)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(regions)))
}

// checkFailoverRegions reports the services that run only where their policy lets nothing serve.
func checkFailoverRegions(facts *feature.Facts) (out []feature.Problem) {
	limitsRegions := func(p catalog.Policy) bool { return len(p.FailoverRegions) > 0 }
	for _, s := range facts.Conditions.WithPolicy(facts.Services, limitsRegions) {
		policy, name := facts.Conditions.Policy(s.Name)
		regions := ExcludedRegions(s, policy)
		if regions == nil {
			continue
		}
		out = append(out, feature.Problem{Code: codePolicyExcludesAll, Affects: feature.OfService(s.Name),
			Expected: "endpoints in a region that may serve",
			Found: fmt.Sprintf("clients get no endpoint: it runs in %s, and policy %s lets only %s serve",
				strings.Join(regions, ", "), facts.Conditions.RegionLimitOf(name), strings.Join(policy.FailoverRegions, ", ")),
			Action: "correct failoverRegions in that policy, or run the service in one of those regions"})
	}
	return out
}

// UnknownRegions returns the regions in a policy that are not among the known ones.
func UnknownRegions(p catalog.Policy, known []string) []string {
	named := map[string]bool{}
	note := func(places ...string) {
		for _, at := range places {
			region, _, _ := strings.Cut(at, "/")
			named[region] = true
		}
	}
	note(p.RegionOrder...)
	note(p.FailoverRegions...)
	note(slices.Collect(maps.Keys(p.Weights))...)
	note(slices.Concat(p.RegionGroups...)...)
	if p.OutsideTraffic != nil {
		note(p.OutsideTraffic.Regions...)
	}
	if p.Capacity != nil {
		note(slices.Collect(maps.Keys(p.Capacity.UnreportedDemand))...)
	}
	for from, order := range p.RegionOrderFrom {
		note(from)
		note(order...)
	}
	for _, region := range known {
		delete(named, region)
	}
	return slices.Sorted(maps.Keys(named))
}
