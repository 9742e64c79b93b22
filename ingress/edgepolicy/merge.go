package edgepolicy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// MaxPolicies limits the policies of one Gateway, of one route, and of one rule.
const MaxPolicies = 8

// MaxChecks limits the authorization servers that one request is put to. Each needs a filter of the listener.
const MaxChecks = 2

// Gateway is what the policies of a Gateway decide for its connections.
type Gateway struct {
	LoadBalancer
	Preserve Preserve
	// Upgrades are the further protocols that its routes may allow, in order.
	Upgrades []string
	// Default applies to the rules without policies of their own, and is nil if the Gateway has no policy. Its
	// Addresses also apply to TLSRoutes and TCPRoutes, and its Failure closes their connections.
	Default *Effective
}

// Effective is what applies to the requests of one rule. It is never changed, and nil without policies.
// Its lists start with the policies of the Gateway, and end with those of the rule.
type Effective struct {
	// Failure, if set, says why every request is answered with status 500. The fields below Notes are then empty.
	Failure string
	// Preserve is that of the Gateway.
	Preserve Preserve
	// Notes describe the sections that have no effect here.
	Notes []Note

	// Tokens are the policies with JWT providers. A request needs a valid token for each.
	Tokens []*Resolved
	// Claims are all policies with a JWT section, each with the token that it examines.
	Claims []Bound
	// Keys are the policies with API keys. A request needs a key of each.
	Keys []*Resolved
	// Checks are the policies with ExternalAuth, and last the rule's own filter of that name. None repeats another.
	Checks []*Resolved
	// AsksFirst is true if the first of the checks comes before tokens and API keys. It then precedes those of wider policies.
	AsksFirst bool
	// Addresses are the policies with ClientAddresses.
	Addresses []*Resolved
	// Limits are the policies with rate limits, each with the credentials that identify its consumers.
	Limits []Bound
	// Unverified are the headers that a wider policy would fill with claims or from its server, had the rule no exemption from it.
	Unverified []string
	// MaxBodyBytes is zero without a limit.
	MaxBodyBytes uint32
	Compression  bool
	RequestID    *RequestID
	Cache        bool
	GRPCWeb      bool
	// ForwardingHeaders is true if the backend gets X-Forwarded-Host, X-Forwarded-Port and X-Real-IP.
	ForwardingHeaders bool
	// Processor is the policy with an ExternalProcessor, or nil.
	Processor *Resolved
	Rewrite   *Rewrite
	Upgrades  []string
}

// Restricts reports whether some requests may be refused. e may be nil.
func (e *Effective) Restricts() bool {
	return e != nil && (e.Failure != "" || e.MaxBodyBytes > 0 || len(e.Tokens)+len(e.Keys)+len(e.Addresses)+len(e.Limits) > 0 ||
		len(e.Enforced()) > 0 || e.Processor != nil)
}

// IsOptional reports whether a request may lack the token of one of the [Effective.Tokens].
func (e *Effective) IsOptional(token *Resolved) bool {
	demands := func(b Bound) bool { return b.Token == token && b.Policy.Spec.JWT.DemandsToken() }
	return token.Spec.JWT.IsOptional() && !slices.ContainsFunc(e.Claims, demands)
}

// Enforced returns the checks that are no dry runs.
func (e *Effective) Enforced() []*Resolved {
	return slices.DeleteFunc(slices.Clone(e.Checks), func(p *Resolved) bool { return p.Spec.ExternalAuth.DryRun })
}

// Preserves returns the spellings that the Gateway lets in. e may be nil.
func (e *Effective) Preserves() Preserve {
	if e == nil {
		return Preserve{}
	}
	return e.Preserve
}

// PathRewrite returns the rewrite, or nil. e may be nil.
func (e *Effective) PathRewrite() *Rewrite {
	if e == nil {
		return nil
	}
	return e.Rewrite
}

