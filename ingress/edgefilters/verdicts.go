package edgefilters

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/xds/translate"
)

// This file builds the matchers of RBAC filters.

type (
	predicate = xdsmatcherv3.Matcher_MatcherList_Predicate
	// verdict allows or denies what a predicate matches.
	verdict = xdsmatcherv3.Matcher_MatcherList_FieldMatcher
)

// allowUnless follows the first verdict that applies, and otherwise allows.
func allowUnless(verdicts ...*verdict) *xdsmatcherv3.Matcher {
	return &xdsmatcherv3.Matcher{
		MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: verdicts}},
		OnNoMatch:   allow(nil).GetOnMatch(),
	}
}

func allow(p *predicate) *verdict {
	return &verdict{Predicate: p, OnMatch: action(&rbacv3.Action{Name: "edge", Action: rbacv3.RBAC_ALLOW})}
}

func deny(name string, p *predicate) *verdict {
	return &verdict{Predicate: p, OnMatch: action(&rbacv3.Action{Name: name, Action: rbacv3.RBAC_DENY})}
}

func not(p *predicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: p}}
}

// either needs at least one predicate.
func either(choices ...*predicate) *predicate {
	if len(choices) == 1 {
		return choices[0]
	}
	list := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: choices}
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{OrMatcher: list}}
}

func both(first, second *predicate) *predicate {
	list := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: []*predicate{first, second}}
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{AndMatcher: list}}
}

func headerHas(name string, value *xdsmatcherv3.StringMatcher) *predicate {
	return valueHas(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: name}, value)
}

// valueHas does not match if the input has no value.
func valueHas(input proto.Message, value *xdsmatcherv3.StringMatcher) *predicate {
	return single(&xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
		Input:   &xdscorev3.TypedExtensionConfig{Name: "input", TypedConfig: translate.Pack(input)},
		Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: value},
	})
}

// valueIn is like [valueHas] for a matcher that is an extension.
func valueIn(input, set proto.Message) *predicate {
	return single(&xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
		Input: &xdscorev3.TypedExtensionConfig{Name: "input", TypedConfig: translate.Pack(input)},
		Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{
			CustomMatch: &xdscorev3.TypedExtensionConfig{Name: "set", TypedConfig: translate.Pack(set)},
		},
	})
}

func single(p *xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{SinglePredicate: p}}
}

func equalTo(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: text}}
}

func containing(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Contains{Contains: text}}
}

func matchingWhole(pattern string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{SafeRegex: &xdsmatcherv3.RegexMatcher{
		EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}},
		Regex:      pattern,
	}}}
}
