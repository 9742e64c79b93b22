package intents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// The limits on the policies of one cluster. If there are more, the oldest take effect.
const (
	MaxPolicies             = 1000
	MaxPoliciesPerNamespace = 100
)

// Policies is the state from which [Policies.Plan] decides which ResolutionPolicies a [Registrar] writes to the federation.
type Policies struct {
	// Cluster and Region identify the local cluster.
	Cluster, Region string
	// Objects are the ResolutionPolicies in the API server. Whole is true if the list is
	// complete; only then is a stored policy without an object deleted.
	Objects []*v1alpha1.ResolutionPolicy
	Whole   bool
	// Written are the federation's objects of kind [catalog.KindClusterPolicy]. Standings say
	// which of them are in effect.
	Written   []*catalog.Object
	Standings []catalog.PolicyStanding
	// Stuck says why the last write of a policy to the federation failed.
	Stuck map[catalog.PolicyOrigin]string
	Now   metav1.Time
}

// PolicyPlan lists the writes for the ResolutionPolicies.
type PolicyPlan struct {
	// Puts and Deletes go to the federation, sorted by origin: the cluster, namespace and name of the ResolutionPolicy.
	Puts    []PolicyPut
	Deletes []PolicyPut
	// Statuses are the objects whose status must be updated. Notices are the Events to record
	// with those updates.
	Statuses []*v1alpha1.ResolutionPolicy
	Notices  map[types.UID]Notice
	// Standing counts the objects by the reason of their condition Ready.
	Standing map[string]int
}

// PolicyPut is one write to the federation. Seen is the version that it replaces, or zero.
type PolicyPut struct {
	Origin catalog.PolicyOrigin
	Policy catalog.ClusterPolicy
	Seen   catalog.ObjectVersion
}

// Plan returns the writes for the current state.
func (in *Policies) Plan() PolicyPlan {
	plan := PolicyPlan{Standing: map[string]int{}, Notices: map[types.UID]Notice{}}
	written := in.storedPolicies()
	standings := map[catalog.PolicyOrigin]*catalog.PolicyStanding{}
	for i := range in.Standings {
		standings[in.Standings[i].PolicyOrigin] = &in.Standings[i]
	}
	keep := map[catalog.PolicyOrigin]bool{} // all other stored policies are deleted
	exceedsLimit := in.overLimit()
	for _, p := range in.Objects {
		if p.DeletionTimestamp != nil {
			continue
		}
		origin := in.origin(p)
		policy, conditions := in.validate(p, exceedsLimit[p])
		// If the object has fields of a newer release, its stored version stays, because that may keep traffic out of a region.
		if p.Spec.Unreadable != "" && !exceedsLimit[p] {
			keep[origin] = true
		}
		if conditions == nil { // the policy is valid
			keep[origin] = true
			o := written[origin]
			if !in.matches(o, &policy) {
				plan.Puts = append(plan.Puts, PolicyPut{origin, policy, versionOf(o)})
				if in.Stuck[origin] == "" {
					plan.Standing[v1alpha1.ReasonPending]++
					continue // the status is set after the write to the federation, unless the last attempt failed
				}
			}
			conditions = in.conditions(origin, &policy, standings[origin])
		}
		plan.Standing[conditions[0].Reason]++ // the first condition is always Ready
		if next := in.withConditions(p, conditions); next != nil {
			plan.Statuses = append(plan.Statuses, next)
			if n, ok := policyNotice(p, next); ok {
				plan.Notices[p.UID] = n
			}
		}
	}
	for origin, o := range written {
		if in.Whole && !keep[origin] && !o.Deleted {
			plan.Deletes = append(plan.Deletes, PolicyPut{Origin: origin, Seen: o.Version})
		}
	}
	for _, puts := range [][]PolicyPut{plan.Puts, plan.Deletes} {
		slices.SortFunc(puts, func(a, b PolicyPut) int { return a.Origin.Compare(b.Origin) })
	}
	return plan
}

