package defaults

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// Statuses says what became of each policy, in the order of [Set.All]. clusters has the region of each cluster.
func (s *Set) Statuses(regions []string, clusters map[string]string) (all []access.Status) {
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
		if o.Kind == NamespacePolicy {
			status.Warnings = s.overruled(o, clusters)
		}
		all = append(all, status)
	}
	return all
}

// overruled returns the exemptions of a NamespacePolicy that have no effect in some cluster.
func (s *Set) overruled(o *Object, clusters map[string]string) (warnings []traffic.Condition) {
	places := slices.Sorted(maps.Keys(clusters))
	if o.Cluster != "" {
		places = []string{o.Cluster}
	}
	examine := func(field string, e Exemption) {
		ports := e.Ports
		if ports == nil {
			ports = []uint32{0}
		}
		for _, cluster := range places {
			for _, number := range ports {
				service := traffic.Name{Namespace: o.Namespace, Name: e.Service}
				if d := s.MTLS(Port{clusters[cluster], cluster, service, uint16(number)}); d.Strict {
					message := fmt.Sprintf("%s has no effect in cluster %s, because %s takes precedence", field, cluster, d.By)
					warnings = append(warnings, traffic.Condition{Reason: traffic.Conflicted, Message: message})
					return
				}
			}
		}
	}
	if o.MTLS.Mode == Permissive {
		examine("mtls.mode", Exemption{})
	}
	for i, e := range o.MTLS.Exempt {
		examine(fmt.Sprintf("mtls.exempt[%d]", i), e)
	}
	return warnings
}
