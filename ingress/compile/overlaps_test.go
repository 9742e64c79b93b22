package compile

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	threeListeners = "Gateway gw: listeners: [{name: main, port: 80, protocol: HTTP}, {name: b, port: 80, protocol: HTTP, hostname: b.test}, " +
		"{name: other, port: 81, protocol: HTTP}]"
	restriction = "clientAddresses: {allow: [10.0.0.0/8]}"
)

// routeOn returns a route of one listener, with one rule.
func routeOn(name, listener, hosts, rule string) string {
	if !strings.Contains(rule, "backendRefs") {
		rule += ", backendRefs: [{name: a, port: 80}]"
	}
	return fmt.Sprintf("HTTPRoute %s: parentRefs: [{name: gw, sectionName: %s}], hostnames: [%s], rules: [{%s}]", name, listener, hosts, rule)
}

func policyOn(route, settings string) string {
	return fmt.Sprintf("EdgePolicy %s: targetRefs: [{kind: HTTPRoute, name: %[1]s}], %s", route, settings)
}

func unprotected(reports []Report) (messages []string) {
	for _, report := range reports {
		for _, f := range report.Findings {
			if f.Effect == Unprotected {
				messages = append(messages, f.Message)
			}
		}
	}
	return messages
}

func TestEveryOverlapWithAProtectedRuleIsReported(t *testing.T) {
	match := func(m string) string { return "matches: [{" + m + "}]" }
	prefix := func(path string) string { return match("path: {value: '" + path + "'}") }
	regex := func(path string) string { return match("path: {type: RegularExpression, value: '" + path + "'}") }
	tenant := func(value string) string { return match("headers: [{name: tenant, " + value + "}]") }
	on := func(name, rule string) string { return routeOn(name, "main", "", rule) }
	const toB, getAdmin = ", backendRefs: [{name: b, port: 80}]", "path: {value: /admin}, method: GET"
	const toRoot = ", filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]"
	const redirect = ", filters: [{type: RequestRedirect, requestRedirect: {port: 1}}], backendRefs: []"
	admin := on("p", prefix("/api/admin"))
	all := prefix("/")
	rewriting := func(pattern, substitution string) []string {
		return []string{admin, on("q", regex(pattern)), policyOn("q", fmt.Sprintf("rewrite: {pattern: %q, substitution: %q}", pattern, substitution))}
	}
	const anywhere = "may lead to /api/admin of"
	for name, c := range map[string]struct {
		objects []string
		// example is empty if nothing may be reported.
		example string
	}{
		"a wider rule comes later":  {[]string{admin, on("q", prefix("/api"))}, ""},
		"a neighbour":               {[]string{admin, on("q", prefix("/api/administrator"))}, ""},
		"a narrower prefix":         {[]string{admin, on("q", prefix("/api/admin/x"))}, "*:80/api/admin/x)"},
		"an exemption":              {[]string{admin, on("q", prefix("/api/admin/x")), policyOn("q", "exempt: [clientAddresses]")}, ""},
		"another exemption":         {[]string{admin, on("q", prefix("/api/admin/x")), policyOn("q", "exempt: [jwt]")}, "/x)"},
		"an equal policy":           {[]string{admin, on("q", regex("/.*")), policyOn("q", restriction)}, ""},
		"another policy":            {[]string{admin, on("q", regex("/.*")), policyOn("q", "clientAddresses: {deny: ['::1']}")}, "/api/admin)"},
		"an expression":             {[]string{admin, on("q", regex("/api(/|$)(.*)")+toB)}, "/api/admin)"},
		"a disjoint expression":     {[]string{admin, on("q", regex("/api/v[0-9]+/.*"))}, ""},
		"two expressions":           {[]string{on("p", regex("/u/[0-9]+")), on("q", regex("/[a-z]+/(me|4.)"))}, "/u/40)"},
		"an earlier protected rule": {[]string{admin, on("q", regex("/api/.*")), on("r", regex("/api/admin(/.*)?")), policyOn("r", restriction)}, ""},
		"only with a parameter":     {[]string{admin, on("q", regex(`/api/[^/]+\.css`))}, "/api/admin;.css)"},
		"only with an escape":       {[]string{on("p", prefix("/v1/a:b")), on("q", regex("/v1/[^:]+"))}, "/v1/a%3ab)"},
		"a redirect":                {[]string{admin, on("q", regex("/.*")+redirect)}, ""},
		"an exact host":             {[]string{routeOn("p", "main", "'*.test'", all), routeOn("q", "main", "a.test", all+toB)}, "a.test:80/)"},
		"a wider host":              {[]string{routeOn("p", "main", "a.test", all), routeOn("q", "main", "'*.test'", regex("/.*"))}, ""},
		"another host":              {[]string{routeOn("p", "main", "a.test", all), routeOn("q", "main", "c.test", all)}, ""},
		"a narrower listener":       {[]string{routeOn("p", "main", "b.test", all), routeOn("q", "b", "", all+toB)}, "b.test:80/)"},
		"another port":              {[]string{admin, routeOn("q", "other", "", all)}, "*:81/api/admin)"},
		"another port and backend":  {[]string{admin, routeOn("q", "other", "", all+toB)}, ""},
		"a canary":                  {[]string{on("p", all), on("q", tenant("value: a")+toB)}, "*:80/)"},
		"a query":                   {[]string{on("p", all), on("q", match("queryParams: [{name: a, value: b}]")+toB)}, "*:80/)"},
		"another tenant":            {[]string{on("q", tenant("type: RegularExpression, value: 'b.*'")+toB), on("p", tenant("value: a"))}, ""},
		"a repeated header":         {[]string{on("q", tenant("value: b")), on("p", tenant("value: a"))}, "*:80/)"},
		"another method":            {[]string{on("q", match("method: GET")), on("p", match("method: PUT"))}, ""},
		"HEAD":                      {[]string{on("p", match(getAdmin)), on("q", all)}, "HEAD *:80/admin)"},
		"HEAD is protected":         {[]string{on("p", match(getAdmin+"}, {path: {value: /admin}, method: HEAD")), on("q", all)}, ""},
		"a public rewrite":          {[]string{admin, on("q", prefix("/public")+toRoot)}, "leads to /api/admin of"},
		"a protected rewrite":       {[]string{on("p", prefix("/admin")+toRoot), on("q", prefix("/x"))}, "*:80/x)"},
		"a group at the root":       {rewriting("/pub(/|$)(.*)", "/$2"), "leads to /api/admin of"},
		"a group elsewhere":         {rewriting("/pub(/|$)(.*)", "/static/$2"), ""},
		"a group of digits":         {rewriting("/pub([0-9]+)", "/api/$1"), ""},
		"groups of segments":        {rewriting("/pub/([a-z]+)/(.*)", "/static/$1/$2.html"), ""},
		"a longer segment":          {rewriting("/pub(.*)", "/static$1"), ""},
		"an optional group":         {rewriting("/pub(x)?", "/api/admin$1"), "leads to /api/admin of"},
		"dots at the start":         {rewriting("/pub(.*)", "/static/$1"), anywhere},
		"dots at the end":           {rewriting("/pub/([a-z.]+)-x/(.*)", "/static/$1/$2"), anywhere},
		"an empty segment":          {rewriting("/pub/x([0-9]*)", "/api/$1/admin"), anywhere},
		"a joined escape":           {rewriting("/pub/(%6)-(1)", "/api/$1$2dmin"), anywhere},
		"a protected pattern": {[]string{
			on("p", prefix("/admin")), on("q", prefix("/x")), policyOn("p", restriction+", rewrite: {pattern: '/admin/(.*)', substitution: /$1}"),
		}, "*:80/x)"},
		"a processor": {[]string{admin, on("q", regex("/.*")), policyOn("p", "externalProcessor: {backendRef: {name: b, port: 80}}")}, "/api/admin)"},
		"a rewritten host": {[]string{
			routeOn("p", "main", "a.test", all),
			routeOn("q", "main", "c.test", "filters: [{type: URLRewrite, urlRewrite: {hostname: a.test}}]"),
		}, "leads to a.test/ of"},
		"gRPC": {[]string{
			on("p", all), "GRPCRoute q: parentRefs: [{name: gw, sectionName: main}], rules: [{matches: [{method: {method: Pay}}]" + toB + "}]",
		}, "/a/Pay)"},
	} {
		w := newWorld(append([]string{threeListeners, policyOn("p", restriction)}, c.objects...)...)
		views := map[string][]Report{"check": w.Reports("")}
		for _, applied := range []string{"HTTPRoute p", "EdgePolicy p", "Gateway gw"} {
			views["applying "+applied] = w.Cluster().Reports(keyNamed(applied))
		}
		for view, reports := range views {
			found := unprotected(reports)
			if len(found) != min(1, len(c.example)) || !strings.Contains(strings.Join(found, ""), c.example) {
				t.Errorf("%s, %s: expected %q, found %q", name, view, c.example, found)
			}
		}
	}
}

