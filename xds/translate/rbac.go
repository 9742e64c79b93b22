package translate

import (
	"cmp"
	"slices"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/lists"
)

// This file translates access tables into RBAC rules that Envoy and all gRPC libraries understand.
// They are always ALLOW rules, so whatever a server fails to match is denied.

// TableRules has one policy for each class with access.
func TableRules(t access.Table) *rbacv3.RBAC {
	rules := &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW, Policies: map[string]*rbacv3.Policy{}}
	for i, class := range t {
		if class.Denied {
			continue
		}
		ids := []*rbacv3.Principal{principal(class.Caller)}
		for _, other := range t.Exceptions(i) {
			if !other.Covers(&class.Grant) {
				ids = append(ids, &rbacv3.Principal{Identifier: &rbacv3.Principal_NotId{NotId: principal(other.Caller)}})
			}
		}
		if len(ids) > 1 {
			ids = []*rbacv3.Principal{{Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: ids}}}}
		}
		rules.Policies[cmp.Or(class.Caller, "anyone")] = &rbacv3.Policy{Principals: ids, Permissions: []*rbacv3.Permission{permission(class.Grant)}}
	}
	return rules
}

// principal matches a SPIFFE ID, which may end in *. An empty one matches every client.
func principal(id string) *rbacv3.Principal {
	if id == "" {
		return &rbacv3.Principal{Identifier: &rbacv3.Principal_Any{Any: true}}
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Authenticated_{Authenticated: &rbacv3.Principal_Authenticated{PrincipalName: Matcher(id)}}}
}

func permission(g access.Grant) *rbacv3.Permission {
	var all []*rbacv3.Permission
	if len(g.Deny) > 0 {
		all = append(all, negated(matchesAny(g.Deny, true)))
	}
	for _, list := range g.Allow {
		all = append(all, matchesAny(list, false))
	}
	return allOf(all...)
}

// matchesAny matches the requests that match an entry of a list, which is sorted by methods and parsing. An
// ambiguous path matches every path of a deny rule and none of an allow rule.
func matchesAny(list []access.Match, deny bool) *rbacv3.Permission {
	var alternatives []*rbacv3.Permission
	for len(list) > 0 {
		end := slices.IndexFunc(list, func(m access.Match) bool { return m.Methods != list[0].Methods || m.Parsing != list[0].Parsing })
		if end < 0 {
			end = len(list)
		}
		var conditions []*rbacv3.Permission
		if list[0].Methods != "" {
			conditions = append(conditions, hasMethod(strings.Split(list[0].Methods, "|"), deny))
		}
		if list[0].Path != "" { // the entry for all paths would be the first
			conditions = append(conditions, hasPath(list[:end], deny))
		}
		alternatives, list = append(alternatives, allOf(conditions...)), list[end:]
	}
	return anyOf(alternatives...)
}

func hasMethod(methods []string, ignoreCase bool) *rbacv3.Permission {
	var alternatives []*rbacv3.Permission
	for _, method := range methods {
		value := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: method}, IgnoreCase: ignoreCase}
		alternatives = append(alternatives, &rbacv3.Permission{Rule: &rbacv3.Permission_Header{Header: HasHeader(":method", value)}})
	}
	return anyOf(alternatives...)
}

func hasPath(list []access.Match, deny bool) *rbacv3.Permission {
	parsing := list[0].Parsing
	expression := parsing.AllowedPath
	if deny {
		expression = parsing.DeniedPath
	}
	paths := lists.Map(list, func(m access.Match) *rbacv3.Permission { return pathMatches(expression(m.Path)) })
	if deny {
		return anyOf(append(paths, negated(pathMatches(parsing.Unambiguous())))...)
	}
	return allOf(anyOf(paths...), pathMatches(parsing.Unambiguous()))
}

// maxPathProgram replaces Envoy's limit of 100 on the size of a regular expression. The longest valid
// path of a rule stays far below it.
const maxPathProgram = 100_000

func pathMatches(expression string) *rbacv3.Permission {
	//lint:ignore SA1019 Only this field and the bootstrap can raise the limit.
	engine := &matcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &matcherv3.RegexMatcher_GoogleRE2{MaxProgramSize: wrapperspb.UInt32(maxPathProgram)}}
	path := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: expression, EngineType: engine}}}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_UrlPath{UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: path}}}}
}

func allOf(rules ...*rbacv3.Permission) *rbacv3.Permission {
	switch len(rules) {
	case 0:
		return &rbacv3.Permission{Rule: &rbacv3.Permission_Any{Any: true}}
	case 1:
		return rules[0]
	}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_AndRules{AndRules: &rbacv3.Permission_Set{Rules: rules}}}
}

// anyOf requires at least one rule.
func anyOf(rules ...*rbacv3.Permission) *rbacv3.Permission {
	if len(rules) == 1 {
		return rules[0]
	}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_OrRules{OrRules: &rbacv3.Permission_Set{Rules: rules}}}
}

func negated(rule *rbacv3.Permission) *rbacv3.Permission {
	return &rbacv3.Permission{Rule: &rbacv3.Permission_NotRule{NotRule: rule}}
}

const CallersFilter = "callers"
