package traffic

import (
	"slices"
	"strings"
)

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
