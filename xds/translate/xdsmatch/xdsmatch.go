// Package xdsmatch builds the matchers of the xDS matching API, with which Envoy chooses a filter chain, a verdict or
// another action. Envoy requires a name for each input and action, but only shows it.
package xdsmatch

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/xds/translate"
)

type (
	// A Choice is an action, or a matcher that selects one. If a nested matcher selects nothing, Envoy goes on
	// with the next entry of the outer one.
	Choice = xdsmatcherv3.Matcher_OnMatch
	// An Option is a choice with the predicate that selects it.
	Option = xdsmatcherv3.Matcher_MatcherList_FieldMatcher
	// A Predicate is a condition on a connection, a request or a response.
	Predicate = xdsmatcherv3.Matcher_MatcherList_Predicate
)

func Extension(name string, config proto.Message) *xdscorev3.TypedExtensionConfig {
	return &xdscorev3.TypedExtensionConfig{Name: name, TypedConfig: translate.Pack(config)}
}

func Action(name string, config proto.Message) *Choice {
	return &Choice{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{Action: Extension(name, config)}}
}

func Nested(m *xdsmatcherv3.Matcher) *Choice {
	return &Choice{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: m}}
}

// Always makes the same choice for every input.
func Always(c *Choice) *xdsmatcherv3.Matcher { return &xdsmatcherv3.Matcher{OnNoMatch: c} }

// FirstOf chooses by the first predicate that holds.
func FirstOf(options []*Option, otherwise *Choice) *xdsmatcherv3.Matcher {
	list := &xdsmatcherv3.Matcher_MatcherList{Matchers: options}
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: list}, OnNoMatch: otherwise}
}

// When makes a choice if the predicate holds, and otherwise none.
func When(p *Predicate, c *Choice) *xdsmatcherv3.Matcher {
	return FirstOf([]*Option{{Predicate: p, OnMatch: c}}, nil)
}

// Tree chooses by looking an input up.
func Tree(t *xdsmatcherv3.Matcher_MatcherTree, otherwise *Choice) *xdsmatcherv3.Matcher {
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherTree_{MatcherTree: t}, OnNoMatch: otherwise}
}

// ByValue chooses the entry whose key is the input's value. There must be at least one entry.
func ByValue(name string, input proto.Message, entries map[string]*Choice, otherwise *Choice) *xdsmatcherv3.Matcher {
	exact := &xdsmatcherv3.Matcher_MatcherTree_ExactMatchMap{ExactMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{Map: entries}}
	return Tree(&xdsmatcherv3.Matcher_MatcherTree{Input: Extension(name, input), TreeType: exact}, otherwise)
}

// Value holds if the input has a value that matches.
func Value(name string, input proto.Message, value *xdsmatcherv3.StringMatcher) *Predicate {
	return single(&xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
		Input:   Extension(name, input),
		Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: value},
	})
}

// Custom is like [Value] for a matcher that is an extension.
func Custom(inputName string, input proto.Message, name string, matcher proto.Message) *Predicate {
	return single(&xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
		Input:   Extension(inputName, input),
		Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{CustomMatch: Extension(name, matcher)},
	})
}

func single(p *xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate) *Predicate {
	return &Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{SinglePredicate: p}}
}

func Not(p *Predicate) *Predicate {
	return &Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: p}}
}

// Either needs at least one predicate.
func Either(choices ...*Predicate) *Predicate {
	if len(choices) == 1 {
		return choices[0]
	}
	list := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: choices}
	return &Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{OrMatcher: list}}
}

func Both(first, second *Predicate) *Predicate {
	list := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: []*Predicate{first, second}}
	return &Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{AndMatcher: list}}
}

func Exact(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: text}}
}

func Prefix(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: text}}
}

func Suffix(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Suffix{Suffix: text}}
}

func Contains(text string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Contains{Contains: text}}
}

// Regex matches a whole value.
func Regex(pattern string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{SafeRegex: &xdsmatcherv3.RegexMatcher{
		EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}},
		Regex:      pattern,
	}}}
}