// Headers returns the request headers that the policies examine, set or remove, in lower case.
func (e *Effective) Headers() []string {
	names := slices.Clone(e.Unverified)
	for _, b := range e.Claims {
		for _, p := range b.Policy.Spec.JWT.Providers {
			names = append(names, p.HeaderName())
		}
		for _, f := range b.Policy.Spec.JWT.ForwardClaims {
			names = append(names, strings.ToLower(f.Header))
		}
	}
	for _, p := range e.Keys {
		names = append(names, p.Spec.APIKeys.HeaderName())
	}
	for _, p := range e.Checks {
		a := p.Spec.ExternalAuth
		names = slices.Concat(names, a.RequestHeaders(), a.ResponseHeaders(), a.OverrideHeaders())
	}
	for _, b := range e.Limits {
		for _, l := range b.Policy.Spec.RateLimits {
			names = append(names, strings.ToLower(l.Header))
		}
	}
	if e.RequestID != nil {
		names = append(names, e.RequestID.HeaderName())
	}
	return names
}

// Bound is a policy with the policies whose token and API key it reads. Either may be nil.
type Bound struct {
	Policy, Token, Key *Resolved
}

// Note says that a part of a policy has no effect.
type Note struct {
	Policy  traffic.Origin
	Message string
}

// Rule identifies a rule of a route for [Merge].
type Rule struct {
	Route traffic.Origin
	// Name is the name of the rule, if it has one, and Names has those of all rules of the route.
	Name  string
	Names []string
	// Incomplete has the names of the rules with an invalid match.
	Incomplete []string
	// ClientCertificates is true if a listener of the route asks its clients for a certificate.
	ClientCertificates bool
	// Filter stands for the rule's ExternalAuth filter. It is nil without one.
	Filter *Resolved
	// Unprotected is true if a rule of the route has that filter and an invalid match.
	Unprotected bool
}

type level int

const (
	gatewayLevel level = iota
	routeLevel
	ruleLevel
)

// attached is a policy at the level at which it covers a rule.
type attached struct {
	*Resolved
	level level
}

// MergeGateway combines the policies that target a Gateway, in any order.
func MergeGateway(policies []*Resolved) (g Gateway) {
	g.Default = Merge(policies, nil, Rule{})
	g.Preserve = g.Default.Preserves()
	g.Upgrades = upgradesOf(policies)
	// Also an invalid policy counts here. Without the PROXY protocol, no client would even get status 500.
	for _, p := range slices.SortedFunc(slices.Values(policies), byPrecedence) {
		if b := p.Spec.LoadBalancer; b != nil {
			g.LoadBalancer = LoadBalancer{TrustedHops: min(b.TrustedHops, maxTrustedHops), ProxyProtocol: b.ProxyProtocol}
			if p.Invalid == "" {
				g.TrustedNetworks = b.TrustedNetworks
			}
			break
		}
	}
	return g
}

// preserved also reads invalid policies, so that a mistake in another section does not change the listeners.
func preserved(ofGateway []*Resolved) (all Preserve) {
	for _, policy := range ofGateway {
		if p := policy.Spec.Preserve; p != nil {
			all.EscapedSlashes = all.EscapedSlashes || p.EscapedSlashes
			all.RepeatedSlashes = all.RepeatedSlashes || p.RepeatedSlashes
			all.HeadersWithUnderscores = all.HeadersWithUnderscores || p.HeadersWithUnderscores
		}
	}
	return all
}

// Merge combines the policies that target a Gateway with those that target one of its routes, with or without a
// sectionName. Their order does not matter. It returns nil if none of them covers the rule.
//
// Restrictions add up. Of the other sections, that of the narrowest and then the oldest policy applies.
func Merge(ofGateway, ofRoute []*Resolved, rule Rule) *Effective {
	m := merger{}
	m.attach(ofGateway, gatewayLevel)
	m.attachToRoute(ofRoute, rule)
	if len(m.policies) == 0 && m.Failure == "" {
		return nil
	}
	m.Preserve = preserved(ofGateway)
	m.authentication()
	m.authorization(rule)
	m.restrictions()
	m.processing(rule)
	m.upgrades(ofGateway)
	m.options(rule)
	if m.Failure != "" {
		return &Effective{Failure: m.Failure, Preserve: m.Preserve, Notes: m.Notes}
	}
	return &m.Effective
}

type merger struct {
	Effective
	// policies are valid, and in order of their level and precedence.
	policies []attached
}

func (m *merger) fail(format string, args ...any) {
	m.Failure = cmp.Or(m.Failure, fmt.Sprintf(format, args...))
}

