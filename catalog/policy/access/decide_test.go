package access

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog/policy/traffic"
)

const trustDomain = "acme.example"

var checkout = traffic.Name{Namespace: "shop", Name: "checkout"}

func adminPolicy(spec string) *Object {
	return Decode(traffic.Origin{Kind: AccessPolicy, Namespace: "shop", Name: "admin"}, []byte(spec))
}

func clusterPolicy(cluster, spec string) *Object {
	return Decode(traffic.Origin{Kind: AccessPolicy, Cluster: cluster, Namespace: "shop", Name: "local"}, []byte(`{"spec":`+spec+`}`))
}

// ask decides a request such as "shop/web GET /" to port 80 in cluster west. The caller "-" is unknown.
func ask(protocol Protocol, request string, objects ...*Object) Decision {
	words := strings.SplitN(request, " ", 3)
	r := Request{TrustDomain: trustDomain, Method: words[1], Path: words[2]}
	if words[0] != "-" {
		r.Caller = Caller(words[0]).ID(trustDomain)
	}
	return NewSet(objects).Decide(Scope{checkout, Port{80, protocol}, "", []string{"west"}}, r)
}

func TestDecide(t *testing.T) {
	web, denyAll := adminPolicy(`{"allow":[{"callers":["shop/web"]}]}`), adminPolicy(`{"defaultDeny":true}`)
	denyAdmin := adminPolicy(`{"deny":[{"paths":["/admin/*"],"exceptCallers":["ops/*"]}]}`)
	for _, tt := range []struct {
		name, request string
		objects       []*Object
		want          bool
	}{
		{"no policy", "a/b GET /", nil, true},
		{"default deny", "shop/web GET /", []*Object{denyAll}, false},
		{"allow rules add up", "shop/web GET /", []*Object{denyAll, web}, true},
		{"allow rules deny the rest", "shop/web2 GET /", []*Object{web}, false},
		{"deny beats allow", "shop/web GET /admin", []*Object{web, denyAdmin}, false},
		{"an excepted namespace", "ops/a GET /admin", []*Object{denyAdmin}, true},
		{"a namespace with the same prefix", "ops2/a GET /admin", []*Object{denyAdmin}, false},
		{"another service", "a/b GET /", []*Object{adminPolicy(`{"targetRefs":[{"kind":"Service","name":"cart"}],"defaultDeny":true}`)}, true},
		{"another port", "a/b GET /", []*Object{adminPolicy(`{"deny":[{"ports":[81]}]}`)}, true},
		{"a method in lower case", "a/b delete /", []*Object{adminPolicy(`{"deny":[{"methods":["DELETE"]}]}`)}, false},
		{"a cluster cannot widen", "a/b GET /", []*Object{web, clusterPolicy("west", `{"allow":[{"callers":["*"]}]}`)}, false},
		{"a cluster narrows", "shop/web GET /", []*Object{web, clusterPolicy("west", `{"defaultDeny":true}`)}, false},
		{"another cluster does not", "shop/web GET /", []*Object{web, clusterPolicy("east", `{"defaultDeny":true}`)}, true},
		{"an unknown caller is not allowed", "- GET /", []*Object{adminPolicy(`{"allow":[{"callers":["*"]}]}`)}, false},
		{"an unknown caller may be the denied one", "- GET /", []*Object{adminPolicy(`{"deny":[{"callers":["a/b"]}]}`)}, false},
		{"a dry run opens nothing", "a/b GET /", []*Object{web, adminPolicy(`{"dryRun":true,"allow":[{"callers":["*"]}]}`)}, false},
		{"an unreadable policy", "shop/web GET /", []*Object{web, adminPolicy(`[`)}, false},
		{"an unknown condition", "shop/web GET /", []*Object{adminPolicy(`{"allow":[{"callers":["*"],"hosts":["a"]}]}`)}, false},
		{"an empty list", "shop/web GET /", []*Object{adminPolicy(`{"allow":[{"callers":[],"ports":[80]}]}`)}, false},
		{"invalid targets", "shop/web GET /", []*Object{web, adminPolicy(`{"targetRefs":[{"kind":"Pod","name":"a"}],"defaultDeny":true}`)}, false},
		{"an invalid policy of another service", "a/b GET /", []*Object{adminPolicy(`{"targetRefs":[{"kind":"Service","name":"cart"}]}`)}, true},
	} {
		if d := ask(HTTP, tt.request, tt.objects...); d.Allowed != tt.want {
			t.Errorf("%s: got %+v", tt.name, d)
		}
	}
}

