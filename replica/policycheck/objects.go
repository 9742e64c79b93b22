package policycheck

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/replica/explain"
)

// Objects has what "federator apply" and "get" need to judge routes and policies.
type Objects struct {
	// TrafficStatuses returns the verdicts on routes and on the policies of their traffic.
	TrafficStatuses func(paths ...string) []traffic.Status
	// Directory returns what the sidecars of the own cluster know, or nil.
	Directory func() sidecar.Directory
	// XDSClients asks all replicas of the region for their clients.
	XDSClients func(context.Context) []*pb.XDSServer
}

// Feature returns the handlers of the kinds. It must come after ingress, whose verdicts it completes.
func (o Objects) Feature() objectapi.Feature {
	handlers := map[string]objectapi.Handler{string(access.AccessPolicy): {Apply: o.applyAccessPolicies, Statuses: o.accessStatuses}}
	handlers[string(defaults.FederationPolicy)] = o.defaultsHandler()
	handlers[string(defaults.NamespacePolicy)] = o.defaultsHandler()
	handlers[string(egress.Kind)] = objectapi.Handler{Apply: objectapi.OneByOne(applyEgressPolicy)}
	for _, d := range traffic.Decoders {
		if d.Category != traffic.CategoryGrant {
			handlers[string(d.Kind)] = objectapi.Handler{Statuses: o.trafficStatuses}
		}
	}
	listed := func(s *objectapi.Store, l *objectapi.Listing) { markExpiredFaults(s, l.Kind, l.Statuses) }
	return objectapi.Feature{Handlers: handlers, Applied: o.addWarnings, Listed: listed}
}

func (o Objects) accessStatuses(s *objectapi.Store, l *objectapi.Listing) {
	for _, status := range sidecar.AccessStatuses(s.Catalog, o.Directory(), s.Self.Cluster, s.TrustDomain) {
		if status.Origin.Kind == access.AccessPolicy {
			l.Statuses.Add(status.Origin, status.Acceptance.Reason, problemsOf(status))
		}
	}
}

func problemsOf(status access.Status) (problems []string) {
	if status.Acceptance.Reason != traffic.Accepted {
		problems = append(problems, status.Acceptance.Message)
	}
	for _, warning := range status.Warnings {
		problems = append(problems, warning.Message)
	}
	return problems
}

func (o Objects) trafficStatuses(_ *objectapi.Store, l *objectapi.Listing) {
	for _, status := range o.TrafficStatuses(l.Names...) {
		if string(status.Origin.Kind) == l.Kind.Name {
			l.Statuses.Add(status.Origin, status.Acceptance.Reason, status.Problems())
		}
	}
}

// addWarnings says which routes and traffic policies of a request do not take effect.
func (o Objects) addWarnings(ctx context.Context, outcome objectapi.Outcome) {
	s := outcome.Store
	var objects []*traffic.Object
	var changes []*objectapi.Change
	planned := map[string]bool{}
	for _, c := range outcome.Changes {
		if object := traffic.Decode(traffic.Stored{Kind: string(c.Kind.StoredAs), Name: c.Name, Spec: c.Spec}); object != nil {
			objects = append(objects, object)
			changes = append(changes, c)
		} else if c.Kind.Name == kinds.KindStaticService {
			planned[c.Name] = true
		}
	}
	if len(objects) == 0 {
		return
	}
	if !outcome.DryRun {
		s.AwaitCatalog(ctx)
	}
	displaced := displacementWarnings(s.Catalog, objects)
	var only []string
	if len(changes) == 1 { // many statuses are found sooner among all
		only = []string{changes[0].Name}
	}
	statuses := map[*kinds.Kind]objectapi.Statuses{}
	for i, c := range changes {
		if objects[i].Kind.Is(traffic.CategoryGrant) {
			continue
		}
		if statuses[c.Kind] == nil {
			statuses[c.Kind] = objectapi.Statuses{}
			o.trafficStatuses(s, &objectapi.Listing{Kind: c.Kind, Names: only, Statuses: statuses[c.Kind]})
			markExpiredFaults(s, c.Kind, statuses[c.Kind])
		}
		problems := statuses[c.Kind][objectapi.ID{Name: c.Name}].GetProblems()
		if outcome.DryRun && !c.Unchanged() {
			problems = unknownServices(s.Catalog, objects[i], planned)
		}
		c.Warnings = slices.Concat(c.Warnings, problems, explain.BackendWarnings(s.Catalog, objects[i]), displaced[objects[i].Origin])
	}
}

// unknownServices is as much of a status as is known before an object is written. planned has the request's services.
func unknownServices(c *catalog.Catalog, o *traffic.Object, planned map[string]bool) (warnings []string) {
	names := append(o.Subjects(), o.BackendNames()...)
	slices.SortFunc(names, traffic.Name.Compare)
	for _, name := range slices.Compact(names) {
		if c.Service(catalog.ServiceName(name)) == nil && !planned[name.String()] {
			warnings = append(warnings, fmt.Sprintf("no cluster exports service %s", name))
		}
	}
	return warnings
}

// reasonExpired is the status of a traffic policy that has nothing but an expired fault.
const reasonExpired = "Expired"

// markExpiredFaults adds to the statuses of traffic policies what the catalog does not record,
// because it depends on the time.
func markExpiredFaults(s *objectapi.Store, k *kinds.Kind, statuses objectapi.Statuses) {
	if k.Name != string(traffic.TrafficPolicy) {
		return
	}
	for _, kind := range []string{traffic.TrafficPolicy.StoredAs(), traffic.TrafficPolicy.StoredFromClusterAs()} {
		for _, stored := range s.Living(catalog.ObjectKind(kind)) {
			o := traffic.Decode(traffic.Stored{Kind: kind, Name: stored.Name, WrittenAt: objectapi.MetaOf(stored).GetWritten().AsTime(),
				Spec: stored.Spec})
			policy := traffic.Effective{Settings: o.Policy.Settings, Sources: map[string]traffic.Source{"fault": {WrittenAt: o.WrittenAt}}}
			status := statuses[objectapi.IDOf(o.Origin)]
			active := policy.At(s.Now())
			if !status.GetAccepted() || policy.Fault == nil || active.Fault != nil {
				continue
			}
			remedy := "set a later expiresAt"
			if policy.Fault.Duration != nil {
				remedy = "change its duration, or delete the policy and apply it again"
			}
			status.Problems = append(status.Problems, fmt.Sprintf("the fault expired at %s; to restart it, %s",
				policy.FaultEnd().UTC().Format(time.RFC3339), remedy))
			if string(objectapi.EncodeSpec(active.Settings)) == "{}" {
				status.Accepted = false
				status.Reason = reasonExpired
			}
		}
	}
}
