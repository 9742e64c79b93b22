package edgefilters

import (
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file builds the matchers of RBAC filters.

// verdict allows or denies what a predicate matches.
type verdict = xdsmatch.Option

// allowUnless follows the first verdict that applies, and otherwise allows.
func allowUnless(verdicts ...*verdict) *xdsmatcherv3.Matcher {
	return xdsmatch.FirstOf(verdicts, allow(nil).GetOnMatch())
}

func allow(p *xdsmatch.Predicate) *verdict {
	return &verdict{Predicate: p, OnMatch: action(&rbacv3.Action{Name: "edge", Action: rbacv3.RBAC_ALLOW})}
}

func deny(name string, p *xdsmatch.Predicate) *verdict {
	return &verdict{Predicate: p, OnMatch: action(&rbacv3.Action{Name: name, Action: rbacv3.RBAC_DENY})}
}

func headerHas(name string, value *xdsmatcherv3.StringMatcher) *xdsmatch.Predicate {
	return valueHas(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: name}, value)
}

// valueHas does not match if the input has no value.
func valueHas(input proto.Message, value *xdsmatcherv3.StringMatcher) *xdsmatch.Predicate {
	return xdsmatch.Value("input", input, value)
}
