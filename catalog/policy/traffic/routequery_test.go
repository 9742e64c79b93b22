package traffic

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
)

func TestAQueryMatchAppliesToTheDecodedValue(t *testing.T) {
	written := []string{"a%20b", "a+b", "a%2Bb", "a%2bb", "%61+b", "A+b", "ab", "a/b", "a%2Fb", "a%2520b", "12", "%31%32", "%C3%A9", "a%26b", ""}
	for _, q := range []ValueMatch{
		{Value: "a b"}, {Value: "a+b"}, {Value: "a/b"}, {Value: "a%20b"}, {Value: "a&b"}, {Value: "a.b"},
		{Value: "a.b", Regex: true}, {Value: `[Aa]\sb|\d+`, Regex: true}, {Value: "[^ ]*", Regex: true}, {Value: "^.$", Regex: true}, {Value: "(a )?b|(ab){1,2}", Regex: true},
	} {
		q.Name = "q"
		for _, value := range written {
			decoded, _ := url.QueryUnescape(value)
			_, unmet := (&Match{Query: []ValueMatch{q}}).Evaluate(&Request{Path: "/?q=" + value})
			if want := q.accepts(decoded); want != (unmet == "") {
				t.Errorf("%+v for %s: expected a match to be %t", q, value, want)
			}
		}
	}
}

func TestAQueryExpressionIsLimitedAfterItsExpansion(t *testing.T) {
	for expression, valid := range map[string]bool{".{1,64}": true, "[0-9a-f]{64}": true, "[!-~]{1000}": false} {
		c := &routeChecker{}
		if c.queryValue("value", ValueMatch{Value: expression, Regex: true}); valid != (len(c.policyErrors) == 0) {
			t.Errorf("%s: expected valid to be %t, found %v", expression, valid, c.policyErrors)
		}
	}
}

func TestOnlyEnvoyComparesEachValueOfARepeatedHeader(t *testing.T) {
	for client, want := range map[Client]string{Envoy: "yes no", GRPC: "yes,no"} {
		r := &Request{Client: client, Headers: map[string][]string{"x-c": {"yes", "no"}}}
		if found := strings.Join(r.headerValues("x-c"), " "); found != want {
			t.Errorf("%s: expected %q, found %q", client, want, found)
		}
	}
}

func FuzzQueryPattern(f *testing.F) {
	f.Add(`[Aa]\s.|x*`, "a b")
	f.Add(`[^\s\S]|\xe9[Kk]\W[^a]`, "%+")
	f.Fuzz(func(t *testing.T, expression, value string) {
		if ValidateRegex(expression) == nil {
			pattern := QueryPattern(ValueMatch{Value: expression, Regex: true})
			if _, err := regexp.Compile(pattern); err != nil || strings.Contains(pattern, `\x{`) || strings.ContainsFunc(pattern, func(r rune) bool { return r > '~' }) {
				t.Errorf("%q: expected a valid ASCII pattern, found %q: %v", expression, pattern, err)
			}
		}
		encoded := ValueMatch{Value: QueryPattern(ValueMatch{Value: value}), Regex: true}
		if len(value) <= maxRoutePath && routeHeaderValue.MatchString(value) && !encoded.accepts(url.QueryEscape(value)) {
			t.Errorf("%q does not match its own encoding", value)
		}
	})
}
