package traffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var parentName = Name{"shop", "checkout"}

// mergeWorld has clusters a and b, which export checkout, v2 and other/api on port 80. Cluster c
// exports nothing.
type mergeWorld struct {
	ports   []Port
	grants  []*Object
	refused map[Name]bool
	secured map[Name]bool
}

func (w mergeWorld) merge(objects ...*Object) (*Config, []Status) {
	if w.ports == nil {
		w.ports = []Port{{Number: 80, Name: "http"}}
	}
	return Merge(Input{
		Name: parentName, Service: &Service{Ports: w.ports, Clusters: []string{"a", "b"}}, Objects: objects,
		Grants: func(string) []*Object { return w.grants },
		Owns:   func(region, _ string) bool { return region != "intruder" },
		Refuses: func(_, _ string, service Name) []string {
			if w.refused[service] {
				return []string{"payments"}
			}
			return nil
		},
		Backend: func(t Target) *Service {
			if !slices.Contains([]string{"checkout", "v2", "api"}, t.Service.Name) {
				return nil
			}
			return &Service{Ports: []Port{{Number: 80, MTLS: w.secured[t.Service]}}}
		},
	})
}

func backendOf(name string, weight uint32) Backend {
	namespace, short, ok := strings.Cut(name, "/")
	if !ok {
		namespace, short = "shop", name
	}
	return Backend{Service: Name{namespace, short}, Port: 80, Weight: weight}
}

func sendTo(name string, matches ...Match) RouteRule {
	return RouteRule{Matches: matches, Action: Action{Backends: []Backend{backendOf(name, 1)}}}
}

// routeFrom returns a route on the ServiceImport. An empty cluster makes it an operator's.
func routeFrom(cluster, name string, rules ...RouteRule) *Object {
	o := &Object{Origin: Origin{HTTPRoute, cluster, "shop", name}, Route: &Route{Parents: []Parent{{Service: parentName, Import: true}}, Rules: rules}}
	if cluster != "" {
		o.CreatedAt = time.Unix(int64(cluster[0]), 0)
	}
	return o
}

func edited(o *Object, edit func(*Object)) *Object { edit(o); return o }

func onService(o *Object) *Object { o.Route.Parents[0].Import = false; return o }

func policyFrom(cluster, name string, ref TargetRef, timeout time.Duration) *Object {
	settings := Settings{Timeouts: &Timeouts{Request: new(Duration(timeout))}}
	return &Object{Origin: Origin{TrafficPolicy, cluster, "shop", name}, Policy: &Policy{TargetRefs: []TargetRef{ref}, Settings: settings}}
}

func TestMatchesAreOrderedBySpecificityAcrossRoutes(t *testing.T) {
	header, query := []ValueMatch{{Name: "x", Value: "1"}}, []ValueMatch{{Name: "q", Value: "1"}}
	want := []Match{
		{Path: "/", PathType: PathExact}, {Path: "/a.*", PathType: PathRegex}, {Path: "/api/v1"},
		{Path: "/api", Method: "GET"}, {Path: "/api", Headers: header}, {Path: "/api", Query: query}, {Path: "/api"},
		{Headers: header}, {},
	}
	rapid.Check(t, func(t *rapid.T) {
		var routes []*Object
		for i, m := range rapid.Permutation(want).Draw(t, "matches") {
			routes = append(routes, routeFrom("", fmt.Sprint("r", i), sendTo("v2", m)))
		}
		config, _ := mergeWorld{}.merge(routes...)
		var got []Match
		for _, r := range config.RulesFor(80, "") {
			got = append(got, r.Match)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatal(diff)
		}
	})
}