func (m *merger) note(p attached, format string, args ...any) {
	if n := (Note{p.Origin, fmt.Sprintf(format, args...)}); !slices.Contains(m.Notes, n) {
		m.Notes = append(m.Notes, n)
	}
}

func (m *merger) attach(policies []*Resolved, at level) {
	policies = slices.Compact(slices.SortedFunc(slices.Values(policies), byPrecedence))
	if len(policies) > MaxPolicies {
		m.fail("%d edge policies have the same target, and at most %d may; combine some of them", len(policies), MaxPolicies)
		return
	}
	for _, p := range policies {
		switch {
		case p.Invalid != "" && !p.harmless:
			m.fail("%s is invalid: %s", p.Origin, p.Invalid)
		case p.Invalid == "" && !slices.ContainsFunc(m.policies, func(a attached) bool { return a.Resolved == p }):
			m.policies = append(m.policies, attached{p, at})
		}
	}
}

func (m *merger) attachToRoute(policies []*Resolved, rule Rule) {
	var ofRoute, ofRule []*Resolved
	for _, p := range slices.SortedFunc(slices.Values(policies), byPrecedence) {
		for _, t := range p.Spec.TargetRefs {
			switch {
			case t.Kind != string(rule.Route.Kind) || t.Name != rule.Route.Name:
			case t.SectionName == "":
				ofRoute = append(ofRoute, p)
			case t.SectionName == rule.Name:
				ofRule = append(ofRule, p)
			case !slices.Contains(rule.Names, t.SectionName) && p.MayRestrict():
				// Otherwise a rule would become public when it is renamed.
				m.fail("%s restricts the rule %.100q, which %s does not have; correct its sectionName", p.Origin, t.SectionName, rule.Route)
			case slices.Contains(rule.Incomplete, t.SectionName) && p.MayRestrict():
				// Otherwise the requests that the match was written for would reach a rule without the policy.
				m.fail("%s restricts the rule %.100q of %s, which has an invalid match; correct that match", p.Origin, t.SectionName, rule.Route)
			}
		}
	}
	m.attach(ofRoute, routeLevel)
	m.attach(ofRule, ruleLevel)
	if rule.Filter != nil {
		m.policies = append(m.policies, attached{rule.Filter, ruleLevel})
	}
	if rule.Unprotected {
		m.fail("a rule of %s has an ExternalAuth filter and an invalid match; correct that match", rule.Route)
	}
}

// MayRestrict reports whether the policy may refuse requests.
func (r *Resolved) MayRestrict() bool {
	return r.Invalid != "" && !r.harmless || r.Spec.Restricts()
}

// with returns the policies whose section applies.
func (m *merger) with(s Section) (policies []attached) {
	for _, p := range m.policies {
		if slices.Contains(p.Spec.Sections(), s) && !m.exempt(p, s) {
			policies = append(policies, p)
		}
	}
	return policies
}

// exempt reports whether a narrower policy removes a section of a policy.
func (m *merger) exempt(from attached, s Section) bool {
	for _, p := range m.policies {
		if p.level <= from.level || !slices.Contains(p.Spec.Exempt, s) {
			continue
		}
		if from.level != gatewayLevel || s.optional() || from.Spec.RoutesMay != nil && slices.Contains(from.Spec.RoutesMay.Exempt, s) {
			return true
		}
		m.note(p, "the section %s of %s still applies, because that policy does not list it in routesMay.exempt", s, from.Origin)
	}
	return false
}

func (m *merger) authentication() {
	policies, keys := m.with(SectionJWT), m.with(SectionAPIKeys)
	tokens := slices.DeleteFunc(slices.Clone(policies), func(p attached) bool { return len(p.Spec.JWT.Providers) == 0 })
	m.Tokens, m.Keys = resolved(tokens), resolved(keys)
	for _, p := range policies {
		token, found := nearest(tokens, p)
		if !found || token.level > p.level {
			m.fail("%s has rules for a token, but no policy at or above its level has jwt.providers; add them", p.Origin)
		}
		m.Claims = append(m.Claims, Bound{Policy: p.Resolved, Token: token.Resolved})
	}
	for _, p := range m.policies {
		if p.Spec.JWT != nil && !slices.Contains(policies, p) {
			for _, f := range p.Spec.JWT.ForwardClaims {
				m.Unverified = append(m.Unverified, strings.ToLower(f.Header))
			}
		}
	}
	for _, p := range m.with(SectionRateLimits) {
		m.bindLimits(p, tokens, keys)
	}
}

