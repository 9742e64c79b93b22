package defaults

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// Statuses says what became of each policy, in the order of [Set.All]. clusters has the region of each cluster.
func (s *Set) Statuses(regions []string, clusters map[string]string) (all []access.Status) {
	sections := access.NewSet(s.Access())
	for _, o := range s.All() {
		status := access.Status{Origin: o.Origin, Acceptance: traffic.Condition{Reason: traffic.Accepted, Message: "the policy is in effect"}}
		if o.Invalid != "" {
			message := "the policy is invalid, so it exempts and allows nothing: " + o.Invalid
			status.Acceptance = traffic.Condition{Reason: traffic.UnsupportedValue, Message: message}
		}
		for _, region := range o.Regions {
			if !slices.Contains(regions, region) {
				message := fmt.Sprintf("the federation has no region %s; its regions are %s", region, strings.Join(regions, ", "))
				status.Warnings = append(status.Warnings, traffic.Condition{Reason: traffic.TargetNotFound, Message: message})
			}
		}
		if others := s.differing(o); len(others) > 0 {
			message := fmt.Sprintf("it differs from %s, and both apply until they are equal: a call that either allows is allowed, "+
				"and an exemption from mTLS must be in both", brief.List(others, maxNamed))
			status.Warnings = append(status.Warnings, traffic.Condition{Reason: traffic.Conflicted, Message: message})
		}
		status.Warnings = append(status.Warnings, s.overruled(o, clusters)...)
		if o.Access != nil {
			status.Warnings = append(status.Warnings, sections.Overruled(o.Access, regions, "")...)
		}
		if o.Invalid == "" && slices.ContainsFunc(status.Warnings, func(w traffic.Condition) bool { return w.Reason == traffic.Conflicted }) {
			status.Acceptance.Message = "the policy applies, but other policies change its effect; see the warning"
		}
		all = append(all, status)
	}
	return all
}

// maxNamed limits the policies that a warning names.
const maxNamed = 3

// differing names the other versions of a FederationPolicy. They exist while a change reaches the clusters one by one.
func (s *Set) differing(o *Object) (others []string) {
	for _, other := range s.Federation() {
		if o.Kind == FederationPolicy && other.Name == o.Name && !bytes.Equal(other.spec, o.spec) {
			others = append(others, other.Origin.String())
		}
	}
	return others
}

// overruled returns the exemptions of a policy that have no effect in some cluster.
func (s *Set) overruled(o *Object, clusters map[string]string) (warnings []traffic.Condition) {
	if o.MTLS == nil {
		return nil
	}
	places := slices.DeleteFunc(slices.Sorted(maps.Keys(clusters)), func(cluster string) bool { return !o.Covers(clusters[cluster], "") })
	if o.Kind == NamespacePolicy && o.Cluster != "" {
		places = []string{o.Cluster}
	}
	examine := func(field string, e Exemption) {
		ports := e.Ports
		if ports == nil {
			ports = []uint32{0}
		}
		service := traffic.Name{Namespace: o.Namespace, Name: e.Service}
		if o.Kind == FederationPolicy {
			service.Namespace, service.Name, _ = strings.Cut(e.Service, "/")
		}
		var strict []string
		var by traffic.Origin
		for _, cluster := range places {
			for _, number := range ports {
				if d := s.MTLS(Port{clusters[cluster], cluster, service, uint16(number)}); d.Strict {
					strict, by = append(strict, cluster), cmp.Or(by, d.By)
					break
				}
			}
		}
		if len(strict) == 0 {
			return
		}
		where := "cluster " + strict[0]
		if len(strict) > 1 {
			where = "the clusters " + brief.List(strict, maxNamed)
		}
		message := fmt.Sprintf("%s has no effect in %s, because %s takes precedence", field, where, by)
		warnings = append(warnings, traffic.Condition{Reason: traffic.Conflicted, Message: message})
	}
	if o.MTLS.Mode == Permissive {
		examine("mtls.mode", Exemption{})
	}
	for i, e := range o.MTLS.Exempt {
		examine(fmt.Sprintf("mtls.exempt[%d]", i), e)
	}
	return warnings
}
