package corekinds

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/policycheck"
)

func applyPolicy(ctx context.Context, s *objectapi.Store, c *objectapi.Change, p catalog.Policy, r *kindspb.ChangeRequest) error {
	c.Warnings = policyWarnings(s, c.Name, p, len(r.GetObjects()) <= maxObjectsWithSuggestions)
	if c.Name != catalog.DefaultPolicy {
		p = p.ForStorage()
	}
	if names := newlyAffected(s.Catalog, c.Name, p, failsOpen); len(names) > 0 {
		found := "the policy forbids pods of " + brief.List(names, 5) + " whose Service keeps its name and has a selector, " +
			"and Kubernetes sends calls to those pods whenever a deployment restores the selector"
		if !r.GetForce() {
			return apierror.Unmet("NEEDS_FORCE", "%s; let the callers use the clusterset name and export the Service with --keep-name=off, "+
				"or keep the name of a Service without a selector, or pass --force to accept such calls", found)
		}
		c.Warnings = append(c.Warnings, found)
	}
	if why := stopsTraffic(s, c.Name, p); why != "" && !r.GetForce() {
		return apierror.Unmet("NEEDS_FORCE",
			"%s would get no traffic, because %s; or pass --force, and choose one with federator promote", c.Name, why)
	}
	isCutOff := func(s *catalog.Service, p catalog.Policy) bool { return policycheck.ExcludedRegions(s, p) != nil }
	// Whoever writes failoverRegions wants its effect. Whoever inherits it, as when a file of release 0.7 is applied again, may not know.
	switch cutOff := newlyAffected(s.Catalog, c.Name, p, isCutOff); {
	case len(cutOff) == 0:
	case c.Name != catalog.DefaultPolicy && p.FailoverRegions == nil && !r.GetForce():
		return apierror.Unmet("NEEDS_FORCE", "%s would inherit failoverRegions from the default policy, and runs in none of those regions, "+
			"so its clients would get no endpoint; set failoverRegions or inherit: false, or pass --force", c.Name)
	default:
		c.Warnings = append(c.Warnings, "no region in failoverRegions runs "+brief.List(cutOff, 5)+", so clients get no endpoint from now on")
	}
	return objectapi.WriteIfChanged(ctx, s, c.Key(), p)
}

// stopsTraffic says why a service that works would have no primary once a policy declares one writer, or returns "".
func stopsTraffic(store *objectapi.Store, name string, p catalog.Policy) string {
	service, _ := catalog.ParseServiceName(name) // the default policy cannot declare that
	s := store.Catalog.Service(service)
	if !p.SingleWriter || s == nil || s.Primary != nil {
		return ""
	}
	writers := s.Writers(store.Catalog.Conditions())
	var earlier catalog.PrimaryRecord
	if o := store.Find(catalog.KindPrimary, name); o != nil {
		_ = json.Unmarshal(o.Spec, &earlier)
	}
	switch {
	case len(writers) == 0, earlier.To == "" && slices.Contains(writers, earlier.Region):
		return ""
	case earlier.Region != "":
		return "its last recorded primary is " + earlier.Region + "; switch the database back"
	case len(writers) > 1:
		return "its check passes in " + strings.Join(writers, " and ") + "; let it pass only on the server that takes writes"
	}
	return ""
}

// failsOpen reports whether the kept name of a service can lead to pods that the policy forbids.
func failsOpen(s *catalog.Service, p catalog.Policy) bool {
	for _, b := range s.Backends {
		for i := range b.Set.Endpoints {
			if b.IsPod(i) && b.Set.KeptName() != "" && p.ForbidsOwnPods(b.Region) {
				return true
			}
		}
	}
	return false
}

// newlyAffected returns the services that have a problem with their regions after a change of a policy, and not before.
func newlyAffected(c *catalog.Catalog, name string, next catalog.Policy, has func(*catalog.Service, catalog.Policy) bool) (names []string) {
	cond := c.Conditions()
	defaults := cond.Policies.Get(catalog.DefaultPolicy)
	var services []*catalog.Service
	if name == catalog.DefaultPolicy {
		services = c.Services()
	} else if service, err := catalog.ParseServiceName(name); err == nil && c.Service(service) != nil {
		services = append(services, c.Service(service))
		if *next.Inherit {
			next = next.Inheriting(defaults)
		}
	}
	for _, s := range services {
		current, from := cond.Policy(s.Name)
		follows := name != catalog.DefaultPolicy || from == "" || cond.RegionLimitOf(from) == catalog.DefaultPolicy
		if follows && has(s, next) && !has(s, current) {
			names = append(names, s.Name.String())
		}
	}
	return names
}