// authorization follows authentication, whose limits it examines.
func (m *merger) authorization(rule Rule) {
	checks := m.with(SectionExternalAuth)
	for _, p := range checks {
		switch i := slices.IndexFunc(m.Checks, p.SameCheck); {
		case i < 0:
			m.Checks = append(m.Checks, p.Resolved)
		case m.Checks[i].Spec.ExternalAuth.Limit() != p.Spec.ExternalAuth.Limit():
			m.note(p, "externalAuth.timeout has no effect, because %s asks the same server", m.Checks[i].CheckName())
		}
	}
	m.orderChecks(checks)
	if len(m.Checks) > MaxChecks {
		m.fail("%d different external authorizations cover a rule, and at most %d may; remove %s, or exempt the rule from another",
			len(m.Checks), MaxChecks, m.Checks[MaxChecks].CheckName())
	}
	for _, p := range m.Enforced() {
		// Without a route, the result also applies to TLSRoutes and TCPRoutes, which have no use for the server.
		if p.Server.Problem != "" && rule.Route != (traffic.Origin{}) {
			m.fail("the server of %s cannot be used: %s", p.CheckName(), p.Server.Problem)
		}
	}
	var set []string
	for _, p := range m.policies {
		switch a := p.Spec.ExternalAuth; {
		case m.AsksFirst && m.Checks[0] == p.Resolved: // the limits see its headers
		case slices.Contains(checks, p):
			set = append(set, a.ResponseHeaders()...)
		case a != nil: // a client still sends its own credentials to an exempt rule
			isCredential := func(name string) bool { return name == "authorization" || slices.Contains(a.RequestHeaders(), name) }
			m.Unverified = append(m.Unverified, slices.DeleteFunc(a.ResponseHeaders(), isCredential)...)
		}
	}
	if m.AsksFirst { // which has replaced the client's headers already
		replaced := m.Checks[0].Spec.ExternalAuth.ResponseHeaders()
		m.Unverified = slices.DeleteFunc(m.Unverified, func(name string) bool { return slices.Contains(replaced, name) })
	}
	for _, p := range m.with(SectionRateLimits) {
		for i, l := range p.Spec.RateLimits {
			if slices.Contains(set, strings.ToLower(l.Header)) {
				m.note(p, "rateLimits[%d] counts by the header as it is before an authorization server sets it", i)
			}
		}
	}
}

// orderChecks moves the first check with beforeJWT to the front. Its server gets, and can answer, requests without credentials.
// So a route may put it before the credentials of its Gateway only if it could also exempt itself from them.
func (m *merger) orderChecks(checks []attached) {
	for _, p := range checks {
		i := slices.Index(m.Checks, p.Resolved)
		if i < 0 || !p.Spec.ExternalAuth.BeforeJWT {
			continue
		}
		switch owner, section := m.gatewayCredentials(); {
		case m.AsksFirst:
			m.note(p, "beforeJWT has no effect, because %s already comes first", m.Checks[0].CheckName())
		case p.level != gatewayLevel && owner != nil:
			m.note(p, "beforeJWT has no effect, because %s does not list %s in routesMay.exempt", owner.Origin, section)
		default:
			m.AsksFirst = true
			m.Checks = slices.Insert(slices.Delete(m.Checks, i, i+1), 0, p.Resolved)
		}
	}
}

// gatewayCredentials returns a policy of the Gateway with a token or a key from which no route may exempt itself, or nil.
func (m *merger) gatewayCredentials() (*Resolved, Section) {
	for _, s := range []Section{SectionJWT, SectionAPIKeys} {
		for _, p := range m.with(s) {
			if p.level == gatewayLevel && (p.Spec.RoutesMay == nil || !slices.Contains(p.Spec.RoutesMay.Exempt, s)) {
				return p.Resolved, s
			}
		}
	}
	return nil, ""
}

