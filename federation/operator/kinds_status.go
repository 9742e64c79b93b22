package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/explain"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/rollout"
	"github.com/federator/federator/internal/sidecar"
)

// hasStatus reports whether the catalog judges the objects of a kind.
func hasStatus(k *kinds.Kind) bool {
	kind, isTraffic := traffic.KindOf(string(k.StoredAs))
	return isTraffic && !kind.Is(traffic.CategoryGrant) || k.StoredAs == catalog.KindAccessPolicy
}

// statusesOf returns what became of the objects of a kind, including those from clusters. reports are the
// verdicts of the ingress gateways.
func (s *Server) statusesOf(k *kinds.Kind, reports []compile.Report) map[objectID]*kindspb.Status {
	if k.Name == rollout.KindRollout {
		return s.rolloutStatuses(k)
	}
	all := map[objectID]*kindspb.Status{}
	add := func(o traffic.Origin, reason traffic.Reason, problems []string) {
		if string(o.Kind) != k.Name {
			return
		}
		id := objectID{o.Cluster, o.Namespace + "/" + o.Name}
		if all[id] == nil {
			all[id] = &kindspb.Status{Reason: string(reason)}
		}
		if reason == traffic.Accepted {
			all[id].Accepted, all[id].Reason = true, string(reason)
		}
		for _, problem := range problems {
			if !slices.Contains(all[id].Problems, problem) {
				all[id].Problems = append(all[id].Problems, problem)
			}
		}
	}
	switch {
	case k.StoredAs == catalog.KindAccessPolicy:
		for _, status := range sidecar.AccessStatuses(s.Catalog, s.Sidecars.Directory(), s.Self.Cluster, s.TrustDomain) {
			var problems []string
			if status.Acceptance.Reason != traffic.Accepted {
				problems = append(problems, status.Acceptance.Message)
			}
			for _, warning := range status.Warnings {
				problems = append(problems, warning.Message)
			}
			add(status.Origin, status.Acceptance.Reason, problems)
		}
	case hasStatus(k):
		for _, status := range s.trafficStatuses() {
			add(status.Origin, status.Acceptance.Reason, status.Problems())
		}
	}
	for _, report := range reports {
		add(report.Origin, report.Reason, report.Problems())
	}
	if k.Name == string(traffic.TrafficPolicy) {
		s.markExpiredFaults(all)
	}
	return all
}

// listFromClusters returns the objects of a kind that were read from Kubernetes clusters.
func listFromClusters(k *kinds.Kind, objects []*catalog.Object) (out []listedObject) {
	if _, isTraffic := traffic.KindOf(string(k.StoredAs)); !isTraffic && !hasStatus(k) {
		return nil
	}
	for _, o := range living(objects, catalog.ObjectKind(traffic.Kind(k.Name).StoredFromClusterAs())) {
		var stored traffic.FromCluster[json.RawMessage]
		cluster, name, _ := strings.Cut(o.Name, "/")
		if json.Unmarshal(o.Spec, &stored) != nil {
			stored.Spec = nil
		}
		if _, err := k.Row(stored.Spec); err != nil {
			stored.Spec = []byte("{}") // its status says that it is unreadable
		}
		out = append(out, listedObject{objectID: objectID{cluster, name}, spec: stored.Spec, stored: o})
	}
	slices.SortFunc(out, func(a, b listedObject) int { return a.compare(b.objectID) })
	return out
}

// addStatusWarnings says which routes and traffic policies of a request do not take effect.
func (o *objectsServer) addStatusWarnings(ctx context.Context, batches []changeBatch, response *kindspb.ChangeResponse, dryRun bool) {
	if !dryRun {
		o.server.addIngressWarnings(ctx, batches, response)
	}
	displaced := o.server.displacementWarnings(batches)
	for _, b := range batches {
		if !hasStatus(b.kind) || b.kind.StoredAs == catalog.KindAccessPolicy { // whose handler has its own warnings
			continue
		}
		if !dryRun {
			o.server.store().AwaitCatalog(ctx)
		}
		statuses, specs := o.server.statusesOf(b.kind, nil), map[string][]byte{}
		for _, c := range b.changes {
			specs[c.Name] = c.Spec
		}
		for _, change := range response.GetChanges() {
			if change.GetKind() != b.kind.Name {
				continue
			}
			object := traffic.Decode(traffic.Stored{Kind: string(b.kind.StoredAs), Name: change.GetName(), Spec: specs[change.GetName()]})
			if dryRun && change.GetAction() != "unchanged" {
				change.Warnings = append(change.Warnings, o.server.unknownServices(object, response)...)
			} else {
				change.Warnings = append(change.Warnings, statuses[objectID{name: change.GetName()}].GetProblems()...)
			}
			change.Warnings = append(change.Warnings, explain.BackendWarnings(o.server.Catalog, object)...)
			change.Warnings = append(change.Warnings, displaced[object.Origin]...)
		}
	}
}

// unknownServices is as much of a status as is known before an object is written.
func (s *Server) unknownServices(o *traffic.Object, planned *kindspb.ChangeResponse) (warnings []string) {
	names := append(o.Subjects(), o.BackendNames()...)
	slices.SortFunc(names, traffic.Name.Compare)
	for _, name := range slices.Compact(names) {
		isPlanned := func(c *kindspb.Change) bool {
			return c.GetKind() == kinds.KindStaticService && c.GetName() == name.String()
		}
		if s.Catalog.Service(catalog.ServiceName(name)) == nil && !slices.ContainsFunc(planned.GetChanges(), isPlanned) {
			warnings = append(warnings, fmt.Sprintf("no cluster exports service %s", name))
		}
	}
	return warnings
}
