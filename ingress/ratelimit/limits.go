package ratelimit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
)

// limit is a rate limit as it applies to one request.
type limit struct {
	namespace string
	// policy decides on the owner, and name tells the limit from the others of its policy.
	policy, name string
	requests     uint32
	period       time.Duration
	// report is true if clients get the quota in response headers.
	report bool
}

// reference is how a descriptor names a limit.
type reference struct{ domain, policy, limit, tier string }

// find returns a limit only if it applies to the caller, so that no workload can use up the counters of another.
func (s *Service) find(caller identity.ID, ref reference) (limit, bool) {
	switch ref.domain {
	case traffic.GatewayDomain:
		return s.findOfGateway(caller, ref)
	case traffic.ServiceDomain:
		return s.findOfService(caller, ref)
	}
	return limit{}, false
}

func (s *Service) findOfGateway(caller identity.ID, ref reference) (limit, bool) {
	name, isGateway := strings.CutSuffix(caller.Name, ingress.Account(""))
	if !isGateway {
		return limit{}, false
	}
	p := s.policies.find(time.Now(), traffic.Name{Namespace: caller.Namespace, Name: name}, ref.policy)
	index, err := strconv.Atoi(ref.limit)
	if p == nil || err != nil || index < 0 || index >= len(p.Spec.RateLimits) {
		return limit{}, false
	}
	written := p.Spec.RateLimits[index]
	l := limit{
		namespace: p.Namespace,
		policy:    ref.domain + " " + ref.policy,
		// A change of the number of requests keeps the counts.
		name:     fmt.Sprintf("%d %s %s %s%s", index, written.Unit, written.Per, written.Claim, written.Header),
		requests: written.Requests,
		period:   written.Period(),
		report:   written.ResponseHeaders,
	}
	if i := slices.IndexFunc(written.Tiers, func(t edgepolicy.TierLimit) bool { return t.Name == ref.tier }); i >= 0 {
		l.name += " " + ref.tier
		l.requests = written.Tiers[i].Requests
	}
	return l, true
}

func (s *Service) findOfService(caller identity.ID, ref reference) (limit, bool) {
	namespace, name, _ := strings.Cut(ref.policy, "/")
	for _, l := range s.ServerLimits(traffic.Name{Namespace: namespace, Name: name}, caller) {
		if l.IsRegional() && l.ID() == ref.limit {
			return limit{namespace, ref.domain + " " + ref.policy, ref.limit, l.Requests, l.Period(), l.ResponseHeaders}, true
		}
	}
	return limit{}, false
}
