package edgeproxy

import (
	"net/http"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/xds/translate"
	"github.com/federator/federator/internal/xds/translate/envoy"
)

func refuseAsAmbiguous(match *routev3.RouteMatch) *routev3.Route {
	return envoy.DirectResponse(match, http.StatusBadRequest, "the semicolon makes this path ambiguous")
}

// ambiguousPaths refuses [ingress.AmbiguousPath]. Envoy compares the header first, so most requests skip the expression.
func ambiguousPaths() *routev3.Route {
	semicolon := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: ";"}}
	return refuseAsAmbiguous(&routev3.RouteMatch{
		PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: translate.RouteRegex(ingress.AmbiguousPath)},
		Headers:       []*routev3.HeaderMatcher{translate.HasHeader(":path", semicolon)},
	})
}

// hostItem is a rule of a host, or else the refusal of the paths with a prefix.
type hostItem struct {
	rule    *ingress.Rule
	refused string
}

// itemsOf follows each rule with those of its [ingress.Rule.AmbiguousPrefixes] that no earlier rule has.
func itemsOf(rules []*ingress.Rule) []hostItem {
	items, seen := make([]hostItem, 0, len(rules)), map[string]bool{}
	for _, rule := range rules {
		items = append(items, hostItem{rule: rule})
		for _, prefix := range rule.AmbiguousPrefixes() {
			if !seen[prefix] {
				seen[prefix] = true
				items = append(items, hostItem{refused: prefix})
			}
		}
	}
	return items
}

func refusal(prefix string) entry {
	route := refuseAsAmbiguous(&routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: prefix}})
	encoded := translate.Pack(&routev3.VirtualHost{Routes: []*routev3.Route{route}}).GetValue()
	return entry{part: &part{encoded: encoded, routes: 1}, key: prefix, open: true}
}