func TestRouteStatuses(t *testing.T) {
	grant := func(cluster string, to GrantTo) []*Object {
		return []*Object{{Origin: Origin{Cluster: cluster}, Grant: &Grant{From: []GrantFrom{{HTTPRoute, "shop"}}, To: []GrantTo{to}}}}
	}
	v2 := Name{"shop", "v2"}
	one := func(o *Object) []*Object { return []*Object{o} }
	const fine = "Accepted ResolvedRefs"
	tests := map[string]struct {
		world  mergeWorld
		routes []*Object
		want   string // by name and cluster
	}{
		"invalid":                     {mergeWorld{}, one(edited(routeFrom("", "r", sendTo("v2")), func(o *Object) { o.Invalid = "bad" })), "UnsupportedValue ResolvedRefs"},
		"in another namespace":        {mergeWorld{}, one(edited(routeFrom("", "r", sendTo("v2")), func(o *Object) { o.Namespace = "other" })), "UnsupportedValue ResolvedRefs"},
		"unknown port":                {mergeWorld{}, one(edited(routeFrom("", "r", sendTo("v2")), func(o *Object) { o.Route.Parents[0].Port = 81 })), "NoMatchingParent ResolvedRefs"},
		"written by a foreign region": {mergeWorld{}, one(edited(routeFrom("a", "r", sendTo("v2")), func(o *Object) { o.Region = "intruder" })), "NotAllowed ResolvedRefs"},
		"cluster without the export":  {mergeWorld{}, one(routeFrom("c", "r", sendTo("v2"))), "NotAllowed ResolvedRefs"},
		"forbidden parent":            {mergeWorld{refused: map[Name]bool{parentName: true}}, one(routeFrom("a", "r", sendTo("v2"))), "NotAllowed ResolvedRefs"},
		"forbidden backend":           {mergeWorld{refused: map[Name]bool{v2: true}}, one(routeFrom("a", "r", sendTo("v2"))), "NotAllowed ResolvedRefs"},
		"forbidden mirror": {mergeWorld{refused: map[Name]bool{v2: true}}, one(edited(routeFrom("a", "r", sendTo("checkout")), func(o *Object) {
			o.Route.Rules[0].Backends[0].Filters.Mirrors = []Mirror{{Backend: backendOf("v2", 0)}}
		})), "NotAllowed ResolvedRefs"},
		"operators ignore export rules":   {mergeWorld{refused: map[Name]bool{v2: true}}, one(routeFrom("", "r", sendTo("v2"))), fine},
		"local backends need no rule":     {mergeWorld{refused: map[Name]bool{v2: true}}, one(onService(routeFrom("a", "r", sendTo("v2")))), fine},
		"missing backend":                 {mergeWorld{}, one(routeFrom("", "r", sendTo("v3"))), "Accepted BackendNotFound"},
		"no grant":                        {mergeWorld{}, one(routeFrom("a", "r", sendTo("other/api"))), "Accepted RefNotPermitted"},
		"grant of the route's cluster":    {mergeWorld{grants: grant("a", GrantTo{})}, one(routeFrom("a", "r", sendTo("other/api"))), fine},
		"grant of an operator":            {mergeWorld{grants: grant("", GrantTo{Name: "api"})}, one(routeFrom("a", "r", sendTo("other/api"))), fine},
		"grant of another cluster":        {mergeWorld{grants: grant("b", GrantTo{})}, one(routeFrom("a", "r", sendTo("other/api"))), "Accepted RefNotPermitted"},
		"grant for another service":       {mergeWorld{grants: grant("", GrantTo{Name: "db"})}, one(routeFrom("a", "r", sendTo("other/api"))), "Accepted RefNotPermitted"},
		"mTLS parent, anonymous backend":  {mergeWorld{ports: []Port{{Number: 80, MTLS: true}}}, one(routeFrom("", "r", sendTo("v2"))), "Accepted RefNotPermitted"},
		"plaintext parent, mTLS backend":  {mergeWorld{secured: map[Name]bool{v2: true}}, one(routeFrom("", "r", sendTo("v2"))), "Accepted RefNotPermitted"},
		"an operator replaces a cluster":  {mergeWorld{}, []*Object{routeFrom("a", "r", sendTo("v2")), routeFrom("", "s", sendTo("v2"))}, "Conflicted ResolvedRefs, " + fine},
		"an import replaces a local one":  {mergeWorld{}, []*Object{onService(routeFrom("a", "r", sendTo("v2"))), routeFrom("b", "r", sendTo("v2"))}, "Conflicted ResolvedRefs, " + fine},
		"identical copies count as one":   {mergeWorld{}, []*Object{routeFrom("a", "r", sendTo("v3")), routeFrom("b", "r", sendTo("v3"))}, "Accepted BackendNotFound, Accepted BackendNotFound"},
		"the older of two copies wins":    {mergeWorld{}, []*Object{routeFrom("b", "r", sendTo("v2")), routeFrom("a", "r", sendTo("checkout"))}, fine + ", Conflicted ResolvedRefs"},
		"local routes do not conflict":    {mergeWorld{}, []*Object{onService(routeFrom("b", "r", sendTo("v2"))), onService(routeFrom("a", "r", sendTo("checkout")))}, fine + ", " + fine},
		"a repeated match is shadowed":    {mergeWorld{}, []*Object{routeFrom("", "r", sendTo("v2")), routeFrom("", "s", sendTo("checkout"))}, fine + ", " + fine + " shadowed"},
		"a GRPCRoute replaces HTTPRoutes": {mergeWorld{}, []*Object{routeFrom("", "r", sendTo("v2")), edited(routeFrom("", "s", sendTo("v2")), func(o *Object) { o.Kind = GRPCRoute })}, "Conflicted ResolvedRefs, " + fine},
		"too many matches":                {mergeWorld{}, []*Object{routeFrom("", "r", sendTo("v2", make([]Match, MaxRules)...)), routeFrom("", "s", sendTo("v2"))}, fine + ", Conflicted ResolvedRefs"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			config, statuses := test.world.merge(test.routes...)
			var got []string
			for _, s := range statuses {
				got = append(got, fmt.Sprint(s.Acceptance.Reason, " ", s.Backends.Reason, strings.Repeat(" shadowed", len(s.Shadowed))))
				used := config != nil && slices.ContainsFunc(config.Rules, func(r Rule) bool { return r.Origin == s.Origin })
				if s.Acceptance.Reason != Accepted && (used || s.Acceptance.Message == "") {
					t.Errorf("a rejected route must have a message and no effect: %+v", s)
				}
			}
			if got := strings.Join(got, ", "); got != test.want {
				t.Errorf("got %q, want %q\n%+v", got, test.want, statuses)
			}
		})
	}
}

