package policycheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/gateway"
)

var (
	codeDefaultInvalid = problem.Policies.Declare("default-invalid", problem.Error, "Default policy is invalid",
		problem.See("../mesh/defaults.md"))
	codeDefaultIneffective = problem.Policies.Declare("default-ineffective", problem.Error|problem.Warning,
		"Part of a default policy has no effect", problem.See("../mesh/defaults.md"))
	codeMTLSIdentitiesMissing = problem.Policies.Declare("mtls-identities-missing", problem.Error, "Service lists no identities for mTLS")
)

func defaultStatuses(cond *catalog.Conditions) []access.Status {
	return egress.DefaultStatuses(cond.Defaults, cond.Regions(), cond.ClusterRegion)
}

// egressStatuses says which rules of the operators' EgressPolicies a final default overrules.
func egressStatuses(cond *catalog.Conditions, objects []*catalog.Object) (all []access.Status) {
	sections := egress.NewDefaults(cond.Defaults)
	for _, o := range objectapi.Living(objects, catalog.ObjectKind(egress.Kind.StoredAs())) {
		namespace, name, _ := strings.Cut(o.Name, "/")
		policy := egress.Decode(name, o.Spec)
		all = append(all, access.Status{
			Origin:     traffic.Origin{Kind: egress.Kind, Namespace: namespace, Name: name},
			Acceptance: policy.Usefulness(),
			Warnings:   sections.Overruled(policy, namespace, cond.Regions()),
		})
	}
	return all
}

// applyEgressPolicy writes a policy, and warns of the rules that have no effect.
func applyEgressPolicy(ctx context.Context, s *objectapi.Store, c *objectapi.Change, r *kindspb.ChangeRequest) error {
	status := egressStatuses(s.Catalog.Conditions(), []*catalog.Object{{ObjectKey: c.Key(), Spec: c.Spec}})[0]
	if status.Acceptance.Reason != traffic.Accepted && !r.GetForce() {
		return apierror.Unmet("NEEDS_FORCE", "%s", status.Acceptance.Message)
	}
	c.Warnings = problemsOf(status)
	_, err := s.Write(ctx, c.Key(), c.Spec)
	return err
}

// checkDefaults reports the defaults that do not take effect as they were written.
func checkDefaults(facts *feature.Facts) (out []feature.Problem) {
	for _, s := range append(defaultStatuses(facts.Conditions), egressStatuses(facts.Conditions, facts.Objects)...) {
		if s.Acceptance.Reason != traffic.Accepted {
			out = append(out, feature.Problem{
				Code: codeDefaultInvalid, Subject: s.Origin.String(),
				Expected: "a valid policy",
				Found:    s.Acceptance.Message,
				Action:   "correct the policy, or delete it",
				Affects:  feature.OfRegion(facts.Region)})
		}
		for _, w := range s.Warnings {
			severity := feature.Warning
			if w.Reason == traffic.TargetNotFound {
				severity = feature.Error
			}
			out = append(out, feature.Problem{
				Severity: severity, Code: codeDefaultIneffective, Subject: s.Origin.String(),
				Expected: "all of it takes effect",
				Found:    w.Message,
				Action:   "make the policies agree, or remove that part",
				Affects:  feature.OfRegion(facts.Region)})
		}
	}
	return out
}

// checkStrictByDefault reports the endpoints of a service in this region that a default makes strict, and that cannot use mTLS.
func checkStrictByDefault(servers *serverport.Federation, s *catalog.Service) (out []feature.Problem) {
	cond := servers.Conditions
	if !cond.Defaults.AnyStrict() || servers.Running() == nil { // the xDS servers are not all known
		return nil
	}
	if s.Name.Name == gateway.Account { // an egress gateway requires mTLS by itself
		return nil
	}
	var by traffic.Origin
	var open, unidentified []string
	for _, link := range serverport.Governed(s) {
		for pool := range link.Pools() {
			if pool.Region != servers.Region || link.ParentUsesMTLS(cond.MTLS) {
				continue // the checks of mTLS policies cover the latter
			}
			d := link.DefaultMTLS(cond, pool)
			for e := range pool.Endpoints() {
				switch strict := servers.StrictWithoutPolicy(e); {
				case strict != traffic.Origin{}:
					by = strict
					unidentified = append(unidentified, e.At.String())
				case d.Strict && e.IsHealthy() && !servers.Running().Enforces(e):
					by = d.By
					open = append(open, e.At.String())
				}
			}
		}
	}
	list := func(endpoints []string) string {
		return brief.List(slices.Compact(slices.Sorted(slices.Values(endpoints))), 3)
	}
	if len(open) > 0 {
		out = append(out, feature.Problem{
			Severity: feature.Warning, Code: codeMTLSNotEnforced, Affects: feature.OfService(s.Name),
			Expected: fmt.Sprintf("every server requires mTLS, as %s says", by),
			Found:    "these endpoints have no sidecar and do not use xDS, so they accept plaintext: " + list(open),
			Action:   "give them a sidecar, or list the service in mtls.exempt"})
	}
	if len(unidentified) > 0 {
		out = append(out, feature.Problem{
			Code: codeMTLSIdentitiesMissing, Affects: feature.OfService(s.Name),
			Expected: fmt.Sprintf("the identities of its servers, since %s requires mTLS", by),
			Found:    "its clients use plaintext, and these xDS servers refuse them: " + list(unidentified),
			Action:   serverport.HowToSetIdentities + "; an exempt service needs servers of its own"})
	}
	return out
}

