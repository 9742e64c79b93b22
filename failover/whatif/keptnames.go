package whatif

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// followsOnlyHealth reports whether a cluster keeps the Service's own name in a form whose calls stay with its ready pods.
func followsOnlyHealth(b catalog.Backend) bool {
	return b.Set.KeptName() != "" && b.Set.KeptName() != catalog.KeptFull
}

// Immovable returns the clusters whose calls to a service's kept name would stay in a scope during a drill or an evacuation.
func Immovable(s *catalog.Service, scope catalog.Scope) (clusters []string) {
	if !scope.Concerns(s.Name) {
		return nil
	}
	for i := range s.Backends {
		b := &s.Backends[i]
		if !followsOnlyHealth(*b) {
			continue
		}
		inScope := func(e *catalog.Endpoint) bool { return scope.Contains(b.Region, b.Set.Cluster, e.Zone) }
		// Maintenance does not take a pod out of its own Service either.
		stays := slices.ContainsFunc(b.Withheld, func(w catalog.Withheld) bool { return inScope(w.Endpoint) })
		for j := range b.Set.Endpoints {
			stays = stays || inScope(&b.Set.Endpoints[j]) && b.HealthOf(j).Available()
		}
		if stays {
			clusters = append(clusters, b.Set.Cluster)
		}
	}
	return clusters
}

// OwnName returns the name of a Service within its Kubernetes cluster.
func OwnName(name catalog.ServiceName) string {
	return name.Name + "." + name.Namespace + ".svc.cluster.local"
}

// keepsName reports whether the Service's own name leads to other clusters in some cluster of a region. s may be nil.
func keepsName(s *catalog.Service, region string) bool {
	return s != nil && slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region == region && b.Set.KeptName() != "" })
}

// keptNameNotes says for which services the calls to a kept name would not do what the analysis shows.
func keptNameNotes(services []*catalog.Service, c *catalog.Conditions) (notes []string) {
	var unsteered, partly []string
	steers := func(p catalog.Policy) bool { return p.Capacity != nil || len(p.Weights) > 0 || p.HasFixedOrder() }
	for _, s := range c.WithPolicy(services, steers) {
		if slices.ContainsFunc(s.Backends, followsOnlyHealth) {
			unsteered = append(unsteered, s.Name.String())
		}
	}
	for _, s := range services {
		isKept := func(b catalog.Backend) bool { return b.Set.KeptName() != "" }
		isNotKept := func(b catalog.Backend) bool { return b.Set != nil && b.Set.Source == "kube" && !isKept(b) }
		if slices.ContainsFunc(s.Backends, isKept) && slices.ContainsFunc(s.Backends, isNotKept) {
			partly = append(partly, s.Name.String())
		}
	}
	if len(unsteered) > 0 {
		notes = append(notes, fmt.Sprintf("calls to the kept name of %s stay with their cluster's ready pods, whatever the capacity, "+
			"the weights or the order; those pods may be fuller than shown", brief.List(unsteered, 5)))
	}
	if len(partly) > 0 {
		notes = append(notes, fmt.Sprintf("only some clusters keep the name of %s; in the others, calls to the Service's own name do not fail over",
			brief.List(partly, 5)))
	}
	return notes
}

// WhyImmovable returns why the calls to a service's kept name stay in some clusters.
func WhyImmovable(s *catalog.Service, clusters []string) string {
	hasYielded := func(b catalog.Backend) bool {
		return b.Set.KeptName() == catalog.KeptYielded && slices.Contains(clusters, b.Set.Cluster)
	}
	if slices.ContainsFunc(s.Backends, hasYielded) {
		return catalog.KeyRemoved
	}
	return "that name leaves only pods that are not ready"
}
