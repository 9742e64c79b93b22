package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// AccessStatuses returns the statuses of the access policies and of the clusters' mTLS policies, ordered by origin. They depend on
// the conditions and on services.
func (c *Catalog) AccessStatuses(trustDomain string) []access.Status {
	c.mu.RLock()
	cond, all := c.cond, slices.Collect(maps.Values(c.access.ignored))
	c.mu.RUnlock()
	for _, o := range cond.Access.All() {
		all = append(all, cond.AccessStatus(o, c.ServicesIn(o.Namespace), trustDomain))
	}
	slices.SortFunc(all, func(a, b access.Status) int { return a.Origin.Compare(b.Origin) })
	return all
}

// AccessStatus returns the status of one policy: which of the services it targets, its warnings, and whether it is accepted.
func (c *Conditions) AccessStatus(o *access.Object, services []*Service, trustDomain string) access.Status {
	status := access.Status{Origin: o.Origin, DryRun: o.Policy.DryRun}
	status.OwnNamespace = o.Cluster != "" && len(o.Policy.TargetRefs) == 0
	var allPorts []access.ServicePort
	for _, s := range services {
		name := traffic.Name(s.Name)
		if !o.Targets(name) {
			continue
		}
		var ports []access.ServicePort
		for _, p := range s.Ports {
			if p.Protocol == TCP {
				// A server learns who calls it only over mTLS: by a policy, between sidecars, or by a strict default.
				knowsCallers := c.MTLS[s.Name.String()].Covers(p) || s.onlyHasSidecars() || c.strictByDefault(s, p)
				ports = append(ports, access.ServicePort{Port: s.AccessPort(p), MTLS: knowsCallers})
			}
		}
		status.Services = append(status.Services, name)
		allPorts = append(allPorts, ports...)
		if o.MTLS == nil { // o is an access policy, not an mTLS policy
			status.Warnings = append(status.Warnings, o.Warnings(name, ports)...)
		}
	}
	for _, t := range o.Policy.TargetRefs {
		name := traffic.Name{Namespace: o.Namespace, Name: t.Name}
		// Warn of a missing target only if another one exists. If all are missing, status.Acceptance says so instead.
		if len(status.Services) > 0 && !slices.Contains(status.Services, name) {
			message := fmt.Sprintf("no cluster exports %s", name)
			status.Warnings = append(status.Warnings, traffic.Condition{Reason: traffic.TargetNotFound, Message: message})
		}
	}
	status.Warnings = append(status.Warnings, o.UnusedEntries(allPorts, trustDomain)...)
	// Warn of allow rules that a default overrules. A policy without a cluster is an operator's, and applies in all regions.
	if len(o.Policy.Allow) > 0 && c.Defaults != nil {
		regions := []string{c.ClusterRegion[o.Cluster]}
		if o.Cluster == "" {
			regions = c.Regions()
		}
		status.Warnings = append(status.Warnings, c.Access.Overruled(o, regions, trustDomain)...)
	}
	status.Acceptance = acceptance(o, len(status.Services) > 0)
	return status
}

// RequiresMTLS reports whether a policy or a default keeps plain clients from all ports of a service.
func (c *Conditions) RequiresMTLS(s *Service) bool {
	policy := c.MTLS[s.Name.String()]
	isOpen := func(p Port) bool { return (policy == nil || !policy.Covers(p)) && !c.strictByDefault(s, p) }
	return len(s.Ports) > 0 && !slices.ContainsFunc(s.Ports, isOpen)
}

// strictByDefault reports whether the defaults make a port strict in every cluster.
func (c *Conditions) strictByDefault(s *Service, p Port) bool {
	return c.Defaults.AnyStrict() && !slices.ContainsFunc(s.Backends, func(b Backend) bool {
		return !c.Defaults.MTLS(defaults.Port{Region: b.Region, Cluster: b.Set.Cluster, Service: traffic.Name(s.Name), Number: p.Number}).Strict
	})
}

func acceptance(o *access.Object, exported bool) traffic.Condition {
	switch {
	case o.Invalid != "" && o.Policy.DryRun:
		return traffic.Condition{Reason: traffic.UnsupportedValue, Message: "without dryRun, the policy would deny every request, because it is invalid: " + o.Invalid}
	case o.Invalid != "":
		return traffic.Condition{Reason: traffic.UnsupportedValue, Message: "the policy denies every request, because it is invalid: " + o.Invalid}
	case o.MTLS != nil && o.MTLS.Pending != "":
		return traffic.Condition{Reason: access.Pending, Message: o.MTLS.Pending}
	case o.MTLS != nil:
		return traffic.Condition{Reason: traffic.Accepted, Message: "mTLS is required in all regions"}
	case !exported:
		return traffic.Condition{Reason: traffic.TargetNotFound, Message: "no cluster exports a service that the policy governs (" +
			governed(o) + "); it still applies to the servers that an mTLS policy has recorded"}
	case o.Policy.DryRun:
		return traffic.Condition{Reason: traffic.Accepted, Message: "dry run: the policy denies nothing. " + access.DryRunCaveat}
	}
	return traffic.Condition{Reason: traffic.Accepted, Message: "sidecars, xDS-enabled gRPC servers and Envoy's --serve enforce the policy; other servers do not"}
}

// governed names the targets of a policy.
func governed(o *access.Object) string {
	names := lists.Map(o.Policy.TargetRefs, func(t access.TargetRef) string { return o.Namespace + "/" + t.Name })
	return cmp.Or(strings.Join(names, ", "), o.Namespace+"/*")
}
