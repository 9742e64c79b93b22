package istio

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/automaton"
)

// The types of this file are a VirtualService as JSON, with a reference for Istio's routing that shares no code with the
// conversion.

type textMatch map[string]string

func (m textMatch) accepts(text string, isPresent bool) bool {
	for kind, value := range m {
		switch kind {
		case "exact":
			return isPresent && text == value
		case "prefix":
			return isPresent && strings.HasPrefix(text, value)
		}
		return isPresent && regexp.MustCompile("^(?:"+value+")$").MatchString(text)
	}
	return true
}

type requestMatch struct {
	URI     textMatch            `json:"uri,omitempty"`
	Method  textMatch            `json:"method,omitempty"`
	Headers map[string]textMatch `json:"headers,omitempty"`
	Query   map[string]textMatch `json:"queryParams,omitempty"`
}

type istioRule struct {
	Match   []requestMatch    `json:"match,omitempty"`
	Rewrite map[string]string `json:"rewrite,omitempty"`
	Route   json.RawMessage   `json:"route"`
}

type call struct {
	method, path   string
	headers, query map[string]string
}

// routeAsIstio returns the backend and the path, or "404".
func routeAsIstio(rules []istioRule, c call) string {
	accepts := func(matches map[string]textMatch, values map[string]string) bool {
		for name, m := range matches {
			if value, isPresent := values[name]; !m.accepts(value, isPresent) {
				return false
			}
		}
		return true
	}
	for i, r := range rules {
		matches := r.Match
		if len(matches) == 0 {
			matches = []requestMatch{{}}
		}
		for _, m := range matches {
			if !m.URI.accepts(c.path, true) || !m.Method.accepts(c.method, true) || !accepts(m.Headers, c.headers) ||
				!accepts(m.Query, c.query) {
				continue
			}
			path := cmp.Or(r.Rewrite["uri"], c.path)
			if r.Rewrite != nil && m.URI["exact"]+m.URI["regex"] == "" {
				path += c.path[len(cmp.Or(m.URI["prefix"], "/")):]
			}
			return fmt.Sprint("backend-", i, " ", path)
		}
	}
	return "404"
}

// merged returns the configuration that a replica makes of a result for the Service web.
func merged(t failer, result *Result) *traffic.Config {
	in := traffic.Input{Name: traffic.Name{Namespace: "default", Name: "web"},
		Service: &traffic.Service{Ports: []traffic.Port{{Number: 80}}}}
	in.Backend = func(traffic.Target) *traffic.Service { return in.Service }
	for _, o := range load(t, result) {
		object := &traffic.Object{Origin: traffic.Origin{Kind: traffic.Kind(o.Kind.Name), Namespace: "default",
			Name: strings.TrimPrefix(o.Name, "default/")}}
		var spec any = &object.Policy
		if o.Kind.Name == "HTTPRoute" {
			spec = &object.Route
		}
		if err := json.Unmarshal(o.Spec, spec); err != nil {
			t.Fatalf("%v", err)
		}
		in.Objects = append(in.Objects, object)
	}
	config, statuses := traffic.Merge(in)
	for _, s := range statuses {
		if problems := s.Problems(); len(problems) > 0 {
			t.Fatalf("%s: %v\n%s", s.Origin, problems, transcript(result))
		}
	}
	return config
}

func (c call) request() *traffic.Request {
	r := &traffic.Request{Method: c.method, Path: c.path, Headers: map[string][]string{}, Client: traffic.Envoy}
	for name, value := range c.headers {
		r.Headers[name] = []string{value}
	}
	for name, value := range c.query {
		r.Path += "?" + name + "=" + value
	}
	return r
}

func routeHere(config *traffic.Config, c call) string {
	for _, rule := range config.Rules {
		switch _, unmet := rule.Match.Evaluate(c.request()); {
		case unmet != "":
		case rule.Policy.FixedResponse != nil:
			return fmt.Sprint(rule.Policy.FixedResponse.Status)
		default:
			return rule.Backends[0].Service.Name + " " + rule.Filters.Rewrite.Apply(&rule.Match, c.path)
		}
	}
	return "404"
}