func TestTheCatchAllRuleBecomesASplit(t *testing.T) {
	filtered := backendOf("v2", 10)
	filtered.Filters.ResponseHeaders = &HeaderChanges{Remove: []string{"x"}}
	among := func(backends ...Backend) RouteRule { return RouteRule{Action: Action{Backends: backends}} }
	tests := map[string]struct {
		rule      RouteRule
		split     string
		isDefault bool
	}{
		"weights":              {among(backendOf("checkout", 90), backendOf("v2", 10)), "checkout=90 v2=10", true},
		"weight zero is kept":  {among(backendOf("checkout", 1), backendOf("v2", 0)), "checkout=1 v2=0", true},
		"only the parent":      {sendTo("checkout"), "", true},
		"all weights zero":     {among(backendOf("v2", 0)), "", false},
		"a match":              {sendTo("v2", Match{Path: "/api"}), "", false},
		"a missing backend":    {among(backendOf("v2", 1), backendOf("v3", 1)), "v2=1", false},
		"an idle missing one":  {among(backendOf("v2", 1), backendOf("v3", 0)), "v2=1", true},
		"a backend's filter":   {among(backendOf("checkout", 90), filtered), "checkout=90 v2=10", false},
		"a redirect":           {RouteRule{Action: Action{Filters: Filters{Redirect: &Redirect{StatusCode: 302}}}}, "", false},
		"no backend of weight": {among(), "", false},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			config, _ := mergeWorld{}.merge(routeFrom("", "r", test.rule))
			var got []string
			if split := config.SplitFor(80, "", "west"); split != nil {
				for _, b := range split.Backends {
					got = append(got, fmt.Sprint(b.Service.Name, "=", b.Weight))
				}
			}
			if got := strings.Join(got, " "); got != test.split || config.Rules[0].Default != test.isDefault {
				t.Errorf("got split %q and default %t, want %q and %t", got, config.Rules[0].Default, test.split, test.isDefault)
			}
		})
	}
}

func TestARouteWithoutAPortDoesNotMoveTheConnectionsOfOtherPorts(t *testing.T) {
	config, _ := mergeWorld{ports: []Port{{Number: 80}, {Number: 5432}}}.merge(routeFrom("", "r", sendTo("v2")))
	if config.SplitFor(80, "", "") == nil || config.SplitFor(5432, "", "") != nil || len(config.RulesFor(5432, "")) != 1 {
		t.Errorf("expected rules on both ports and a split only on port 80: %+v", config)
	}
}

func TestALocalRouteGovernsItsOwnClientsAndItsOwnShare(t *testing.T) {
	config, _ := mergeWorld{}.merge(onService(routeFrom("a", "r", sendTo("v2"))))
	if len(config.RulesFor(80, "a")) != 1 || len(config.RulesFor(80, "b")) != 0 {
		t.Errorf("expected a rule only for the clients of cluster a: %+v", config.Rules)
	}
	if config.SplitFor(80, "a", "") == nil || config.SplitFor(80, "", "") != nil || config.SplitFor(80, "b", "") != nil {
		t.Errorf("expected a split only of the share of cluster a: %+v", config.Splits)
	}
	if got, want := config.Targets(), []Target{{Name{"shop", "v2"}, "a"}}; !slices.Equal(got, want) {
		t.Errorf("got targets %v, want %v", got, want)
	}
}