func TestOverlapsFollowChanges(t *testing.T) {
	w := newWorld(threeListeners, routeOn("p", "main", "b.test", "name: x"), routeOn("q", "b", "", "name: x"))
	for _, step := range []struct {
		object string
		want   int
	}{{policyOn("p", restriction), 1}, {policyOn("q", "exempt: [clientAddresses]"), 0}, {policyOn("q", "compression: {}"), 1}} {
		w.put(step.object)
		if found := unprotected(w.Reports("")); len(found) != step.want {
			t.Errorf("after %s: expected %d findings, found %q", step.object, step.want, found)
		}
	}
}

func TestManyProtectedRoutesAreComparedOrReported(t *testing.T) {
	build := func(routes int, path string) *world {
		w := newWorld(threeListeners, routeOn("rest", "main", "", "name: x"))
		for i := range routes {
			w.put(routeOn(fmt.Sprint("r", i), "main", "", "matches: [{path: {"+fmt.Sprintf(path, i)+"}}]"))
			if i%2 == 0 {
				w.put(policyOn(fmt.Sprint("r", i), restriction))
			}
		}
		return w
	}
	w := build(1000, "value: /app/%d")
	if found := unprotected(w.Reports("")); len(found) > 0 {
		t.Errorf("expected no finding for separate prefixes, found %q", found[0])
	}
	w = build(40, "type: RegularExpression, value: '/[a-z]+/%d/.*'")
	source := w.Cluster()
	a := newAnalysis(source, w.gateway())
	a.Budget = 10_000
	a.run()
	source.overlaps = map[traffic.Name]*overlaps{nameOf("gw"): a.overlaps}
	if found := unprotected(w.Reports(Gateway)); !slices.Equal(found, []string{tooManyOverlaps}) {
		t.Errorf("expected the Gateway to report that the analysis is incomplete, found %q", found)
	}
}

