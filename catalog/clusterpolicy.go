package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// KindClusterPolicy is the kind of the failover policies that users of a Kubernetes cluster write for their services.
// Spec is a [ClusterPolicy], named by its [PolicyOrigin].
const KindClusterPolicy ObjectKind = "clusterpolicy"

const (
	// MaxOriginName limits the name in a [PolicyOrigin], and MaxOrigin its whole string, in bytes. Regions reject longer ones.
	MaxOriginName = 63
	MaxOrigin     = 253
	// MaxClusterPolicy limits the JSON of a [ClusterPolicy], in bytes.
	MaxClusterPolicy = MaxSpec / 2
)

// PolicyOrigin identifies a policy that comes from a cluster.
type PolicyOrigin struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// String returns "cluster/namespace/name", the name of its object.
func (o PolicyOrigin) String() string { return o.Cluster + "/" + o.Namespace + "/" + o.Name }

// Compare orders origins by cluster, namespace and name.
func (o PolicyOrigin) Compare(p PolicyOrigin) int {
	return cmp.Or(strings.Compare(o.Cluster, p.Cluster), strings.Compare(o.Namespace, p.Namespace), strings.Compare(o.Name, p.Name))
}

// Key returns the key of the object that stores the policy.
func (o PolicyOrigin) Key() ObjectKey { return ObjectKey{KindClusterPolicy, o.String()} }

// ParsePolicyOrigin reads what [PolicyOrigin.String] wrote. The name may be a DNS
// subdomain of up to [MaxOriginName] bytes.
func ParsePolicyOrigin(s string) (PolicyOrigin, error) {
	parts := strings.Split(s, "/")
	if len(parts) != 3 || len(s) > MaxOrigin {
		return PolicyOrigin{}, fmt.Errorf("policy %.100q: expected CLUSTER/NAMESPACE/NAME of at most %d bytes together", s, MaxOrigin)
	}
	o := PolicyOrigin{parts[0], parts[1], parts[2]}
	labels := strings.Split(o.Name, ".")
	if len(o.Name) > MaxOriginName || slices.ContainsFunc(labels, func(l string) bool { return !isLabel(l) }) {
		return o, fmt.Errorf("policy %.100q: expected a name of DNS labels joined by dots, of at most %d bytes", s, MaxOriginName)
	}
	return o, cmp.Or(ValidateCluster(o.Cluster), ValidateLabel("namespace", o.Namespace))
}

// ClusterPolicy is a policy for one service of the namespace that it comes from.
type ClusterPolicy struct {
	// Service is the name of the service, without the namespace.
	Service string `json:"service"`
	// CreatedAt is the age by which policies are ranked: the oldest one for a service takes effect. It begins as the creation
	// time according to the cluster's API server. An edited copy is stored as a nanosecond older than the copies of other
	// clusters, so that the edit wins; see replica/objectsync/edits.go.
	CreatedAt time.Time `json:"createdAt"`
	Policy    Policy    `json:"policy"`
}

// PolicyClaim is one cluster's candidate for the policy of a service. Several clusters can write a policy for the same
// service, and [JudgePolicies] chooses among them.
type PolicyClaim struct {
	PolicyOrigin
	ClusterPolicy
	// Region is the region that wrote the policy.
	Region string
}

// About returns the service to which the policy applies.
func (c *PolicyClaim) About() ServiceName { return ServiceName{c.Namespace, c.Service} }

// compareAge orders claims by precedence.
func (c *PolicyClaim) compareAge(o *PolicyClaim) int {
	return cmp.Or(c.CreatedAt.Compare(o.CreatedAt), c.PolicyOrigin.Compare(o.PolicyOrigin))
}

// ReadClusterPolicy reads the spec of an object that is not deleted.
func ReadClusterPolicy(o *Object) (PolicyClaim, error) {
	c := PolicyClaim{Region: o.Version.Region}
	var err error
	if c.PolicyOrigin, err = ParsePolicyOrigin(o.Name); err != nil {
		return c, err
	}
	if err = json.Unmarshal(o.Spec, &c.ClusterPolicy); err != nil {
		return c, err
	}
	return c, c.About().Validate()
}

// Standing is the status of a [PolicyClaim].
type Standing string

// The statuses of a claim.
const (
	// StandsInForce means that the policy decides how its service is resolved.
	StandsInForce Standing = "in force"
	// StandsBehindOperator means that an operator's policy for the service takes precedence.
	StandsBehindOperator Standing = "behind an operator's policy"
	// StandsBehindOlder means that an older policy for the service takes effect; see [PolicyStanding.Winner].
	StandsBehindOlder Standing = "behind an older policy"
	// StandsRefused means that the export rules forbid the cluster to export the service, and therefore to set its policy; see
	// [PolicyStanding.Rules].
	StandsRefused Standing = "refused"
	// StandsForeign means that the region that wrote the policy does not own the cluster, or no longer does.
	StandsForeign Standing = "foreign"
)

// PolicyStanding is a claim with its status.
type PolicyStanding struct {
	PolicyClaim
	Standing Standing
	Winner   PolicyOrigin // the policy that takes effect instead; set only with StandsBehindOlder
	// Rules are the export rules that match the service. They are set only if the claim is refused.
	Rules []string
}

// PolicyLaw holds the lookups with which [JudgePolicies] decides whether a claim is permitted or overridden.
type PolicyLaw struct {
	// Owns reports whether a cluster is the region's.
	Owns func(region, cluster string) bool
	// Refuses returns the export rules that forbid a cluster to set a service's policy, or
	// none if it may.
	Refuses func(region, cluster string, service ServiceName) []string
	// Operator reports whether operators wrote a policy for the service.
	Operator func(ServiceName) bool
}

// JudgePolicies decides which claims take effect. For each service that is the oldest
// permitted claim, unless an operator has set a policy. The order of the claims does not
// matter. The result is ordered by origin.
func JudgePolicies(claims []PolicyClaim, law PolicyLaw) []PolicyStanding {
	out := make([]PolicyStanding, len(claims))
	oldest := map[ServiceName]*PolicyStanding{}
	for i := range claims {
		p := &out[i]
		p.PolicyClaim = claims[i]
		about := p.About()
		if !law.Owns(p.Region, p.Cluster) {
			p.Standing = StandsForeign
			continue
		}
		if p.Rules = law.Refuses(p.Region, p.Cluster, about); len(p.Rules) > 0 {
			p.Standing = StandsRefused
			continue
		}
		if best := oldest[about]; best == nil || p.compareAge(&best.PolicyClaim) < 0 {
			oldest[about] = p
		}
	}
	for i := range out {
		p := &out[i]
		best := oldest[p.About()]
		switch {
		case p.Standing != "": // found foreign or refused above
		case law.Operator(p.About()):
			p.Standing = StandsBehindOperator
		case p == best:
			p.Standing = StandsInForce
		default:
			p.Standing, p.Winner = StandsBehindOlder, best.PolicyOrigin
		}
	}
	slices.SortFunc(out, func(a, b PolicyStanding) int { return a.PolicyOrigin.Compare(b.PolicyOrigin) })
	return out
}
