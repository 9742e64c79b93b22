package traffic

import (
	"regexp"
	"strings"
	"testing"
)

// regexProblems maps an expression to a part of its error, which is empty if it is valid.
var regexProblems = map[string]string{
	`.*flagger-cookie.*LpsIaLdoNZ.*`: "",
	`^(.*?;)?(canary=always)(;.*)?$`: "",
	`/v[0-9]{1,3}/(?:a|b)\b\.json`:   "",
	`[^\]\[]\x41\{`:                  "",
	``:                               "1 to 1024 bytes",
	`a(`:                             "missing closing )",
	`(?=a)`:                          "RE2 syntax",
	`(a)\1`:                          "RE2 syntax",
	`(?i)a`:                          "flags",
	`(?P<n>a)`:                       "named groups",
	`\pL`:                            `replace \p`,
	`a\z`:                            `replace \z`,
	`\Q(\E`:                          `replace \Q`,
	`\x{41}`:                         `replace \x`,
	`[[:alpha:]]`:                    "inside brackets",
	`[a&&b]`:                         "inside brackets",
	`[]a]`:                           `write \]`,
	`a{,3}`:                          "literal brace",
	`^*a`:                            "cannot be repeated",
	`.{1000}`:                        "too complex",
	`é`:                              "ASCII",
}

func TestValidateRegexAcceptsOnlyPortableSyntax(t *testing.T) {
	for expression, want := range regexProblems {
		if err := ValidateRegex(expression); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: expected the error %q, found %v", expression, want, err)
		}
	}
}

// FuzzValidateRegex checks that a valid expression stays valid inside the group that clients get.
func FuzzValidateRegex(f *testing.F) {
	for expression := range regexProblems {
		f.Add(expression)
	}
	f.Fuzz(func(t *testing.T, expression string) {
		if ValidateRegex(expression) != nil {
			return
		}
		if _, err := regexp.Compile(`^(?:` + expression + `)$`); err != nil {
			t.Fatal(err)
		}
	})
}

// A stored route can come from another region, so it need not have passed the conversion.
func TestValidateRejectsStoredRoutesThatNoDocumentYields(t *testing.T) {
	for want, rule := range map[string]RouteRule{
		"trailing slash":         {Matches: []Match{{Path: "/a/"}}},
		"expected Exact":         {Matches: []Match{{Path: "/a", PathType: "Suffix"}}},
		"cannot match gRPC":      {Matches: []Match{{GRPCMethod: "Pay"}}},
		"name of an HTTP header": {Matches: []Match{{Headers: []ValueMatch{{Name: "X-Upper", Value: "a"}}}}},
		"from 0 to 1000000":      {Action: Action{Backends: []Backend{{Service: Name{"a", "b"}, Weight: 1 << 31}}}},
		"only attempts":          {Action: Action{Retry: &Retry{GRPCCodes: []string{"INTERNAL"}}}},
		"found both":             {Action: Action{Filters: Filters{Rewrite: &Rewrite{FullPath: new("/a"), Prefix: new("/b")}}}},
	} {
		route := Route{Parents: []Parent{{Service: Name{"shop", "checkout"}}}, Rules: []RouteRule{rule}}
		if errs := route.Validate(HTTPRoute); len(errs) != 1 || !strings.Contains(errs[0].Error(), want) {
			t.Errorf("expected one error with %q, found %v", want, errs)
		}
	}
}

func TestEvaluateNamesTheFirstUnmetCondition(t *testing.T) {
	request := &Request{Method: "POST", Path: "/shop.Cart/Add?a=1&a=2&b", Headers: map[string][]string{"x-user": {"alice"}}}
	for _, c := range []struct {
		match Match
		unmet string
	}{
		{Match{}, ""},
		{Match{Path: "/shop.Cart", Method: "POST"}, ""},
		{Match{Path: "/shop"}, "path is under /shop"},
		{Match{Path: "/shop.Cart/Add", PathType: PathExact}, ""},
		{Match{Path: "/shop|x", PathType: PathRegex}, "path matches /shop|x"},
		{Match{GRPCService: "shop.Cart", GRPCMethod: "Add"}, ""},
		{Match{GRPCMethod: "A", GRPCRegex: true}, "gRPC method matches A"},
		{Match{Method: "GET", Headers: []ValueMatch{{Name: "x-user", Value: "bob"}}}, "method is GET"},
		{Match{Headers: []ValueMatch{{Name: "x-user", Value: "a.*", Regex: true}}}, ""},
		{Match{Headers: []ValueMatch{{Name: "absent", Value: ".*", Regex: true}}}, "header absent matches .*"},
		{Match{Query: []ValueMatch{{Name: "a", Value: "1"}, {Name: "b", Value: ".*", Regex: true}}}, ""},
		{Match{Query: []ValueMatch{{Name: "a", Value: "2"}}}, "query parameter a is 2"},
	} {
		if _, unmet := c.match.Evaluate(request); unmet != c.unmet {
			t.Errorf("%+v: expected %q, found %q", c.match, c.unmet, unmet)
		}
	}
}

func TestRewriteReplacesWholeSegments(t *testing.T) {
	for _, c := range [][4]string{
		{"/a", "/b", "/a/x?q=1", "/b/x?q=1"}, {"/a", "/b/", "/a", "/b"}, {"/a", "/", "/a/x", "/x"}, {"/a", "", "/a", "/"}, {"", "/b", "/x", "/b/x"},
	} {
		if found := (&Rewrite{Prefix: &c[1]}).Apply(&Match{Path: c[0]}, c[2]); found != c[3] {
			t.Errorf("replacing %q by %q in %s: expected %s, found %s", c[0], c[1], c[2], c[3], found)
		}
	}
}

func TestSupportsRequiresEveryClientOfASet(t *testing.T) {
	if !Supports(GRPCGo|Envoy, FeatureLeastRequest) || Supports(GRPC, FeatureLeastRequest) || Supports(Envoy, "unknown") {
		t.Error("expected least request for Go and Envoy, not for all of gRPC, and no support for an unknown feature")
	}
}