// validate converts an object to the federation's policy, or returns the conditions that explain
// why it is rejected.
func (in *Policies) validate(p *v1alpha1.ResolutionPolicy, exceedsLimit bool) (catalog.ClusterPolicy, []metav1.Condition) {
	if exceedsLimit {
		return catalog.ClusterPolicy{}, notReady(v1alpha1.ReasonTooMany, fmt.Sprintf(
			"only the oldest %d ResolutionPolicies of a namespace and %d of a cluster take effect; delete unused ones",
			MaxPoliciesPerNamespace, MaxPolicies))
	}
	policy, err := translate(p)
	if err = cmp.Or(checkReadable(p.Spec.Unreadable), err, checkSize(in.origin(p), &policy)); err != nil {
		return policy, notReady(v1alpha1.ReasonInvalid, err.Error())
	}
	return policy, nil
}

// checkReadable returns an error if an object has fields of a newer CRD.
func checkReadable(unreadable string) error {
	if unreadable == "" {
		return nil
	}
	return fmt.Errorf("this release of federator cannot read the object: %.500s; remove the field, or upgrade federator", unreadable)
}

// checkSize returns an error if a policy or its name is too large for the federation.
func checkSize(origin catalog.PolicyOrigin, p *catalog.ClusterPolicy) error {
	if _, err := catalog.ParsePolicyOrigin(origin.String()); err != nil {
		return err
	}
	spec, err := json.Marshal(p)
	if err == nil && len(spec) > catalog.MaxClusterPolicy {
		err = fmt.Errorf("expected at most %d bytes of JSON, found %d; list fewer regions", catalog.MaxClusterPolicy, len(spec))
	}
	return err
}

func (in *Policies) origin(p *v1alpha1.ResolutionPolicy) catalog.PolicyOrigin {
	return catalog.PolicyOrigin{Cluster: in.Cluster, Namespace: p.Namespace, Name: p.Name}
}

// storedPolicies returns the federation's policies that came from this cluster.
func (in *Policies) storedPolicies() map[catalog.PolicyOrigin]*catalog.Object {
	out := map[catalog.PolicyOrigin]*catalog.Object{}
	for _, o := range in.Written {
		origin, err := catalog.ParsePolicyOrigin(o.Name)
		if err == nil && o.Kind == catalog.KindClusterPolicy && origin.Cluster == in.Cluster {
			out[origin] = o
		}
	}
	return out
}

// overLimit returns the newest objects, which exceed the limits.
func (in *Policies) overLimit() map[*v1alpha1.ResolutionPolicy]bool {
	byAge := slices.SortedFunc(slices.Values(in.Objects), func(a, b *v1alpha1.ResolutionPolicy) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), compareNames(a, b))
	})
	out := map[*v1alpha1.ResolutionPolicy]bool{}
	all, perNamespace := 0, map[string]int{}
	for _, p := range byAge {
		if p.DeletionTimestamp != nil {
			continue
		}
		if all >= MaxPolicies || perNamespace[p.Namespace] >= MaxPoliciesPerNamespace {
			out[p] = true
			continue
		}
		all++
		perNamespace[p.Namespace]++
	}
	return out
}

// matches reports whether the federation's object equals the policy and was written by this
// region. Other regions cannot write policies for this cluster.
func (in *Policies) matches(o *catalog.Object, p *catalog.ClusterPolicy) bool {
	if o == nil || o.Deleted || o.Version.Region != in.Region {
		return false
	}
	var have catalog.ClusterPolicy
	return json.Unmarshal(o.Spec, &have) == nil && samePolicy(&have, p)
}

// samePolicy compares two policies in their stored form.
func samePolicy(a, b *catalog.ClusterPolicy) bool {
	x, err1 := json.Marshal(a)
	y, err2 := json.Marshal(b)
	return err1 == nil && err2 == nil && string(x) == string(y)
}

func versionOf(o *catalog.Object) catalog.ObjectVersion {
	if o == nil {
		return catalog.ObjectVersion{}
	}
	return o.Version
}