// defaultsHandler returns that of both kinds.
func (o Objects) defaultsHandler() objectapi.Handler {
	statuses := func(s *objectapi.Store, l *objectapi.Listing) {
		for _, status := range defaultStatuses(s.Catalog.Conditions()) {
			if string(status.Origin.Kind) == l.Kind.Name {
				l.Statuses.Add(status.Origin, status.Acceptance.Reason, problemsOf(status))
			}
		}
	}
	return objectapi.Handler{Apply: objectapi.OneByOne(o.applyDefault), Statuses: statuses, InTurn: true}
}

// applyDefault writes a policy, and warns of its parts that have no effect, and of those of other policies that lose theirs.
func (o Objects) applyDefault(ctx context.Context, s *objectapi.Store, c *objectapi.Change, r *kindspb.ChangeRequest) error {
	cond := s.Catalog.Conditions()
	policy := defaults.Decode(string(c.Kind.StoredAs), c.Name, c.Spec)
	if policy.Access != nil && !r.GetForce() {
		if found := newlyMisapplied(cond, policy.Access, s.Catalog.Services()); found != "" {
			return apierror.Unmet("NEEDS_FORCE", "%s, or pass --force", found)
		}
	}
	others := slices.DeleteFunc(slices.Clone(cond.Defaults.All()), func(o *defaults.Object) bool { return o.Origin == policy.Origin })
	next := defaults.NewSet(append(others, policy))
	var missing string
	for _, status := range egress.DefaultStatuses(next, cond.Regions(), cond.ClusterRegion) {
		if status.Origin == policy.Origin {
			c.Warnings = problemsOf(status)
			missing = status.MissingTarget()
		}
	}
	isStrictNamespace := policy.Kind == defaults.NamespacePolicy && policy.MTLS.Mode == defaults.Strict
	if isStrictNamespace && len(sidecar.GovernableServices(o.Directory(), s.Catalog.Services(), policy.Namespace)) == 0 {
		missing = "no service is known in the namespace " + policy.Namespace
	}
	if missing != "" && !r.GetForce() && !isStored(s, c) {
		return objectapi.ProtectsNothing("the policy", missing)
	}
	known := map[string]bool{}
	for _, warning := range overruledParts(s, cond.Defaults, policy.Origin) {
		known[warning] = true
	}
	overruled := slices.DeleteFunc(overruledParts(s, next, policy.Origin), func(warning string) bool { return known[warning] })
	c.Warnings = append(c.Warnings, brief.Most(overruled, maxOverruled)...)
	_, err := s.Write(ctx, c.Key(), c.Spec)
	return err
}

// maxOverruled limits the warnings about other policies that one default gets.
const maxOverruled = 10

// overruledParts describes the conflicts that all policies except one would have under some defaults.
func overruledParts(s *objectapi.Store, set *defaults.Set, except traffic.Origin) (warnings []string) {
	cond := *s.Catalog.Conditions()
	cond.Defaults = set
	statuses := append(defaultStatuses(&cond), egressStatuses(&cond, s.Catalog.Objects())...)
	sections := access.NewSet(set.Access())
	for _, o := range cond.Access.All() {
		regions := cond.Regions()
		if o.Cluster != "" {
			regions = []string{cond.ClusterRegion[o.Cluster]}
		}
		statuses = append(statuses, access.Status{Origin: o.Origin, Warnings: sections.Overruled(o, regions, s.TrustDomain)})
	}
	for _, status := range statuses {
		for _, w := range status.Warnings {
			if w.Reason == traffic.Conflicted && status.Origin != except {
				warnings = append(warnings, status.Origin.String()+": "+w.Message)
			}
		}
	}
	return warnings
}
