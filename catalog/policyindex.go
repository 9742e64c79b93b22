package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/internal/persistent"
)

// policyIndex has what [Catalog.notePolicies] needs to judge the policy of one service without looking at the others.
type policyIndex struct {
	// standings has the claims of clusters by the name of their service, and subjects has that name by the name of the claim's object.
	standings map[string][]PolicyStanding
	subjects  map[string]string
	// spreads counts the policies in effect by their [Policy.SpreadWithin].
	spreads map[time.Duration]int
}

func newPolicyIndex() policyIndex {
	return policyIndex{standings: map[string][]PolicyStanding{}, subjects: map[string]string{}, spreads: map[time.Duration]int{}}
}

// notePolicies brings the resolution policies of cond up to date. It visits only the services whose objects have changed, unless
// the default policy, which the others inherit, or the right to write a policy has changed.
func (c *Catalog) notePolicies(d *dirty, cond *Conditions) {
	before := cond.Policies
	names := map[string]struct{}{}
	for k := range d.objects {
		switch k.Kind {
		case KindPolicy:
			names[k.Name] = struct{}{}
		case KindClusterPolicy:
			c.policies.replaceClaim(k.Name, c.objects.find(k), names)
		}
	}
	if _, changed := names[DefaultPolicy]; changed || d.affectsKinds() {
		c.notePolicy(DefaultPolicy, cond)
		for _, name := range slices.AppendSeq(slices.Collect(before.Keys()), maps.Keys(c.policies.standings)) {
			names[name] = struct{}{}
		}
	}
	for name := range names {
		c.notePolicy(name, cond)
	}
	if cond.Policies != before {
		cond.Spreads = c.policies.countSpreads(before, cond.Policies)
	}
}

// notePolicy finds the policy of one name. An operator's policy takes precedence over the claims of clusters.
func (c *Catalog) notePolicy(name string, cond *Conditions) {
	policy := c.objects.policy(c.objects.find(ObjectKey{KindPolicy, name}))
	claim := c.judgeClaims(name, policy != nil)
	if claim == nil {
		cond.PolicyOrigins.Delete(name)
	} else {
		cond.PolicyOrigins.Set(name, claim.PolicyOrigin)
		policy = &claim.Policy
	}
	switch {
	case policy == nil:
		cond.Policies.Delete(name)
	case isTrue(policy.Inherit) && name != DefaultPolicy:
		cond.Policies.Set(name, policy.Inheriting(cond.Policies.Get(DefaultPolicy)))
	default:
		cond.Policies.Set(name, *policy)
	}
}

// replaceClaim indexes the current version o of a cluster's policy, which may be nil. It adds the services that the policy names,
// or named before, to affected. Those must be judged again.
func (x *policyIndex) replaceClaim(name string, o *Object, affected map[string]struct{}) {
	if subject, known := x.subjects[name]; known {
		x.standings[subject] = slices.DeleteFunc(x.standings[subject], func(p PolicyStanding) bool { return p.String() == name })
		affected[subject] = struct{}{}
		delete(x.subjects, name)
	}
	if o == nil || o.Deleted {
		return
	}
	if claim, err := ReadClusterPolicy(o); err == nil {
		subject := claim.About().String()
		x.subjects[name] = subject
		x.standings[subject] = append(x.standings[subject], PolicyStanding{PolicyClaim: claim})
		affected[subject] = struct{}{}
	}
}

// judgeClaims updates the status of the clusters' policies for one service, and returns the one in force, or nil.
func (c *Catalog) judgeClaims(service string, hasOperatorPolicy bool) *PolicyClaim {
	var claims []PolicyClaim
	for _, p := range c.policies.standings[service] {
		claims = append(claims, p.PolicyClaim)
	}
	if len(claims) == 0 {
		delete(c.policies.standings, service)
		return nil
	}
	standings := JudgePolicies(claims, PolicyLaw{
		Owns: c.records.mayWrite,
		Refuses: func(region, cluster string, service ServiceName) []string {
			return c.rules.refusing(c.rules.matching(service), region, cluster)
		},
		Operator: func(ServiceName) bool { return hasOperatorPolicy },
	})
	c.policies.standings[service] = standings
	if i := slices.IndexFunc(standings, func(p PolicyStanding) bool { return p.Standing == StandsInForce }); i >= 0 {
		return &standings[i].PolicyClaim
	}
	return nil
}

// countSpreads follows a change of the policies, and returns the new [Conditions.Spreads].
func (x *policyIndex) countSpreads(before, after persistent.Map[Policy]) []time.Duration {
	for name := range after.Changed(before) {
		if old := before.Get(name).SpreadWithin; old != nil {
			x.spreads[time.Duration(*old)]--
		}
		if next := after.Get(name).SpreadWithin; next != nil {
			x.spreads[time.Duration(*next)]++
		}
	}
	maps.DeleteFunc(x.spreads, func(_ time.Duration, policies int) bool { return policies == 0 })
	return slices.Sorted(maps.Keys(x.spreads))
}

// ClusterPolicies returns the status of the policies of all clusters, ordered by origin. A
// watch reports their changes as changes of the conditions.
func (c *Catalog) ClusterPolicies() []PolicyStanding {
	c.mu.RLock()
	all := slices.Concat(slices.Collect(maps.Values(c.policies.standings))...)
	c.mu.RUnlock()
	slices.SortFunc(all, func(a, b PolicyStanding) int { return a.PolicyOrigin.Compare(b.PolicyOrigin) })
	return all
}