func TestPolicyPrecedence(t *testing.T) {
	service, route := TargetRef{Kind: "Service", Name: "checkout"}, TargetRef{Kind: "HTTPRoute", Name: "r"}
	rule := TargetRef{Kind: "HTTPRoute", Name: "r", SectionName: "main"}
	tests := map[string]struct {
		policies          []*Object
		ofService, ofRule time.Duration
		statuses          string
	}{
		"a rule inherits":                  {[]*Object{policyFrom("", "p", service, 1)}, 1, 1, "Accepted"},
		"narrower first":                   {[]*Object{policyFrom("", "p", service, 1), policyFrom("", "q", route, 2), policyFrom("", "s", rule, 3)}, 1, 3, "Accepted Conflicted Accepted"},
		"operators before narrower":        {[]*Object{policyFrom("", "p", service, 1), policyFrom("a", "q", rule, 2)}, 1, 1, "Accepted Conflicted"},
		"equal copies do not conflict":     {[]*Object{policyFrom("a", "p", service, 1), policyFrom("b", "p", service, 1)}, 1, 1, "Accepted Accepted"},
		"a cluster must export the target": {[]*Object{policyFrom("c", "p", service, 1)}, 0, 0, "NotAllowed"},
		"unknown rule":                     {[]*Object{policyFrom("", "p", TargetRef{Kind: "HTTPRoute", Name: "r", SectionName: "other"}, 1)}, 0, 0, "TargetNotFound"},
	}
	timeout := func(e Effective) time.Duration {
		if e.Timeouts == nil {
			return 0
		}
		return time.Duration(*e.Timeouts.Request)
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			named := sendTo("v2")
			named.Name = "main"
			config, statuses := mergeWorld{}.merge(append(test.policies, routeFrom("", "r", named))...)
			var got []string
			for _, s := range statuses {
				if s.Origin.Kind == TrafficPolicy {
					got = append(got, string(s.Acceptance.Reason))
				}
			}
			if s, r, got := timeout(config.Policy), timeout(config.Rules[0].Policy), strings.Join(got, " "); s != test.ofService || r != test.ofRule || got != test.statuses {
				t.Errorf("got timeouts %d and %d with %q, want %d and %d with %q", s, r, got, test.ofService, test.ofRule, test.statuses)
			}
		})
	}
}

func TestARuleOverridesSingleFieldsOfAPolicy(t *testing.T) {
	rule := sendTo("v2")
	rule.Timeouts = &Timeouts{BackendRequest: new(Duration(1))}
	policy := policyFrom("", "p", TargetRef{Kind: "Service", Name: "checkout"}, 2)
	config, _ := mergeWorld{}.merge(routeFrom("", "r", rule), policy)
	if diff := cmp.Diff(&Timeouts{Request: new(Duration(2)), BackendRequest: new(Duration(1))}, config.Rules[0].Policy.Timeouts); diff != "" {
		t.Error(diff)
	}
	if policy.Policy.Timeouts.BackendRequest != nil {
		t.Error("the policy itself was changed")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(`{"parents":[{"service":{"namespace":"shop","name":"checkout"}}],"rules":[{"backends":[{"service":{"namespace":"shop","name":"v2"},"weight":1}]}]}`)
	f.Add(`{"spec":{"targetRefs":[{"kind":"Service","name":"checkout"}],"timeouts":{"request":"1s"}}}`)
	f.Fuzz(func(t *testing.T, spec string) {
		var objects []*Object
		for _, kind := range []Kind{HTTPRoute, GRPCRoute, TrafficPolicy} {
			objects = append(objects,
				Decode(Stored{Kind: kind.StoredAs(), Name: "shop/r", Spec: []byte(spec)}),
				Decode(Stored{Kind: kind.StoredFromClusterAs(), Name: "a/shop/r", Spec: []byte(spec)}))
		}
		config, _ := mergeWorld{}.merge(objects...)
		for _, r := range config.RulesFor(80, "a") {
			if slices.ContainsFunc(objects, func(o *Object) bool { return o.Origin == r.Origin && o.Invalid != "" }) {
				t.Fatalf("invalid %s is in effect", r.Origin)
			}
		}
	})
}
