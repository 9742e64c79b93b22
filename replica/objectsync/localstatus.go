package objectsync

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// This file combines the verdicts of the federation on a policy with those of the cluster's sidecars. The
// federation's come first, unless it lacks the target.

// localVerdicts says what became of the objects that the cluster's sidecars get.
type localVerdicts struct {
	traffic map[traffic.Origin][]traffic.Status
	access  map[traffic.Origin]access.Status
	// egress has the verdicts on EgressPolicies and ExternalServices.
	egress    map[traffic.Origin]traffic.Condition
	overLimit map[traffic.Origin]*problem
	// overruled has the warnings of EgressPolicies.
	overruled map[traffic.Origin][]traffic.Condition
}

func (s *Syncer) readLocalVerdicts(into *localVerdicts) {
	into.traffic = map[traffic.Origin][]traffic.Status{}
	into.access = map[traffic.Origin]access.Status{}
	for _, v := range s.Local.TrafficStatuses() {
		into.traffic[v.Origin] = append(into.traffic[v.Origin], v)
	}
	for _, v := range s.Local.AccessStatuses(s.TrustDomain) {
		into.access[v.Origin] = v
	}
}

// localProblem says why the sidecars do not get a policy that stays in the cluster, or returns nil.
func (in *input) localProblem(d decision) *problem {
	if d.local == nil || d.claimed() {
		return nil
	}
	return cmp.Or(d.local.problem, in.local.overLimit[d.origin])
}

// policyVerdicts returns the verdicts on the targets of a traffic policy or a telemetry policy.
func (in *input) policyVerdicts(d decision) []traffic.Status {
	federated := in.verdicts[d.origin]
	local := in.local.traffic[d.origin]
	if d.claimed() && len(federated) == 0 {
		return nil // the federation has no verdict yet
	}
	all := slices.DeleteFunc(slices.Clone(federated), func(v traffic.Status) bool {
		lacking := v.Acceptance.Reason == traffic.TargetNotFound || v.Acceptance.Reason == traffic.NotAllowed
		return lacking && slices.ContainsFunc(local, func(l traffic.Status) bool { return l.Ref == v.Ref && l.Acceptance.Reason != traffic.TargetNotFound })
	})
	judged := map[int]bool{}
	for _, v := range all {
		judged[v.Ref] = true
	}
	for _, v := range local {
		if !judged[v.Ref] {
			all = append(all, v)
		}
	}
	return all
}

// accessVerdict returns the verdict on an AccessPolicy, an MTLSPolicy, an EgressPolicy or an ExternalService.
func (in *input) accessVerdict(d decision) (access.Status, bool) {
	if acceptance, ok := in.local.egress[d.origin]; ok {
		return access.Status{Origin: d.origin, Acceptance: acceptance, Warnings: in.local.overruled[d.origin]}, true
	}
	v, federated := in.accessVerdicts[d.origin]
	local, ok := in.local.access[d.origin]
	switch {
	case !ok || d.claimed() && !federated:
		return v, federated
	case !federated || v.Acceptance.Reason == traffic.TargetNotFound:
		return local, true
	case v.Acceptance.Reason != traffic.Accepted && local.Acceptance.Reason == traffic.Accepted:
		v.Acceptance.Message += "; already in effect: " + local.Acceptance.Message
	}
	missing := func(w traffic.Condition) bool { return w.Reason == traffic.TargetNotFound }
	if !slices.ContainsFunc(local.Warnings, missing) {
		v.Warnings = slices.DeleteFunc(slices.Clone(v.Warnings), missing)
	}
	return v, true
}