func TestAnExemptionOpensOnlyWhatItsRewriteNames(t *testing.T) {
	const ofGateway = "EdgePolicy gw: targetRefs: [{kind: Gateway, name: gw}], routesMay: {exempt: [clientAddresses]}, " + restriction
	for _, c := range []struct {
		protected, pattern, substitution string
		findings                         int
	}{
		{"/", "/pub/(.*)", "/static/$1", 0},
		{"/", "/pub/?(.*)", "/static/$1", 1},
		{"/", "/pub/(.*)", "/$1", 1},
		{"/static/private", "/pub/(.*)", "/static/$1", 1},
	} {
		for _, protection := range []string{ofGateway, policyOn("p", restriction)} {
			w := newWorld(threeListeners, protection, routeOn("p", "main", "", "matches: [{path: {value: "+c.protected+"}}]"),
				routeOn("q", "main", "", fmt.Sprintf("matches: [{path: {type: RegularExpression, value: %q}}]", c.pattern)),
				policyOn("q", fmt.Sprintf("exempt: [clientAddresses], rewrite: {pattern: %q, substitution: %q}", c.pattern, c.substitution)))
			if found := unprotected(w.Reports("")); len(found) != c.findings {
				t.Errorf("%+v with %s: found %q", c, protection, found)
			}
		}
	}
}
