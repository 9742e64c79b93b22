package localcatalog

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// TrafficStatuses returns what became of the cluster's routes, traffic policies and telemetry policies, in order.
// It is empty until the catalog is ready.
func (c *Catalog) TrafficStatuses() (all []traffic.Status) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.ready {
		return nil
	}
	type reference struct {
		traffic.Origin
		ref int
	}
	judged := set[reference]{}
	for _, statuses := range c.statuses {
		for _, s := range statuses {
			all = append(all, s)
			judged.add(reference{s.Origin, s.Ref})
		}
	}
	for o := range c.objects.fromCluster {
		if o.CoversNamespace() && !judged.has(reference{o.Origin, 0}) {
			empty := traffic.Condition{Reason: traffic.TargetNotFound, Message: "there is no Service in namespace " + o.Namespace}
			all = append(all, traffic.Status{Origin: o.Origin, Acceptance: empty})
		}
		for _, missing := range o.MissingTargets() {
			if !judged.has(reference{o.Origin, missing.Ref}) {
				all = append(all, missing)
			}
		}
	}
	slices.SortFunc(all, traffic.Status.Compare)
	return all
}

// AccessStatuses returns what became of the cluster's access policies and mTLS policies. It is empty until the
// catalog is ready.
func (c *Catalog) AccessStatuses(trustDomain string) (all []access.Status) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.ready {
		return nil
	}
	all = lists.Map(c.policies.access, func(o *access.Object) access.Status { return c.accessStatus(o, trustDomain) })
	for name, o := range c.policies.resolved {
		all = append(all, access.Status{Origin: o.Origin, Acceptance: mtlsAcceptance(o, name, c.services[name] != nil)})
	}
	slices.SortFunc(all, func(a, b access.Status) int { return a.Origin.Compare(b.Origin) })
	return all
}

func (c *Catalog) accessStatus(o *access.Object, trustDomain string) access.Status {
	var targets []*catalog.Service
	var missing []traffic.Condition
	for _, ref := range o.Policy.TargetRefs {
		name := catalog.ServiceName{Namespace: o.Namespace, Name: ref.Name}
		if s := c.services[name]; s != nil && s.plain != nil {
			targets = append(targets, s.plain)
		} else {
			missing = append(missing, missingService(name))
		}
	}
	if o.Policy.TargetRefs == nil {
		for s := range c.byNamespace[o.Namespace] {
			if s.plain != nil {
				targets = append(targets, s.plain)
			}
		}
		slices.SortFunc(targets, func(a, b *catalog.Service) int { return a.Name.Compare(b.Name) })
	}
	// A sidecar knows its callers with mTLS on every port, whether the port is strict or not.
	identified := catalog.Conditions{MTLS: map[string]*catalog.MTLS{}}
	for _, s := range targets {
		identified.MTLS[s.Name.String()] = &catalog.MTLS{}
	}
	status := identified.AccessStatus(o, targets, trustDomain)
	status.Warnings = slices.DeleteFunc(status.Warnings, func(w traffic.Condition) bool { return w.Reason == traffic.TargetNotFound })
	switch {
	case o.Invalid != "":
	case len(missing) > 0 && len(targets) == 0:
		status.Acceptance = missing[0]
		return status
	case o.Policy.DryRun:
		status.Acceptance = traffic.Condition{Reason: traffic.Accepted, Message: "dry run: the policy denies nothing. " + access.DryRunCaveat}
	default:
		status.Acceptance = traffic.Condition{Reason: traffic.Accepted, Message: "the sidecars of this cluster enforce the policy; pods without one do not"}
	}
	status.Warnings = slices.Concat(c.policies.conditions.Access.Overruled(o, []string{c.config.Region}, trustDomain), status.Warnings, missing)
	return status
}

func missingService(name catalog.ServiceName) traffic.Condition {
	return traffic.Condition{Reason: traffic.TargetNotFound, Message: fmt.Sprintf("there is no Service %s", name)}
}

func mtlsAcceptance(o *access.Object, name catalog.ServiceName, exists bool) traffic.Condition {
	switch {
	case o.Invalid != "":
		return traffic.Condition{Reason: traffic.UnsupportedValue, Message: "the policy denies every request, because it is invalid: " + o.Invalid}
	case !exists:
		return missingService(name)
	case o.MTLS.Pending != "":
		return traffic.Condition{Reason: access.Pending, Message: o.MTLS.Pending}
	}
	return traffic.Condition{Reason: traffic.Accepted, Message: "the sidecars of this cluster require mTLS; pods without one do not"}
}
