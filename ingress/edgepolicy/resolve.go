package edgepolicy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// Resolved is one version of a policy, validated and with its API keys. It is never changed.
type Resolved struct {
	traffic.Origin
	CreatedAt time.Time
	// Spec is not nil. Unless Invalid is empty, only its targets may be used.
	Spec *Policy
	// Keys are in order of their digests.
	Keys []Key
	// KeySets has the result of [JWKS.PublicKeys] for each provider, or "" for one with a URL.
	KeySets []string
	// Server is that of ExternalAuth, and Processor that of ExternalProcessor. The caller of [Resolve] fills them in.
	Server, Processor traffic.Backend
	// Invalid says why the policy cannot be applied.
	Invalid string
	// Warnings describe the keys that are ignored, and doubtful settings.
	Warnings []string
	// BytesPerMatch is about what a proxy needs for each match that the policy covers.
	BytesPerMatch int

	// harmless is true for an invalid policy that is known to restrict nothing.
	harmless bool
}

// Resolve validates a policy, whose [traffic.Object.Spec] is a *[Policy], and reads its API keys. Call it again when
// the policy or one of its [Policy.Secrets] changes.
func Resolve(o *traffic.Object, secrets SecretLookup) *Resolved {
	spec, _ := o.Spec.(*Policy)
	r := &Resolved{Origin: o.Origin, CreatedAt: o.CreatedAt, Spec: cmp.Or(spec, &Policy{}), Invalid: o.Invalid}
	if r.Invalid != "" {
		return r
	}
	err := errors.Join(r.Spec.Validate()...)
	if err == nil && r.Spec.APIKeys != nil {
		r.Keys, r.Warnings, err = readKeys(r.Spec.APIKeys.Sources, secrets)
	}
	if err == nil && r.Spec.JWT != nil {
		for _, provider := range r.Spec.JWT.Providers {
			keys, _ := provider.JWKS.PublicKeys()
			r.KeySets = append(r.KeySets, keys)
		}
	}
	if err != nil {
		r.Invalid = fmt.Sprintf("%.1000s", brief.OneLine(err))
		sections := r.Spec.Sections()
		r.harmless = len(sections) > 0 && !slices.ContainsFunc(sections, func(s Section) bool { return !s.optional() })
		return r
	}
	for _, warning := range r.Spec.ExternalAuth.Warnings("externalAuth") {
		r.Warnings = append(r.Warnings, warning.Error())
	}
	r.BytesPerMatch = bytesPerMatch(r.Spec)
	return r
}

// bytesPerMatch leaves out the API keys, the providers and long lists of addresses, which a gateway holds only once.
func bytesPerMatch(p *Policy) int {
	repeated := Policy{RateLimits: p.RateLimits, ExternalAuth: p.ExternalAuth, Rewrite: p.Rewrite, Upgrades: p.Upgrades}
	if !p.ClientAddresses.IsLong() {
		repeated.ClientAddresses = p.ClientAddresses
	}
	if p.JWT != nil {
		repeated.JWT = &JWT{Claims: p.JWT.Claims, Scopes: p.JWT.Scopes, ForwardClaims: p.JWT.ForwardClaims}
	}
	data, _ := json.Marshal(repeated) // a policy has only values that can be encoded
	size := len(data)
	if p.ExternalAuth != nil {
		size += BytesPerCheck
	}
	if p.ExternalProcessor != nil {
		size += BytesPerCheck
	}
	return size
}

// BytesPerCheck is about what a proxy needs for the filters that ask an authorization server, apart from their settings.
const BytesPerCheck = 2 << 10

// SameCheck reports whether two policies ask one server in the same way.
func (r *Resolved) SameCheck(other *Resolved) bool {
	a, b := *r.Spec.ExternalAuth, *other.Spec.ExternalAuth
	a.BackendRef = b.BackendRef
	a.Timeout = b.Timeout
	return reflect.DeepEqual(a, b) && reflect.DeepEqual(r.Server, other.Server)
}

// CheckName names the section externalAuth of a policy, or that filter of a route.
func (r *Resolved) CheckName() string {
	if r.Kind == Kind {
		return "externalAuth of " + r.Origin.String()
	}
	return "the ExternalAuth filter of " + r.Origin.String()
}

// Covers reports whether the policy targets a rule, or its whole route.
func (r *Resolved) Covers(rule Rule) bool {
	return slices.ContainsFunc(r.Spec.TargetRefs, func(t TargetRef) bool {
		return t.Kind == string(rule.Route.Kind) && t.Name == rule.Route.Name && (t.SectionName == "" || t.SectionName == rule.Name)
	})
}

// ID identifies the policy among those of a Gateway. Policies of one name in two clusters have the same ID, so that
// their gateways share the counts of its rate limits.
func (r *Resolved) ID() string {
	if r.Cluster == "" {
		return "applied/" + r.Namespace + "/" + r.Name
	}
	return r.Namespace + "/" + r.Name
}

// byPrecedence puts operators' policies first, and then the older ones.
func byPrecedence(a, b *Resolved) int {
	return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), a.Origin.Compare(b.Origin))
}