func TestADecisionNamesItsRuleAndTheDryRun(t *testing.T) {
	d := ask(HTTP, "a/b GET /x", adminPolicy(`{"allow":[{"ports":[81]},{"name":"all","callers":["*"]}]}`), clusterPolicy("west", `{"dryRun":true,"deny":[{"paths":["/x"]}]}`))
	if !d.Allowed || d.Reason != "rule allow[1] (all) of accesspolicy/shop/admin matches" || d.DryRun == nil || d.DryRun.Origin.Cluster != "west" || d.DryRun.Rule != "deny[0]" {
		t.Errorf("got %+v with the dry run %+v", d, d.DryRun)
	}
}

func TestHTTPConditionsNeitherCloseNorOpenATCPPort(t *testing.T) {
	for spec, want := range map[string]bool{
		`{"deny":[{"paths":["/*"]}]}`: true, `{"allow":[{"paths":["/*"]}]}`: false, `{"deny":[{"paths":["/*"],"ports":[80]}]}`: false,
	} {
		if d := ask(TCP, "a/b GET /", adminPolicy(spec)); d.Allowed != want {
			t.Errorf("%s: got %+v", spec, d)
		}
	}
}

func TestNoSpellingGetsAroundARule(t *testing.T) {
	deny := adminPolicy(`{"deny":[{"paths":["/admin/key","/jobs/*/run:now"],"grpcMethods":["a.B/C"]}]}`)
	allow := adminPolicy(`{"allow":[{"paths":["/public/*"]}]}`)
	for path := range strings.FieldsSeq(`/admin/key /admin/key/ /ADMIN/Key //admin/key /admin//key /admin/./key /x/../admin/key admin/key /%61dmin/key
		/%2561dmin/key /admin%2fkey /admin%2Fkey /admin%5Ckey /admin\key /admin;x/key /admin/key;x /admin/key?x /admin/key#x /admin/key%3Fx /admin/key%00
		/admin./key /admin/key%20 /%20admin/key /admin/%c0%ae/key http://shop/admin/key /jobs/1/run%3anow /jobs/1/run%3Anow /a.B/C a.B/C
		/public/../admin/key /public/%2e%2e/admin/key /public/..;/admin/key /public/..%20/admin/key /public/%252e%252e/x /public/..%2fx /public\..\x`) {
		if ask(HTTP, "a/b GET "+path, deny).Allowed || ask(HTTP, "a/b GET "+path, allow).Allowed {
			t.Errorf("%s is allowed", path)
		}
	}
	for path := range strings.FieldsSeq(`/public /public/ /public/a.b /public/.well-known/x /public/a%20b /public/a%40b.c /public/caf%C3%A9 /public?next=/../admin/key;%2f`) {
		if !ask(HTTP, "a/b GET "+path, deny, allow).Allowed {
			t.Errorf("%s is denied", path)
		}
	}
	for _, path := range []string{"/PUBLIC/a", "/publicity"} {
		if ask(HTTP, "a/b GET "+path, allow).Allowed {
			t.Errorf("%s is allowed", path)
		}
	}
}

func TestValidationNamesTheField(t *testing.T) {
	for spec, want := range map[string]string{
		`{}`: "expected allow rules", `{"allow":[{}]}`: "allow[0]: expected at least one condition", `{"deny":[]}`: "deny: the list is empty",
		`{"deny":[{"paths":["/a","/a*"]}]}`: "deny[0].paths[1]: ", `{"deny":[{"paths":["/a/../b"]}]}`: "deny[0].paths[0]: ", `{"deny":[{"paths":[""]}]}`: "deny[0].paths[0]: ",
		`{"deny":[{"methods":["get"]}]}`: "deny[0].methods[0]: ", `{"deny":[{"ports":[0]}]}`: "deny[0].ports[0]: ",
		`{"deny":[{"callers":["shop"]}]}`: "deny[0].callers[0]: ", `{"deny":[{"grpcMethods":["a.B"]}]}`: "deny[0].grpcMethods[0]: ",
	} {
		if got := adminPolicy(spec).Invalid; !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", spec, got, want)
		}
	}
}

func (g *Grant) allows(method, path string) bool {
	matches := func(deny bool) func(Match) bool {
		return func(m Match) bool {
			return (m.Methods == "" || slices.Contains(strings.Split(m.Methods, "|"), method)) && (m.Path == "" || m.Parsing.matchesPath(m.Path, path, deny))
		}
	}
	unmet := func(list []Match) bool { return !slices.ContainsFunc(list, matches(false)) }
	return !g.Denied && !slices.ContainsFunc(g.Deny, matches(true)) && !slices.ContainsFunc(g.Allow, unmet)
}

