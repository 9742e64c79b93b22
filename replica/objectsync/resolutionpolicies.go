package objectsync

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/replica/v1alpha1"
)

// A ResolutionPolicy is stored as a [catalog.ClusterPolicy]. Every replica decides by itself which policy of a service applies: an
// operator's comes first, then the oldest one, and a cluster can set a policy only for services that it may export. The status
// reports that decision.

func (c *converter) resolutionPolicy(it *item) {
	spec, err := readSpec[v1alpha1.ResolutionPolicySpec](it.object)
	if err != nil {
		it.problem = invalid(err)
		return
	}
	policy, err := translateResolutionPolicy(it.origin.Namespace, it.created, &spec)
	// The status of another policy names this one, so its stored name must not be shortened.
	_, nameErr := catalog.ParsePolicyOrigin(c.cluster + "/" + it.origin.Namespace + "/" + it.object.GetName())
	policy.Policy = policy.Policy.ForStorage()
	stored, _ := json.Marshal(policy) // it has only plain values
	switch err = cmp.Or(err, nameErr); {
	case err != nil:
		it.problem = invalid(err)
	case len(stored) > catalog.MaxClusterPolicy:
		it.problem = invalid(fmt.Errorf("expected at most %d bytes of JSON, found %d; list fewer regions", catalog.MaxClusterPolicy, len(stored)))
	default:
		it.spec = stored
	}
}

// keepsNotInheriting reports whether want is only the new form of a policy that was stored before policies inherited. The stored one
// then stays, until its Kubernetes object is edited; see [catalog.Policy.ForStorage].
func keepsNotInheriting(old *stored, want []byte, object *unstructured.Unstructured) bool {
	var was catalog.ClusterPolicy
	_, saysInherit, _ := unstructured.NestedBool(object.Object, "spec", "inherit")
	if !old.exists() || saysInherit || bytes.Equal(old.Spec, want) || json.Unmarshal(old.Spec, &was) != nil || was.Policy.Inherit != nil {
		return false
	}
	var next catalog.ClusterPolicy
	_ = json.Unmarshal(want, &next) // this replica has encoded it
	return was.Service == next.Service && was.CreatedAt.Equal(next.CreatedAt) && was.Policy.MeansTheSame(next.Policy)
}

// readStandings adds the catalog's verdicts on the cluster's ResolutionPolicies.
func (s *Syncer) readStandings(in *input) {
	in.standings = map[catalog.ObjectKey]catalog.PolicyStanding{}
	for _, standing := range s.Catalog.ClusterPolicies() {
		if standing.Cluster == s.Cluster {
			in.standings[standing.Key()] = standing
		}
	}
}

// planResolutionStatus counts a ResolutionPolicy, and adds its status to the plan if that has changed.
func (in *input) planResolutionStatus(d decision, pending bool, into *plan) {
	obstacle, ok := in.obstacle(d, pending)
	standing, isJudged := in.standings[d.key]
	var want []metav1.Condition // Ready comes first
	switch {
	case !ok, obstacle == nil && !isJudged:
		into.resolutionPolicies[v1alpha1.ReasonPending]++
		return
	case obstacle == nil:
		want = in.standingConditions(standing)
	case obstacle.reason == reasonPending:
		want = notReady(v1alpha1.ReasonPending, obstacle.message)
	case obstacle.reason == reasonTooMany:
		want = notReady(v1alpha1.ReasonTooMany, obstacle.message)
	default:
		want = notReady(v1alpha1.ReasonInvalid, obstacle.message)
	}
	into.resolutionPolicies[want[0].Reason]++
	if conditions, changed := mergeConditions(d.status.Conditions, want, d.object.GetGeneration(), in.now); changed {
		into.statuses = append(into.statuses, statusUpdate{
			kind:   d.kind,
			object: d.object,
			status: map[string]any{"conditions": conditions},
			event:  resolutionPolicyEvent(d.status.Conditions, conditions),
		})
	}
}

// standingConditions returns the conditions of a stored policy.
func (in *input) standingConditions(s catalog.PolicyStanding) []metav1.Condition {
	service := s.About()
	allowed := condition(v1alpha1.PolicyRefused, false, v1alpha1.ReasonAllowed, "cluster "+in.cluster+" may export the service")
	overridden := func(reason, why string) []metav1.Condition {
		return append(notReady(reason, why), condition(v1alpha1.PolicyConflict, true, reason, why), allowed)
	}
	switch s.Standing {
	case catalog.StandsInForce:
		return []metav1.Condition{
			condition(v1alpha1.PolicyReady, true, v1alpha1.ReasonInForce, fmt.Sprintf("the policy is in effect for %s in every region", service)),
			condition(v1alpha1.PolicyConflict, false, v1alpha1.ReasonNoConflicts, "no other policy for the service takes precedence"),
			allowed,
		}
	case catalog.StandsBehindOlder:
		return overridden(v1alpha1.ReasonOlderPolicy, fmt.Sprintf(
			"ResolutionPolicy %s/%s of cluster %s is older or was edited later, and takes precedence for %s",
			s.Winner.Namespace, s.Winner.Name, s.Winner.Cluster, service))
	case catalog.StandsBehindOperator:
		return overridden(v1alpha1.ReasonOperatorPolicy, fmt.Sprintf(
			"an operator's policy for %s takes precedence: see federator get resolutionpolicy %s", service, service))
	case catalog.StandsRefused:
		why := fmt.Sprintf("no export rule of the federation lets cluster %s export %s, so the cluster cannot set its policy; "+
			"rules that match the service: %s", in.cluster, service, strings.Join(s.Rules, ", "))
		return append(notReady(v1alpha1.ReasonExportRules, why), condition(v1alpha1.PolicyRefused, true, v1alpha1.ReasonExportRules, why))
	}
	return notReady(v1alpha1.ReasonClusterNotJoined, fmt.Sprintf("cluster %s is not registered in region %s", in.cluster, in.region))
}

func notReady(reason, message string) []metav1.Condition {
	return []metav1.Condition{condition(v1alpha1.PolicyReady, false, reason, message)}
}