func setBackends(rules []istioRule, prefix string) {
	for i := range rules {
		rules[i].Route = fmt.Appendf(nil, `[{"destination": {"host": "%sbackend-%d", "port": {"number": 80}}}]`, prefix, i)
	}
}

func virtualServiceOf(rules []istioRule) string {
	setBackends(rules, "")
	http, _ := json.Marshal(rules)
	return fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{name: http, port: 80}]}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: web}, spec: {hosts: [web], http: %s}}`, http)
}

// drawRule draws only prefixes that end with a slash, and no expressions, if wholeSegments is true.
func drawRule(t *rapid.T, rewrites, wholeSegments bool) istioRule {
	uris := []textMatch{nil, {"prefix": "/a/"}, {"prefix": "/a/b/"}, {"prefix": "/b/"}, {"exact": "/a"}, {"exact": "/a/"},
		{"exact": "/a/b"}}
	replacements := []map[string]string{nil, {"uri": "/"}, {"uri": "/n/"}}
	if !wholeSegments {
		uris = append(uris, []textMatch{
			{"prefix": "/a"}, {"prefix": "/a/b"}, {"prefix": "/ab"},
			{"regex": ".*b"}, {"regex": "/[ab]/.*"}, {"regex": "(?i)/A(/[a-z]+)+"},
		}...)
		replacements = append(replacements, nil, map[string]string{"uri": "/n"})
	}
	values := rapid.SampledFrom([]textMatch{{"exact": "1"}, {"exact": "12"}, {"prefix": "1"}, {"regex": ".*2"}, {"regex": "(?i)Y|2"}})
	var r istioRule
	r.Match = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) requestMatch {
		return requestMatch{
			URI:     rapid.SampledFrom(uris).Draw(t, "uri"),
			Method:  rapid.SampledFrom([]textMatch{nil, nil, nil, {"exact": "GET"}, {"regex": "PUT|POST"}}).Draw(t, "method"),
			Headers: rapid.MapOfN(rapid.SampledFrom([]string{"x", "y"}), values, 0, 1).Draw(t, "headers"),
			Query:   rapid.SampledFrom([]map[string]textMatch{nil, nil, nil, {"q": {"prefix": "1"}}}).Draw(t, "query"),
		}
	}), 0, 2).Draw(t, "matches")
	if rewrites {
		r.Rewrite = rapid.SampledFrom(replacements).Draw(t, "rewrite")
	}
	return r
}

var someCall = rapid.Custom(func(t *rapid.T) call {
	values := rapid.SampledFrom([]string{"1", "12", "2", "y", "3"})
	return call{
		method:  rapid.SampledFrom([]string{"GET", "PUT", "DELETE"}).Draw(t, "method"),
		path:    rapid.SampledFrom(strings.Fields("/ /a /a/ /ab /a/b /a/b/ /a/bc /a/b/c /A/b /b /b/ /b/b /c /ac/b")).Draw(t, "path"),
		headers: rapid.MapOf(rapid.SampledFrom([]string{"x", "y"}), values).Draw(t, "headers"),
		query:   rapid.MapOf(rapid.Just("q"), values).Draw(t, "query"),
	}
})

func TestARouteWithoutAWarningChoosesAsIstioDoes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rewrites := rapid.Bool().Draw(t, "rewrites")
		wholeSegments := rewrites && rapid.Bool().Draw(t, "whole segments")
		someRule := rapid.Custom(func(t *rapid.T) istioRule { return drawRule(t, rewrites, wholeSegments) })
		rules := rapid.SliceOfN(someRule, 2, 4).Draw(t, "rules")
		input := virtualServiceOf(rules)
		result := convert(t, input)
		if hasWarning(result) {
			if !rewrites || wholeSegments { // these can always be converted
				t.Fatalf("%s\n%s", input, transcript(result))
			}
			return
		}
		config := merged(t, result)
		for _, c := range rapid.SliceOfN(someCall, 40, 40).Draw(t, "calls") {
			if want, got := routeAsIstio(rules, c), routeHere(config, c); got != want {
				t.Fatalf("%+v: got %s, want %s\n%s\n%s", c, got, want, input, transcript(result))
			}
		}
	})
}

func TestTheReportedRequestDiffers(t *testing.T) {
	rules := []istioRule{{Match: []requestMatch{{URI: textMatch{"prefix": "/old"}}}, Rewrite: map[string]string{"uri": "/new"}}, {}}
	result := convert(t, virtualServiceOf(rules))
	found := regexp.MustCompile(`the request (\w+) (\S+) `).FindStringSubmatch(transcript(result))
	if found == nil {
		t.Fatalf("no request is reported:\n%s", transcript(result))
	}
	c := call{method: found[1], path: found[2]}
	if there, here := routeAsIstio(rules, c), routeHere(merged(t, result), c); there == here {
		t.Errorf("%+v gets %s in both", c, here)
	}
}

func TestManyRulesAreDividedAmongRoutesInTheirOrder(t *testing.T) {
	var rules []istioRule
	for i := range 40 {
		rules = append(rules, istioRule{Match: []requestMatch{{Headers: map[string]textMatch{fmt.Sprint("x-", i): {"exact": "1"}}}}})
	}
	result := convert(t, virtualServiceOf(rules))
	config := merged(t, result)
	for i := range 39 {
		c := call{method: "GET", path: "/", headers: map[string]string{fmt.Sprint("x-", i): "1", "x-39": "1"}}
		if want, got := routeAsIstio(rules, c), routeHere(config, c); got != want || hasWarning(result) {
			t.Fatalf("%+v: got %s, want %s; %v", c, got, want, result.Remarks)
		}
	}
}

func TestMatchesThatAreTooComplexToProveGetAWarning(t *testing.T) {
	rules := []istioRule{{Match: []requestMatch{{URI: textMatch{"regex": "/.*a.{20}"}}}}, {}}
	if got := transcript(convert(t, virtualServiceOf(rules))); !strings.Contains(got, "too complex to prove") {
		t.Errorf("got:\n%s", got)
	}
}

// The witnesses must show every combination that any text shows, and a portable expression must equal its original.
func FuzzExpressions(f *testing.F) {
	f.Add(`(?i)^a[^b-d]\b.*`, `(?P<n>ab|c){2,}$`, "Ax c")
	f.Add(`\d+[[:alpha:]]?`, `(?s).(x*)?`, "12z")
	f.Fuzz(func(t *testing.T, a, b, text string) {
		if strings.ContainsFunc(text, func(r rune) bool { return !strings.ContainsRune(automaton.Value, r) }) {
			return
		}
		var compiled []*regexp.Regexp
		for _, expression := range []string{a, b} {
			_, err := regexp.Compile(expression)
			re, wholeErr := regexp.Compile("^(?:" + expression + ")$")
			if err != nil || wholeErr != nil || len(expression) > 50 {
				return
			}
			compiled = append(compiled, re)
			if same := portable(expression); traffic.ValidateRegex(same) == nil &&
				regexp.MustCompile("^(?:"+same+")$").MatchString(text) != re.MatchString(text) {
				t.Errorf("%q and %q differ for %q", expression, same, text)
			}
		}
		witnesses, complete := new(conversion).witnesses([]string{a, b}, "", automaton.Value)
		standsFor := func(w string) bool {
			return compiled[0].MatchString(w) == compiled[0].MatchString(text) &&
				compiled[1].MatchString(w) == compiled[1].MatchString(text)
		}
		if complete && !slices.ContainsFunc(witnesses, standsFor) {
			t.Errorf("none of %q stands for %q", witnesses, text)
		}
	})
}