func some[T any](t *rapid.T, values ...T) []T {
	if list := rapid.SliceOfN(rapid.SampledFrom(values), 0, 2).Draw(t, "list"); len(list) > 0 {
		return list
	}
	return nil
}

func anySet(t *rapid.T) *Set {
	rules := func() (all []Rule) {
		for range rapid.IntRange(0, 2).Draw(t, "rules") {
			all = append(all, Rule{
				Callers: some[Caller](t, "*", "a/*", "a/x", "b/x"), ExceptCallers: some[Caller](t, "a/*", "a/y", "c/x"),
				Ports: some[uint32](t, 80, 81), Methods: some(t, "GET", "POST"), Paths: some(t, "/a", "/a/*"),
			})
		}
		return all
	}
	var objects []*Object
	for range rapid.IntRange(0, 3).Draw(t, "policies") {
		origin := traffic.Origin{Kind: AccessPolicy, Namespace: "shop", Cluster: rapid.SampledFrom([]string{"", "west"}).Draw(t, "cluster")}
		objects = append(objects, &Object{Origin: origin, Policy: Policy{Allow: rules(), Deny: rules(), DryRun: rapid.Bool().Draw(t, "dry run")}})
	}
	return NewSet(objects)
}

// Servers enforce tables and resolve explains decisions, so the two must agree. Covers decides whether
// connections stay open, so it must never overlook a request that is no longer allowed.
func TestTablesAgreeWithDecisions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		set := anySet(t)
		port := Port{rapid.SampledFrom([]uint16{0, 80}).Draw(t, "port"), rapid.SampledFrom([]Protocol{HTTP, TCP}).Draw(t, "protocol")}
		scope := Scope{Service: checkout, Port: port, Clusters: []string{"west"}}
		server := Server{TrustDomain: trustDomain, Callers: []string{Caller("*").ID(trustDomain)}, Scopes: []Scope{scope}}
		table, later := set.Compile(server), anySet(t).Compile(server)
		for _, caller := range []Caller{"a/x", "a/y", "a/z", "b/x", "c/x", "d/x"} {
			for _, request := range [][2]string{{"GET", "/a"}, {"POST", "/a/b"}, {"PUT", "/c"}, {"GET", "//c"}} {
				id, method, path := caller.ID(trustDomain), request[0], request[1]
				want, class := set.Decide(scope, Request{trustDomain, id, method, path}), table.ClassOf(id)
				got := class.allows(method, path)
				if got != want.Allowed || (got && class.DryRun != nil && !class.DryRun.allows(method, path)) != (want.DryRun != nil) {
					t.Fatalf("%s %v: the class is %+v, and the decision %+v", caller, request, class, want)
				}
				if got && !later.ClassOf(id).allows(method, path) && later.Covers(table) {
					t.Fatalf("%s lost %v unnoticed", caller, request)
				}
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add(`{"allow":[{"callers":["a/*"],"paths":["/a/*/b:c/","/","/*"],"grpcMethods":["a.B/*"]}]}`, "/a/%2e/b?c")
	f.Add(`{"allow":[{"paths":["/a/*/b"]}],"pathParsing":{"percentEncoding":"DecodePath","semicolons":"Parameters"}}`, "/a;x/c%2Fb")
	f.Fuzz(func(t *testing.T, spec, path string) {
		o := adminPolicy(spec)
		if errs := o.Policy.Validate(); len(errs) > 0 {
			t.Fatalf("a decoded policy is invalid: %v", errs)
		}
		for _, rule := range slices.Concat(o.Policy.Allow, o.Policy.Deny) {
			for _, pattern := range rule.allPaths() {
				p := o.Policy.PathParsing
				regexp.MustCompile(p.AllowedPath(pattern) + p.DeniedPath(pattern) + p.Unambiguous())
				if p.matchesPath(pattern, path, false) && !p.matchesPath(pattern, path, true) {
					t.Fatalf("%s matches %q as an allow rule, and not as a deny rule", pattern, path)
				}
			}
		}
		if o.Invalid != "" && !o.Policy.DryRun && o.Targets(checkout) && ask(HTTP, "a/b GET "+path, o).Allowed {
			t.Fatal("an invalid policy allowed a request")
		}
	})
}
