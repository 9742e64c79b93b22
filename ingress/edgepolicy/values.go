package edgepolicy

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	// VerifiedPrefix starts the names of the headers that a gateway removes from every request that it receives.
	VerifiedPrefix = "x-verified-"
	// ConsumerHeader and TierHeader tell the backend whose API key a request had.
	ConsumerHeader = VerifiedPrefix + "consumer"
	TierHeader     = VerifiedPrefix + "tier"

	gatewayKind = "Gateway"

	// No rule can be exempt from these sections.
	sectionRewrite, sectionUpgrades Section = "rewrite", "upgrades"
)

// IsGateway reports whether the target is a Gateway.
func (t TargetRef) IsGateway() bool { return t.Kind == gatewayKind }

// Sections returns the names of the sections that are set.
func (p *Policy) Sections() (sections []Section) {
	add := func(name Section, set bool) {
		if set {
			sections = append(sections, name)
		}
	}
	add(SectionJWT, p.JWT != nil)
	add(SectionAPIKeys, p.APIKeys != nil)
	add(SectionExternalAuth, p.ExternalAuth != nil)
	add(SectionClientAddresses, p.ClientAddresses != nil)
	add(SectionMaxBodyBytes, p.MaxBodyBytes != nil)
	add(SectionRateLimits, len(p.RateLimits) > 0)
	add(SectionExternalProcessor, p.ExternalProcessor != nil)
	add(SectionCompression, p.Compression != nil)
	add(SectionRequestID, p.RequestID != nil)
	add(SectionCache, p.Cache != nil)
	add(SectionGRPCWeb, p.GRPCWeb != nil)
	add(SectionForwardingHeaders, p.ForwardingHeaders != nil)
	add(sectionRewrite, p.Rewrite != nil)
	add(sectionUpgrades, p.Upgrades != nil)
	add("exempt", len(p.Exempt) > 0)
	add("routesMay", p.RoutesMay != nil)
	add("loadBalancer", p.LoadBalancer != nil)
	add("preserve", p.Preserve != nil)
	return sections
}

// Restricts reports whether a section of the policy refuses some requests.
func (p *Policy) Restricts() bool { return slices.ContainsFunc(p.Sections(), Section.restricts) }

func (s Section) restricts() bool {
	restrictions := []Section{
		SectionJWT, SectionAPIKeys, SectionExternalAuth, SectionClientAddresses, SectionMaxBodyBytes, SectionRateLimits,
		SectionExternalProcessor,
	}
	return slices.Contains(restrictions, s)
}

func (s Section) optional() bool {
	return slices.Contains([]Section{SectionCompression, SectionRequestID, SectionCache, SectionGRPCWeb, SectionForwardingHeaders}, s)
}

// IsOptional reports whether the section itself admits requests without a token. [Effective.IsOptional] decides for a rule.
func (j *JWT) IsOptional() bool { return j.Optional != nil && *j.Optional }

// DemandsToken reports whether the section refuses a request without a token, even if a wider policy admits it.
func (j *JWT) DemandsToken() bool {
	return j.Optional != nil && !*j.Optional || len(j.Claims)+len(j.Scopes) > 0
}

// Slashes reports whether a path keeps either unusual spelling of a slash.
func (p Preserve) Slashes() bool { return p.EscapedSlashes || p.RepeatedSlashes }

// Secrets returns the names of the Secrets, in the policy's namespace, that have its API keys.
func (p *Policy) Secrets() (names []string) {
	if p.APIKeys == nil || len(p.APIKeys.Sources) > maxKeySources {
		return nil
	}
	for _, source := range p.APIKeys.Sources {
		if traffic.IsSubdomain(source.Secret) {
			names = append(names, source.Secret)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Path returns the keys that lead to the claim in a token's payload.
func (c Claim) Path() []string {
	if strings.Contains(string(c), "/") {
		return []string{string(c)}
	}
	return strings.Split(string(c), ".")
}

// HeaderName returns the header that has the token, in lower case.
func (p Provider) HeaderName() string { return strings.ToLower(cmp.Or(p.Header, "authorization")) }

// HeaderName returns the header that has the key, in lower case.
func (k *APIKeys) HeaderName() string { return strings.ToLower(cmp.Or(k.Header, "x-api-key")) }

// HeaderName returns the header that has the ID, in lower case.
func (r *RequestID) HeaderName() string { return strings.ToLower(cmp.Or(r.Header, "x-request-id")) }

// Period returns the unit of the limit as a duration, or zero if the unit is unknown.
func (l *RateLimit) Period() time.Duration { return traffic.RateLimit{Unit: l.Unit}.Period() }

// ParseNetwork reads an entry of [ClientAddresses].
func ParseNetwork(written string) (network netip.Prefix, ok bool) {
	if address, err := netip.ParseAddr(written); err == nil {
		return netip.PrefixFrom(address, address.BitLen()), address.Zone() == "" && !address.Is4In6()
	}
	network, err := netip.ParsePrefix(written)
	return network, err == nil && !network.Addr().Is4In6() && network == network.Masked()
}

// maxShortList is the most networks that a gateway repeats for each match.
const maxShortList = 256

// IsLong reports whether the lists are outside the routes, however many matches the policy covers. a may be nil.
func (a *ClientAddresses) IsLong() bool {
	return a != nil && max(len(a.Allow), len(a.Deny)) > maxShortList
}