// bindLimits chooses the credentials that the limits of a policy count by. A narrower policy cannot replace those of
// the policy's own level, because it could then give its consumers any name and tier.
func (m *merger) bindLimits(p attached, tokens, keys []attached) {
	token, hasToken := nearest(tokens, p)
	key, hasKey := nearest(keys, p)
	if hasToken && token.level <= p.level && key.level > p.level {
		key = attached{}
	}
	for i, l := range p.Spec.RateLimits {
		switch {
		case l.Per == PerClaim && !hasToken:
			m.note(p, "rateLimits[%d] has one count for all requests to rules without jwt", i)
		case (l.Per == PerConsumer || l.Per == PerTier) && !hasToken && !hasKey:
			m.note(p, "rateLimits[%d] has one count for all requests to rules without jwt or apiKeys", i)
		}
		for _, tier := range l.Tiers {
			if why := whyNobodyHas(tier.Name, p, token, key); why != "" {
				m.note(p, "the tier %s of rateLimits[%d] has no effect, because %s", tier.Name, i, why)
			}
		}
	}
	m.Limits = append(m.Limits, Bound{p.Resolved, token.Resolved, key.Resolved})
}

// whyNobodyHas says why the credentials of a limit never have a tier, or returns "". It does not judge those of
// narrower policies, each of which may have only some of the tiers.
func whyNobodyHas(tier string, limit, token, key attached) string {
	hasTier := func(s KeySource) bool { return s.Tier == tier }
	switch {
	case key.Resolved != nil:
		if key.level <= limit.level && !slices.ContainsFunc(key.Spec.APIKeys.Sources, hasTier) {
			return fmt.Sprintf("no source of %s has that tier", key.Origin)
		}
	case token.Resolved != nil:
		if token.level <= limit.level && token.Spec.JWT.TierClaim == "" {
			return fmt.Sprintf("%s has no jwt.tierClaim", token.Origin)
		}
	case limit.level != gatewayLevel:
		return "some rules have neither jwt nor apiKeys"
	}
	return ""
}

// nearest returns the policy itself if it is a candidate. Otherwise it returns the first candidate of the narrowest level
// that is not below the policy's, or else the first of all.
func nearest(candidates []attached, to attached) (best attached, found bool) {
	for _, c := range candidates {
		if c == to {
			return c, true
		}
		if !found || c.level > best.level && c.level <= to.level {
			best, found = c, true
		}
	}
	return best, found
}

func resolved(policies []attached) []*Resolved {
	return lists.Map(policies, func(p attached) *Resolved { return p.Resolved })
}

func (m *merger) restrictions() {
	m.Addresses = resolved(m.with(SectionClientAddresses))
	for _, p := range m.with(SectionMaxBodyBytes) {
		limit := *p.Spec.MaxBodyBytes
		if m.MaxBodyBytes != 0 && m.MaxBodyBytes < limit {
			m.note(p, "maxBodyBytes has no effect, because another policy allows only %d bytes", m.MaxBodyBytes)
			continue
		}
		m.MaxBodyBytes = limit
	}
}

func (m *merger) options(rule Rule) {
	m.Compression = len(m.with(SectionCompression)) > 0
	m.GRPCWeb = len(m.with(SectionGRPCWeb)) > 0
	m.ForwardingHeaders = len(m.with(SectionForwardingHeaders)) > 0
	if p, ok := m.narrowest(SectionRequestID); ok {
		m.RequestID = p.Spec.RequestID
	}
	if p, ok := m.narrowest(sectionRewrite); ok {
		m.Rewrite = p.Spec.Rewrite
	}
	p, ok := m.narrowest(SectionCache)
	switch {
	case !ok:
	case len(m.Tokens)+len(m.Keys)+len(m.Checks) > 0 || rule.ClientCertificates:
		m.note(p, "cache is refused on the rules that authenticate, because one client would get the responses of another")
	case m.Processor != nil || m.Rewrite != nil:
		m.note(p, "cache has no effect on the rules with externalProcessor or rewrite")
	case !slices.ContainsFunc(m.policies, attached.permitsCache):
		m.note(p, "cache has no effect, because no policy of the Gateway sets routesMay.cache")
	default:
		m.Cache = true
	}
}

func (p attached) permitsCache() bool {
	return p.level == gatewayLevel && (p.Spec.Cache != nil || p.Spec.RoutesMay != nil && p.Spec.RoutesMay.Cache)
}

func (m *merger) narrowest(s Section) (best attached, found bool) {
	for _, p := range m.with(s) {
		if !found || p.level > best.level {
			best, found = p, true
		}
	}
	return best, found
}
