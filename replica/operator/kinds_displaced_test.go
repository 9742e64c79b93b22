package operator

import (
	"strings"
	"testing"
)

// Of two conflicting objects of a kind, the name that sorts first wins: "new" displaces "old", and "older" does not.
// A GRPCRoute displaces the HTTPRoutes of its port, whatever its name. Rules for different headers overlap, because one request can
// have both. An empty want means that there must be no such warning.
func TestApplyWarnsOfDisplacedObjects(t *testing.T) {
	route := func(kind, name, match string) string {
		return shopObject(kind, name, "{parentRefs: [{group: '', kind: Service, name: cart}], rules: [{matches: ["+match+"], backendRefs: [{name: cart}]}]}")
	}
	http := func(name, match string) string { return route("HTTPRoute", name, match) }
	policy := func(name, target, timeout string) string {
		return shopObject("TrafficPolicy", name, "{targetRefs: [{"+target+"}], timeouts: {request: "+timeout+"}}")
	}
	const (
		path    = "{path: {value: /a}}"
		header  = "{headers: [{name: a, value: a}]}"
		service = "kind: Service, name: cart"
		onRoute = "kind: HTTPRoute, name: r"
	)
	for name, tt := range map[string]struct{ existing, applied, want string }{
		"the same match": {http("old", path), http("new", path), "it displaces httproute/shop/old: a match of rule 1 never applies"},
		"overlapping": {
			http("old", header),
			http("new", "{headers: [{name: b, value: b}]}"),
			"also match rule 1 of httproute/shop/old",
		},
		"another kind":       {http("old", path), route("GRPCRoute", "z", header), "it displaces httproute/shop/old: not in effect"},
		"a service's policy": {policy("old", service, "1s"), policy("new", service, "2s"), "it displaces trafficpolicy/shop/old"},
		"a route's policy": {
			http("r", path) + policy("old", onRoute, "1s"),
			policy("new", onRoute, "2s"),
			"it displaces trafficpolicy/shop/old",
		},
		"telemetry": {
			shopObject("TelemetryPolicy", "old", "{accessLog: {}}"),
			shopObject("TelemetryPolicy", "new", "{}"),
			"it displaces telemetrypolicy/shop/old",
		},
		"another path":  {http("old", path), http("new", "{path: {value: /b}}"), ""},
		"another value": {http("old", header), http("new", "{headers: [{name: a, value: b}]}"), ""},
		"a later name":  {http("old", path), http("older", path), ""},
	} {
		f := newFixture(t)
		f.applyDocuments(cartVersions + tt.existing)
		for _, dryRun := range []bool{true, false} {
			found := f.submitDocuments(tt.applied, dryRun)
			warnsOfConflict := strings.Contains(found, "displaces") || strings.Contains(found, "also match")
			if !strings.Contains(found, tt.want) || tt.want == "" && warnsOfConflict {
				t.Errorf("%s, dry run %t: expected %q, found %q", name, dryRun, tt.want, found)
			}
		}
	}
}
