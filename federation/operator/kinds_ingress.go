package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/gatewayapi"
	"github.com/federator/federator/internal/policy/traffic"
)

// This file adds what the ingress gateways make of an object to "federator get" and "federator apply".

// ingressKind returns a kind on which the ingress gateways have verdicts.
func (s *Server) ingressKind(k *kinds.Kind) (traffic.Kind, bool) {
	kind, ok := compile.KindOf(k.StoredAs)
	return kind, ok && s.Ingress != nil && kind != traffic.ReferenceGrant
}

func (s *Server) ingressReports(k *kinds.Kind) []compile.Report {
	if kind, ok := s.ingressKind(k); ok && s.Ingress.Store.Ready() {
		return s.Ingress.Reports(kind)
	}
	return nil
}

// lostTargetWarnings names, for each deleted object, the restricting policies that are left without it as their target.
func (s *Server) lostTargetWarnings(batches []changeBatch) map[compile.Key][]string {
	deleted := map[compile.Key]bool{}
	for _, b := range batches {
		kind, ok := s.ingressKind(b.kind)
		for i := 0; ok && i < len(b.changes); i++ {
			deleted[ingressKey(kind, b.changes[i].Name)] = true
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	s.Ingress.Sync()
	warnings := map[compile.Key][]string{}
	for _, report := range s.Ingress.Store.Reports(compile.EdgePolicy) {
		o := report.Origin
		spec, _ := report.Spec.(*traffic.Object).Spec.(*edgepolicy.Policy)
		if o.Cluster != "" || spec == nil || !spec.Restricts() || deleted[ingressKey(o.Kind, o.Namespace+"/"+o.Name)] {
			continue
		}
		warning := fmt.Sprintf("%s no longer protects anything here; if another object takes over these requests, "+
			"they are public until the policy's targetRefs name it", o)
		for _, ref := range spec.TargetRefs {
			target := ingressKey(traffic.Kind(ref.Kind), o.Namespace+"/"+ref.Name)
			if deleted[target] && !slices.Contains(warnings[target], warning) {
				warnings[target] = append(warnings[target], warning)
			}
		}
	}
	return warnings
}

func ingressKey(kind traffic.Kind, written string) compile.Key {
	namespace, name, _ := strings.Cut(written, "/")
	return compile.Key{Kind: kind, Name: traffic.Name{Namespace: namespace, Name: name}}
}

// trafficStatuses returns those of the catalog, which knows only the routes of services. It leaves out the references
// of policies to routes that only Gateways have.
func (s *Server) trafficStatuses() []traffic.Status {
	return slices.DeleteFunc(s.Catalog.TrafficStatuses(), func(status traffic.Status) bool {
		return s.Ingress != nil && status.Acceptance.Reason == traffic.TargetNotFound && s.Ingress.Store.Judges(status.Origin, status.Ref)
	})
}

// withIngressObjects adds the objects of this replica's cluster that concern its Gateways. The federation stores at
// most the part of such a route that concerns services, so the cluster's version replaces that.
func withIngressObjects(all []listedObject, reports []compile.Report) []listedObject {
	if len(reports) == 0 {
		return all
	}
	positions := map[objectID]int{}
	for i, l := range all {
		positions[l.objectID] = i
	}
	for _, report := range reports {
		id := objectID{report.Origin.Cluster, report.Origin.Namespace + "/" + report.Origin.Name}
		if id.cluster == "" {
			continue
		}
		spec := encodeSpec(storedForm(report))
		if i, listed := positions[id]; listed {
			all[i].spec = spec
		} else {
			all = append(all, listedObject{objectID: id, spec: spec})
		}
	}
	slices.SortStableFunc(all, func(a, b listedObject) int { return a.compare(b.objectID) })
	return all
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
		return spec.Spec
	}
	return report.Spec
}

// addIngressWarnings says which objects of a request do not take effect on Gateways.
func (s *Server) addIngressWarnings(ctx context.Context, batches []changeBatch, response *kindspb.ChangeResponse) {
	var keys []compile.Key
	for _, b := range batches {
		kind, ok := s.ingressKind(b.kind)
		for i := 0; ok && i < len(b.changes); i++ {
			keys = append(keys, ingressKey(kind, b.changes[i].Name))
		}
	}
	if len(keys) == 0 {
		return
	}
	s.store().AwaitCatalog(ctx)
	if slices.ContainsFunc(batches, func(b changeBatch) bool { return b.kind.Name == kinds.KindStaticService }) {
		s.Ingress.Store.RefreshAllImports()
	}
	s.Ingress.Sync()
	warnings := map[catalog.ObjectKey][]string{}
	for _, report := range s.Ingress.Store.Operator().Reports(keys...) {
		o := report.Origin
		warnings[catalog.ObjectKey{Kind: catalog.ObjectKind(o.Kind), Name: o.Namespace + "/" + o.Name}] = report.Problems()
	}
	orphans := compile.PoliciesWithoutTargets(s.Ingress.Store.Reports(compile.EdgePolicy))
	for _, change := range response.GetChanges() {
		own, concernsGateways := warnings[catalog.ObjectKey{Kind: catalog.ObjectKind(change.GetKind()), Name: change.GetName()}]
		change.Warnings = append(change.Warnings, own...)
		key := ingressKey(traffic.Kind(change.GetKind()), change.GetName())
		if concernsGateways && (key.Kind == traffic.HTTPRoute || key.Kind == traffic.GRPCRoute || key.Kind == compile.Gateway) {
			change.Warnings = append(change.Warnings, most(orphans[key.Namespace], 3)...)
			delete(orphans, key.Namespace) // once is enough
		}
	}
}