func showPolicy(o *catalog.Object) any {
	var p catalog.Policy
	if o.Name == catalog.DefaultPolicy || json.Unmarshal(o.Spec, &p) != nil {
		return o.Spec
	}
	return p.ForUser()
}

// addClusterPolicies adds the resolution policies of Kubernetes clusters to a listing, under the names of their services. If a
// cluster has several for one service, the listing has one, and its status names the others.
func addClusterPolicies(s *objectapi.Store, l *objectapi.Listing) {
	if l.Kind.Name != kinds.KindResolutionPolicy || !l.FromClusters {
		return
	}
	copies := map[objectapi.ID]objectapi.Listed{}
	for _, p := range s.Catalog.ClusterPolicies() {
		id := objectapi.ID{Cluster: p.Cluster, Name: p.About().String()}
		if _, listed := copies[id]; !listed || p.Standing == catalog.StandsInForce {
			copies[id] = objectapi.Listed{ID: id, Spec: objectapi.EncodeSpec(p.Policy.ForUser()), Stored: s.Catalog.Object(p.Key())}
			l.Statuses[id] = &kindspb.Status{
				Accepted: p.Standing == catalog.StandsInForce,
				Reason:   reasonOf(p.Standing),
				Problems: l.Statuses[id].GetProblems(),
			}
		}
		if p.Standing != catalog.StandsInForce {
			l.Statuses[id].Problems = append(l.Statuses[id].Problems, whyNotInForce(p))
		}
	}
	if len(copies) > 0 {
		for _, own := range l.Objects { // an operator's policy always takes effect
			l.Statuses[own.ID] = &kindspb.Status{Accepted: true, Reason: reasonOf(catalog.StandsInForce)}
		}
	}
	l.Objects = append(l.Objects, objectapi.Sorted(slices.Collect(maps.Values(copies)))...)
}

// reasonOf returns the reason of a policy's status.
func reasonOf(standing catalog.Standing) string {
	switch standing {
	case catalog.StandsInForce:
		return "Accepted"
	case catalog.StandsBehindOperator, catalog.StandsBehindOlder:
		return "Conflicted"
	}
	return "NotAllowed"
}

func whyNotInForce(p catalog.PolicyStanding) string {
	text := fmt.Sprintf("%s/%s is %s", p.Namespace, p.Name, p.Standing)
	switch {
	case p.Standing == catalog.StandsBehindOlder:
		return text + ": " + p.Winner.String()
	case len(p.Rules) > 0:
		return text + " by " + apierror.RulesNamed(p.Rules)
	}
	return text
}

// maxObjectsWithSuggestions is the largest request whose warnings suggest other services. Each suggestion reads all their names.
const maxObjectsWithSuggestions = 10

// policyWarnings warns about unknown regions and services in a policy.
func policyWarnings(s *objectapi.Store, name string, p catalog.Policy, suggest bool) []string {
	var out []string
	if strays := policycheck.UnknownRegions(p, s.Known.Regions()); len(strays) > 0 {
		out = append(out, fmt.Sprintf("not a region of the federation: %s; the policy applies to it once it joins", strings.Join(strays, ", ")))
	}
	isKnown := func(region string) bool { return slices.Contains(s.Known.Regions(), region) }
	if len(p.FailoverRegions) > 0 && !slices.ContainsFunc(p.FailoverRegions, isKnown) {
		out = append(out, "failoverRegions has no region of the federation, so clients get no endpoint from now on")
	}
	if p.Safety != nil {
		out = append(out, safetyWarnings(s, *p.Safety)...)
	}
	if name == catalog.DefaultPolicy {
		return out
	}
	if service, err := catalog.ParseServiceName(name); err == nil && s.Catalog.Service(service) == nil {
		hint := "list the services with: federator services"
		if suggest {
			hint = apierror.Suggestion("service", name, apierror.ServiceNames(s.Catalog))
		}
		out = append(out, fmt.Sprintf("service %s is not exported by any cluster; %s", name, hint))
	}
	return out
}

// safetyWarnings warns about safety rules that cannot currently be met.
func safetyWarnings(s *objectapi.Store, rule catalog.Safety) []string {
	var out []string
	if n := len(s.Known.Regions()); int(rule.MinRegions) >= n {
		out = append(out, fmt.Sprintf("safety.minRegions is %d and the federation has %d region(s): no region can be evacuated or drilled, "+
			"unless forced", rule.MinRegions, n))
	}
	for _, gate := range rule.Gates {
		if s.Find(catalog.KindGate, gate) == nil {
			out = append(out, fmt.Sprintf("gate %s does not exist; drills cannot affect the services of this policy until the gate is created "+
				"and opened", gate))
		}
	}
	return out
}
