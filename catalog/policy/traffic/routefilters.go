package traffic

import (
	"slices"
	"strings"
)

// filters checks the filters of a rule that has the given matches, or of one of its backends.
func (c *routeChecker) filters(at string, f *Filters, matches []Match) {
	request := f.RequestHeaders
	if c.onlyForGateways && f.hostHeader() != "" {
		c.hostHeaderValue(at+".requestHeaderModifier.set", f)
		request = f.withHostRewrite().RequestHeaders
	}
	c.headerChanges(at+".requestHeaderModifier", request)
	c.headerChanges(at+".responseHeaderModifier", f.ResponseHeaders)
	if c.kind == GRPCRoute && (f.Rewrite != nil || f.Redirect != nil) {
		c.add(at, "a GRPCRoute cannot rewrite or redirect")
	}
	if f.Rewrite != nil {
		c.rewrite(at+".urlRewrite", f.Rewrite, matches)
	}
	if f.Redirect != nil {
		c.redirect(at+".requestRedirect", f, matches)
	}
	if !c.count(at, len(f.Mirrors), 0, maxRouteList) {
		return
	}
	for i := range f.Mirrors {
		m := &f.Mirrors[i]
		c.backendName(at+".requestMirror.backendRef", &m.Backend)
		c.number(at+".requestMirror.fraction", &m.PerMillion, 0, 1_000_000)
		if m.Backend.Weight != 0 || !m.Backend.Filters.IsZero() {
			c.add(at+".requestMirror.backendRef", "a mirror has no weight and no filters")
		}
	}
}

func (c *routeChecker) redirect(at string, f *Filters, matches []Match) {
	r := f.Redirect
	c.rewrite(at, &r.Rewrite, matches)
	if f.Rewrite != nil || len(f.Mirrors) > 0 {
		c.add(at, "a redirect forwards nothing, so it cannot be combined with URLRewrite or RequestMirror")
	}
	if r.Scheme != "" && r.Scheme != "http" && r.Scheme != "https" {
		c.add(at+".scheme", "expected http or https, found %.100q", r.Scheme)
	}
	if !slices.Contains([]int{301, 302, 303, 307, 308}, r.StatusCode) {
		c.add(at+".statusCode", "expected 301, 302, 303, 307 or 308, found %d", r.StatusCode)
	}
}

func (c *routeChecker) rewrite(at string, r *Rewrite, matches []Match) {
	if r.Hostname != "" && !IsSubdomain(r.Hostname) {
		c.add(at+".hostname", "expected a host name in lower case, without a port, found %.100q", r.Hostname)
	}
	if r.FullPath != nil {
		c.path(at+".path.replaceFullPath", *r.FullPath)
	}
	if r.Prefix == nil {
		return
	}
	if *r.Prefix != "" {
		c.path(at+".path.replacePrefixMatch", *r.Prefix)
	}
	if r.FullPath != nil {
		c.add(at+".path", "expected replaceFullPath or replacePrefixMatch, found both")
	}
	if len(matches) > 1 || len(matches) == 1 && matches[0].PathType != PathPrefix {
		c.add(at+".path", "ReplacePrefixMatch requires that the rule has exactly one match, with a path of type PathPrefix")
	}
}

func (c *routeChecker) headerChanges(at string, h *HeaderChanges) {
	if h == nil {
		return
	}
	c.headers(at+".set", h.Set)
	c.headers(at+".add", h.Add)
	if c.count(at+".remove", len(h.Remove), 0, maxRouteList) {
		for i, name := range h.Remove {
			c.changedHeader(indexed(at+".remove", i), name)
		}
	}
}

func (c *routeChecker) headers(at string, headers []Header) {
	if c.count(at, len(headers), 0, maxRouteList) {
		for i, h := range headers {
			c.changedHeader(indexed(at, i)+".name", h.Name)
			c.value(indexed(at, i)+".value", h.Value, maxRouteValue)
		}
	}
}

func (c *routeChecker) changedHeader(at, name string) {
	switch name {
	case "host": // Envoy rejects all routes if one of them changes it
		c.add(at, "the Host header cannot be modified; set the hostname of a URLRewrite filter")
	case "connection", "content-length", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade":
		c.add(at, "the header %s cannot be modified, because HTTP itself depends on it", name)
	default:
		c.headerName(at, name)
	}
}

// ForgeableHeaders returns the headers from which frameworks take the client's address, its scheme, its identity or the
// original URL. A gateway removes them from each request. A star at the end stands for any text.
func ForgeableHeaders() []string {
	return []string{
		"x-forwarded*", "forwarded", "forwarded-for", "x-original-forwarded-for",
		"x-real-ip", "client-ip", "x-client-ip", "x-cluster-client-ip", "true-client-ip", "cf-connecting-ip", "fastly-client-ip",
		"x-original-url", "x-rewrite-url", "x-envoy-*", "x-verified-*",
	}
}

// RemovedBeforeRouting reports whether no request has a header when a gateway chooses its rule. The name is in lower case.
func RemovedBeforeRouting(name string, keepsUnderscores bool) bool {
	if strings.Contains(name, "_") && !keepsUnderscores {
		return true
	}
	setByGateway := []string{"x-forwarded-for", "x-forwarded-proto", "x-forwarded-client-cert", "x-envoy-external-address", "x-envoy-internal"}
	if slices.Contains(setByGateway, name) {
		return false
	}
	name = strings.ReplaceAll(name, "_", "-")
	return slices.ContainsFunc(append(ForgeableHeaders(), "x-federator-*"), func(pattern string) bool {
		prefix, isOpen := strings.CutSuffix(pattern, "*")
		return name == pattern || isOpen && strings.HasPrefix(name, prefix)
	})
}
