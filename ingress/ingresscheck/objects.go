package ingresscheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
)

// Objects adds what the gateways make of an object to "federator get", "apply" and "delete". g may be nil.
func (g *Gateways) Objects() objectapi.Feature {
	if g == nil {
		return objectapi.Feature{}
	}
	return objectapi.Feature{Listed: g.completeListing, Planned: g.refuseMissingTargets, Applied: g.addWarnings, Deleting: g.warnOfLostTargets}
}

// TrafficStatuses returns those of the catalog, which knows only the routes of services. It leaves out the references
// of policies to Gateways, and to routes that only Gateways have. g may be nil.
func (g *Gateways) TrafficStatuses(c *catalog.Catalog, paths ...string) []traffic.Status {
	return slices.DeleteFunc(c.TrafficStatuses(paths...), func(status traffic.Status) bool {
		return g != nil && status.Acceptance.Reason == traffic.TargetNotFound && g.Store.Judges(status.Origin, status.Ref)
	})
}

// hasVerdicts reports whether the gateways judge the objects of a kind.
func hasVerdicts(k *kinds.Kind) bool { return k.Ingress != 0 && !k.Kubernetes.NoStatus }

func keyOf(kind, namespace, name string) compile.Key {
	return compile.Key{Kind: traffic.Kind(kind), Name: traffic.Name{Namespace: namespace, Name: name}}
}

// judgedChanges returns the changes of those kinds, and their keys in the order of the request.
func judgedChanges(all []*objectapi.Change) (changes map[compile.Key]*objectapi.Change, keys []compile.Key) {
	changes = map[compile.Key]*objectapi.Change{}
	for _, c := range all {
		if namespace, name, _ := strings.Cut(c.Name, "/"); hasVerdicts(c.Kind) {
			key := keyOf(c.Kind.Name, namespace, name)
			changes[key] = c
			keys = append(keys, key)
		}
	}
	return changes, keys
}

// completeListing adds the verdicts, and the objects of this replica's cluster that concern its Gateways. The federation
// stores at most the part of such a route that concerns services, so the cluster's version replaces that.
func (g *Gateways) completeListing(_ *objectapi.Store, l *objectapi.Listing) {
	if !hasVerdicts(l.Kind) || !g.Store.Ready() {
		return
	}
	positions := map[objectapi.ID]int{}
	for i, o := range l.Objects {
		positions[o.ID] = i
	}
	for _, report := range g.Reports(traffic.Kind(l.Kind.Name)) {
		l.Statuses.Add(report.Origin, report.Reason, report.Problems())
		id := objectapi.IDOf(report.Origin)
		if !l.FromClusters || id.Cluster == "" {
			continue
		}
		spec := objectapi.EncodeSpec(storedForm(report))
		if i, listed := positions[id]; listed {
			l.Objects[i].Spec = spec
		} else {
			l.Objects = append(l.Objects, objectapi.Listed{ID: id, Spec: spec})
		}
	}
	l.Objects = objectapi.Sorted(l.Objects)
}

// storedForm returns the spec of a cluster's object as it would be stored for an operator.
func storedForm(report compile.Report) any {
	switch spec := report.Spec.(type) {
	case *gateway.HTTPRouteSpec:
		return gatewayapi.HTTPRouteWithGateways(report.Origin.Namespace, spec).Route
	case *gateway.GRPCRouteSpec:
		return gatewayapi.GRPCRouteWithGateways(report.Origin.Namespace, spec).Route
	case *traffic.Object:
		if spec.Policy != nil {
			return spec.Policy
		}
		if spec.Telemetry != nil {
			return spec.Telemetry
		}
		return spec.Spec
	}
	return report.Spec
}

// warnOfLostTargets names, for each deleted object, the restricting policies that are left without it as their target.
func (g *Gateways) warnOfLostTargets(all []*objectapi.Change) {
	deleted, keys := judgedChanges(all)
	if len(keys) == 0 {
		return
	}
	g.Sync()
	for _, report := range g.Store.Reports(edgepolicy.Kind) {
		o := report.Origin
		spec, _ := report.Spec.(*traffic.Object).Spec.(*edgepolicy.Policy)
		if o.Cluster != "" || spec == nil || !spec.Restricts() || deleted[keyOf(string(o.Kind), o.Namespace, o.Name)] != nil {
			continue
		}
		for _, ref := range spec.TargetRefs {
			target := keyOf(ref.Kind, o.Namespace, ref.Name)
			warning := fmt.Sprintf("%s no longer protects the requests of %s; if another object takes them over, "+
				"they are public until the policy's targetRefs name it", o, target)
			if c := deleted[target]; c != nil && !slices.Contains(c.Warnings, warning) {
				c.Warnings = append(c.Warnings, warning)
			}
		}
	}
}

// storeAfter returns a store with the objects of a request. That of a dry run is compiled from a copy of the catalog, and
// is nil if no Gateway can be concerned.
func (g *Gateways) storeAfter(ctx context.Context, outcome objectapi.Outcome) *compile.Store {
	if !outcome.DryRun {
		outcome.Store.AwaitCatalog(ctx)
		if slices.ContainsFunc(outcome.Changes, func(c *objectapi.Change) bool { return c.Kind.Name == kinds.KindStaticService }) {
			g.Store.RefreshAllImports()
		}
		g.Sync()
		return g.Store
	}
	forGateways := func(c *objectapi.Change) bool {
		return c.Kind.Kubernetes.Component == kindindex.Ingress || traffic.ConcernsGateways(string(c.Kind.StoredAs), c.Spec)
	}
	if !slices.ContainsFunc(outcome.Changes, forGateways) && len(g.Store.Gateways()) == 0 {
		return nil
	}
	preview, err := outcome.Preview()
	if err != nil {
		last := outcome.Changes[len(outcome.Changes)-1]
		last.Warnings = append(last.Warnings, "the effect on Gateways could not be checked: "+err.Error())
		return nil
	}
	return compiled(preview)
}

// compiled returns what the gateways would make of the operators' objects in a copy of the catalog.
func compiled(preview *catalog.Catalog) *compile.Store {
	follower := compile.NewFollower(preview, "")
	follower.Sync()
	follower.Store.Operator().SetReady()
	return follower.Store
}

// addWarnings says which objects of a request do not take effect on Gateways.
func (g *Gateways) addWarnings(ctx context.Context, outcome objectapi.Outcome) {
	changes, keys := judgedChanges(outcome.Changes)
	if len(keys) == 0 {
		return
	}
	store := g.storeAfter(ctx, outcome)
	if store == nil {
		return
	}
	orphans := compile.PoliciesWithoutTargets(store.Reports(edgepolicy.Kind))
	for _, report := range store.Operator().Reports(keys...) {
		o := report.Origin
		c := changes[keyOf(string(o.Kind), o.Namespace, o.Name)]
		c.Warnings = append(c.Warnings, report.Problems()...)
		if o.Kind.Is(traffic.CategoryRoute) || o.Kind == compile.Gateway {
			c.Warnings = append(c.Warnings, brief.Most(orphans[o.Namespace], 3)...)
			delete(orphans, o.Namespace) // once is enough
		}
	}
}
