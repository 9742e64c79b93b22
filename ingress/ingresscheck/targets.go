package ingresscheck

import (
	"encoding/json"
	"fmt"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/kinds"
)

// refuseMissingTargets refuses a request after which a policy that protects requests names something that does not exist.
func (g *Gateways) refuseMissingTargets(outcome objectapi.Outcome) error {
	if outcome.Force {
		return nil
	}
	for _, c := range outcome.Changes {
		var missing func(*catalog.Catalog, *objectapi.Change) string
		switch kind := traffic.Kind(c.Kind.Name); {
		case c.Unchanged():
			continue
		case kind == compile.BackendTLSPolicy:
			missing = missingBackend
		case kind == traffic.TrafficPolicy && decodeTraffic(c).LimitsRate():
			missing = g.missingLimitTarget
		default:
			continue
		}
		preview, err := outcome.Preview()
		if err != nil {
			return err
		}
		if why := missing(preview, c); why != "" {
			return objectapi.ProtectsNothing(c.Label(), why)
		}
	}
	if err := g.refuseEdgePoliciesWithoutTargets(outcome); err != nil {
		return err
	}
	return g.refuseNewOverlaps(outcome)
}

// refuseNewOverlaps refuses a route that would begin to take the requests of a protected rule. A policy is never refused for an overlap,
// because it only adds protection.
func (g *Gateways) refuseNewOverlaps(outcome objectapi.Outcome) error {
	applied, keys := judgedChanges(outcome.Changes)
	keys = slices.DeleteFunc(keys, func(key compile.Key) bool {
		c := applied[key]
		return !key.Kind.Is(traffic.CategoryRoute) || c.Unchanged() || !traffic.ConcernsGateways(string(c.Kind.StoredAs), c.Spec)
	})
	if len(keys) == 0 {
		return nil
	}
	preview, err := outcome.Preview()
	if err != nil {
		return err
	}
	g.Sync()
	known := g.Store.Operator().Overlaps(keys)
	for _, overlap := range compiled(preview).Operator().Overlaps(keys) {
		if !slices.Contains(known, overlap) {
			return apierror.Unmet("NEEDS_FORCE",
				"nothing was changed: %s; attach the policy to both rules, exempt this one, or pass --force", overlap)
		}
	}
	return nil
}

// refuseEdgePoliciesWithoutTargets judges the policies of a request, and those whose target the request replaces by another.
func (g *Gateways) refuseEdgePoliciesWithoutTargets(outcome objectapi.Outcome) error {
	applied, keys := judgedChanges(outcome.Changes)
	keys = slices.DeleteFunc(keys, func(key compile.Key) bool { return key.Kind != edgepolicy.Kind || applied[key].Unchanged() })
	if deleted, _ := judgedChanges(outcome.Deleted); len(deleted) > 0 && len(applied) > 0 {
		g.Sync()
		for _, report := range g.Store.Reports(edgepolicy.Kind) {
			if o := report.Origin; o.Cluster == "" && report.MissingTarget == "" {
				keys = append(keys, keyOf(string(o.Kind), o.Namespace, o.Name))
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	preview, err := outcome.Preview()
	if err != nil {
		return err
	}
	for _, report := range compiled(preview).Operator().Reports(keys...) {
		if report.MissingTarget != "" {
			return objectapi.ProtectsNothing(report.Origin.String(), report.MissingTarget)
		}
	}
	return nil
}

// missingBackend describes a target of a BackendTLSPolicy that does not exist. The real backend would get plaintext.
func missingBackend(preview *catalog.Catalog, c *objectapi.Change) string {
	var spec gateway.BackendTLSPolicySpec
	_ = json.Unmarshal(c.Spec, &spec) // it has been validated
	for _, ref := range spec.TargetRefs {
		name := catalog.ServiceName{Namespace: kinds.NamespaceOf(c.Name), Name: string(ref.Name)}
		service := preview.Service(name)
		if service == nil {
			return fmt.Sprintf("no cluster exports service %s", name)
		}
		isNamed := func(p catalog.Port) bool { return p.Name == string(*ref.SectionName) }
		if ref.SectionName != nil && !slices.ContainsFunc(service.Ports, isNamed) {
			return fmt.Sprintf("service %s has no port named %s", name, *ref.SectionName)
		}
	}
	return ""
}

func decodeTraffic(c *objectapi.Change) *traffic.Object {
	return traffic.Decode(traffic.Stored{Kind: string(c.Kind.StoredAs), Name: c.Name, Spec: c.Spec})
}

// missingLimitTarget describes a target of a TrafficPolicy that is neither a service, nor a route of one or of a Gateway.
func (g *Gateways) missingLimitTarget(preview *catalog.Catalog, c *objectapi.Change) string {
	policy := decodeTraffic(c)
	for _, status := range preview.TrafficStatuses() {
		if status.Origin != policy.Origin || status.Acceptance.Reason != traffic.TargetNotFound {
			continue
		}
		target := policy.Policy.TargetRefs[status.Ref]
		isInCluster := func(route compile.Report) bool {
			return route.Origin.Cluster != "" && route.Origin.Namespace == policy.Namespace && route.Origin.Name == target.Name
		}
		if !compiled(preview).Judges(policy.Origin, status.Ref) && !slices.ContainsFunc(g.Store.Reports(traffic.Kind(target.Kind)), isInCluster) {
			return status.Acceptance.Message
		}
	}
	return ""
}
