package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAPolicySaysHowItsServerReadsPaths(t *testing.T) {
	const deny, allow = `"deny": [{"paths": ["/admin/*", "/projects/*/hooks"]}]`, `"allow": [{"paths": ["/projects/*/issues", "/shop/"]}]`
	// No statement about the server opens these.
	alwaysDenied := strings.Fields(`/admin /%61dmin/x /%41DMIN /admin%2Fx /%2Fadmin /admin;v=1/x /admin%3Bv /admin%2e /admin/;x //admin /;x/admin
		/x/../admin /x/%2e%2E/admin /x%2F..%2Fadmin /x/..%2Fadmin /x/..;/admin /x/..%3B/admin /x;a%2F..%2F..%2Fadmin/.. /x%5C..%5Cadmin /admin%00
		/x/%c0%ae%c0%ae/admin /projects/1/hooks/ /projects/1/hooks;v /projects/1;v/hooks /projects%2F1%2Fhooks admin %2Fadmin`)
	for _, tt := range []struct{ parsing, rules, allowed, denied string }{
		{`{}`, deny, `/projects/1`, `/projects/a%2Fb /cart;jsessionid=1`},
		{
			`{"percentEncoding": "DecodeSegments"}`, deny,
			`/ /projects/a%2Fb/ /projects/a%2fb/files/lib%2F%2Eci%2Fa%2Erb /queues/%2F/q /tags/100%25%23%3F`, `/projects/a%2Fb/hooks /cart;v /a%3Bb`,
		},
		{`{"percentEncoding": "DecodePath"}`, deny, `/projects/a%2Fb /projects/a%2Fb/hooks /%7Euser`, `/queues/%2F/q /cart;v`},
		{`{"semicolons": "Literal"}`, deny, `/route/1,2;3,4 /a%3Bb`, `/projects/a%2Fb`},
		{`{"semicolons": "Parameters"}`, deny, `/cart;jsessionid=1 /a;x=1;y/b /shop/;jsessionid=1 /;x`, `/a%3Bb /a;x%2Fy`},
		{`{"percentEncoding": "DecodeSegments", "semicolons": "Literal"}`, deny, `/a%2Fb;c`, ``},
		{`{"percentEncoding": "DecodePath", "semicolons": "Parameters"}`, deny, `/a%2Fb;c`, ``},
		{`{"percentEncoding": "DecodeSegments"}`, allow, `/projects/a%2Fb/issues`, `/projects%2F1%2Fissues /projects/1/%69ssues`},
		{`{"percentEncoding": "DecodePath"}`, allow, `/projects%2F1%2Fissues`, `/projects/a%2Fb/issues`},
		{`{"semicolons": "Literal"}`, allow, `/projects/a;b/issues`, `/projects/1/issues;v /shop/;v`},
		{`{"semicolons": "Parameters"}`, allow, `/projects;v/1;v/issues;v /shop/;v`, `/projects/;v/issues`},
	} {
		policy := adminPolicy(fmt.Sprintf(`{"pathParsing": %s, %s}`, tt.parsing, tt.rules))
		class := NewSet([]*Object{policy}).Compile(Server{Scopes: []Scope{{Service: checkout}}})[0]
		allowed := strings.Fields(tt.allowed)
		for _, path := range slices.Concat(allowed, strings.Fields(tt.denied), alwaysDenied) {
			want := slices.Contains(allowed, path)
			if d := ask(HTTP, "a/b GET "+path, policy); d.Allowed != want || class.allows("GET", path) != want {
				t.Errorf("%s, %s: expected allowed=%t for %s, found %+v", tt.parsing, tt.rules, want, path, d)
			}
		}
	}
}

func TestPathParsingDoesNotLoosenAnotherPolicy(t *testing.T) {
	strict := adminPolicy(`{"deny": [{"paths": ["/admin/*"]}]}`)
	loose := adminPolicy(`{"pathParsing": {"percentEncoding": "DecodeSegments"}, "deny": [{"paths": ["/admin/*"]}]}`)
	class := NewSet([]*Object{strict, loose}).Compile(Server{Scopes: []Scope{{Service: checkout}}})[0]
	if d := ask(HTTP, "a/b GET /a%2Fb", strict, loose); d.Allowed || class.allows("GET", "/a%2Fb") {
		t.Errorf("expected the policy without pathParsing to deny, found %+v and %+v", d, class)
	}
}

func TestPathParsingIsValidated(t *testing.T) {
	for spec, want := range map[string]string{
		`{"pathParsing": {"semicolons": "literal"}, "deny": [{"paths": ["/a"]}]}`: "pathParsing.semicolons: expected Literal or Parameters",
		`{"pathParsing": {"semicolons": "Literal"}, "defaultDeny": true}`:         "only to the paths of this policy",
	} {
		if found := adminPolicy(spec).Invalid; !strings.Contains(found, want) {
			t.Errorf("%s: expected %q, found %q", spec, want, found)
		}
	}
}
