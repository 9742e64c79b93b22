package envoy

import (
	"cmp"
	"net/http"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/translate"
)

// headerChanges returns the headers that Envoy adds and removes.
func headerChanges(changes *traffic.HeaderChanges) (add []*corev3.HeaderValueOption, remove []string) {
	if changes == nil {
		return nil, nil
	}
	option := func(h traffic.Header, action corev3.HeaderValueOption_HeaderAppendAction) *corev3.HeaderValueOption {
		literal := strings.ReplaceAll(h.Value, "%", "%%") // Envoy expands %VARIABLE%
		return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: h.Name, Value: literal}, AppendAction: action, KeepEmptyValue: true}
	}
	for _, h := range changes.Set {
		add = append(add, option(h, corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD))
	}
	for _, h := range changes.Add {
		add = append(add, option(h, corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD))
	}
	return add, changes.Remove
}

// pathRewrite returns the change of the path, or nil. prefix is the one that the rule matched.
// Envoy's own prefix_rewrite would double or lose a slash.
func pathRewrite(r *traffic.Rewrite, prefix string) *matcherv3.RegexMatchAndSubstitute {
	var pattern, with string
	switch {
	case !r.ChangesPath():
		return nil
	case r.FullPath != nil:
		pattern, with = "^/.*$", cmp.Or(*r.FullPath, "/")
	case prefix == "" || strings.TrimRight(*r.Prefix, "/") == "":
		pattern, with = "^"+regexp.QuoteMeta(prefix)+"/?", strings.TrimRight(*r.Prefix, "/")+"/"
	default:
		pattern, with = "^"+regexp.QuoteMeta(prefix), strings.TrimRight(*r.Prefix, "/")
	}
	return &matcherv3.RegexMatchAndSubstitute{Pattern: translate.RouteRegex(pattern), Substitution: strings.ReplaceAll(with, `\`, `\\`)}
}

var redirectCodes = map[int]routev3.RedirectAction_RedirectResponseCode{
	http.StatusMovedPermanently:  routev3.RedirectAction_MOVED_PERMANENTLY,
	http.StatusFound:             routev3.RedirectAction_FOUND,
	http.StatusSeeOther:          routev3.RedirectAction_SEE_OTHER,
	http.StatusTemporaryRedirect: routev3.RedirectAction_TEMPORARY_REDIRECT,
	http.StatusPermanentRedirect: routev3.RedirectAction_PERMANENT_REDIRECT,
}

var wellKnownPorts = map[string]uint16{"http": 80, "https": 443}

// isWellKnown reports whether a URL with a scheme leaves out a port. Requests to Envoy have the scheme http.
func isWellKnown(port uint32, scheme string) bool {
	return port == uint32(wellKnownPorts[cmp.Or(scheme, "http")])
}

// redirectAction translates a redirect on a service port. Without a port, it leads to the
// well-known port of its scheme, or else to the service port.
func redirectAction(r *traffic.Redirect, prefix string, servicePort uint16) *routev3.RedirectAction {
	out := &routev3.RedirectAction{HostRedirect: r.Hostname, ResponseCode: redirectCodes[cmp.Or(r.StatusCode, http.StatusFound)]}
	port := cmp.Or(r.Port, wellKnownPorts[r.Scheme], servicePort)
	// Envoy keeps the port of the request unless it gets a host or a port.
	if r.Hostname == "" && (r.Port != 0 || r.Scheme != "") || r.Hostname != "" && !isWellKnown(uint32(port), r.Scheme) {
		out.PortRedirect = uint32(port)
	}
	if r.Scheme != "" {
		out.SchemeRewriteSpecifier = &routev3.RedirectAction_SchemeRedirect{SchemeRedirect: r.Scheme}
	}
	if rewrite := pathRewrite(&r.Rewrite, prefix); rewrite != nil {
		out.PathRewriteSpecifier = &routev3.RedirectAction_RegexRewrite{RegexRewrite: rewrite}
	}
	return out
}