// conditions returns the conditions of a submitted policy. s says whether the stored version is in effect, and is nil
// if the catalog has no version yet.
func (in *Policies) conditions(origin catalog.PolicyOrigin, policy *catalog.ClusterPolicy, s *catalog.PolicyStanding) []metav1.Condition {
	service := catalog.ServiceName{Namespace: origin.Namespace, Name: policy.Service}
	if s == nil || !samePolicy(&s.ClusterPolicy, policy) {
		why := cmp.Or(in.Stuck[origin], "the region has not stored the policy yet")
		return notReady(v1alpha1.ReasonPending, why)
	}
	allowed := falseCondition(v1alpha1.PolicyRefused, v1alpha1.ReasonAllowed, "cluster "+in.Cluster+" may export the service")
	overridden := func(reason, why string) []metav1.Condition {
		return append(notReady(reason, why), trueCondition(v1alpha1.PolicyConflict, reason, why), allowed)
	}
	switch s.Standing {
	case catalog.StandsInForce:
		return []metav1.Condition{
			trueCondition(v1alpha1.PolicyReady, v1alpha1.ReasonInForce, fmt.Sprintf("the policy is in effect for %s in every region", service)),
			falseCondition(v1alpha1.PolicyConflict, v1alpha1.ReasonNoConflicts, "no other policy for the service takes precedence"), allowed,
		}
	case catalog.StandsBehindOlder:
		return overridden(v1alpha1.ReasonOlderPolicy, fmt.Sprintf("ResolutionPolicy %s/%s of cluster %s is older and takes precedence for %s",
			s.Winner.Namespace, s.Winner.Name, s.Winner.Cluster, service))
	case catalog.StandsBehindOperator:
		return overridden(v1alpha1.ReasonOperatorPolicy, fmt.Sprintf(
			"an operator's policy for %s takes precedence: see federator get resolutionpolicy %s", service, service))
	case catalog.StandsRefused:
		why := fmt.Sprintf("no export rule of the federation lets cluster %s export %s, so the cluster cannot set its policy; "+
			"rules that match the service: %s", in.Cluster, service, strings.Join(s.Rules, ", "))
		return append(notReady(v1alpha1.ReasonExportRules, why), trueCondition(v1alpha1.PolicyRefused, v1alpha1.ReasonExportRules, why))
	}
	return notReady(v1alpha1.ReasonClusterNotJoined, fmt.Sprintf("cluster %s is not registered in region %s", in.Cluster, in.Region))
}

// maxMessage bounds the message of a condition, in bytes. The API's own limit is 32 KiB.
const maxMessage = 2048

func trueCondition(conditionType, reason, message string) metav1.Condition {
	return metav1.Condition{Type: conditionType, Status: metav1.ConditionTrue, Reason: reason, Message: brief.Clip(message, maxMessage, "...")}
}

func falseCondition(conditionType, reason, message string) metav1.Condition {
	c := trueCondition(conditionType, reason, message)
	c.Status = metav1.ConditionFalse
	return c
}

func notReady(reason, message string) []metav1.Condition {
	return []metav1.Condition{falseCondition(v1alpha1.PolicyReady, reason, message)}
}

// withConditions returns a copy of the object with the conditions, or nil if it already has them. Other
// controllers' conditions are kept.
func (in *Policies) withConditions(p *v1alpha1.ResolutionPolicy, conditions []metav1.Condition) *v1alpha1.ResolutionPolicy {
	next := p.DeepCopy()
	ownTypes := []string{v1alpha1.PolicyReady, v1alpha1.PolicyConflict, v1alpha1.PolicyRefused}
	setConditions(&next.Status.Conditions, conditions, ownTypes, p.Generation, in.Now)
	if equality.Semantic.DeepEqual(next.Status, p.Status) {
		return nil
	}
	return next
}

// setConditions replaces the conditions whose types are in ownTypes with want. A condition whose status is
// unchanged keeps its transition time.
func setConditions(have *[]metav1.Condition, want []metav1.Condition, ownTypes []string, generation int64, now metav1.Time) {
	for _, w := range want {
		w.ObservedGeneration, w.LastTransitionTime = generation, now
		meta.SetStatusCondition(have, w)
	}
	for _, kind := range ownTypes {
		if meta.FindStatusCondition(want, kind) == nil {
			meta.RemoveStatusCondition(have, kind)
		}
	}
}
