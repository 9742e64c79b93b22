package istio

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The types of this file are Istio's security policies, with a reference for its decisions that shares no code with the
// conversion.

// securedCluster has three pods. Two of them share a Service, and all also listen on a port without one.
const securedCluster = `
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {selector: {app: web}, ports: [
  {name: http, port: 80, targetPort: 8080}, {name: tcp, port: 8080, targetPort: 7000}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {selector: {app: db}, ports: [
  {name: http, port: 8080}, {name: https, port: 7000}]}}
`

var pods = []map[string]string{{"app": "web", "version": "v1"}, {"app": "web", "version": "v2"}, {"app": "db", "version": "v1"}}

// visit is a request to a pod of the namespace shop. Port 7000 carries no HTTP for Istio, and 9000 has no Service.
type visit struct {
	pod  int
	port int
	// caller is NAMESPACE/ACCOUNT, or empty for plaintext.
	caller, method, path, role string
}

// withOtherEnding adds a trailing slash to the path, or removes it.
func (v visit) withOtherEnding() visit {
	path, hadSlash := strings.CutSuffix(v.path, "/")
	if !hadSlash {
		path += "/"
	}
	v.path = path
	return v
}

type fields map[string][]string

type authorizationRule struct{ source, operation, when fields }

type securityPolicy struct {
	kind, namespace string
	selector        map[string]string
	// setting is the action or the mode.
	setting   string
	rules     []authorizationRule
	portModes map[int]string
}

func (p securityPolicy) document(name string) string {
	spec := map[string]any{"selector": map[string]any{"matchLabels": p.selector}}
	var rules []any
	for _, r := range p.rules {
		var when []any
		for key, values := range r.when {
			when = append(when, map[string]any{"key": key, "values": values})
		}
		rules = append(rules, map[string]any{"from": []any{map[string]any{"source": r.source}},
			"to": []any{map[string]any{"operation": r.operation}}, "when": when})
	}
	if p.kind == "AuthorizationPolicy" {
		spec["action"] = p.setting
		spec["rules"] = rules
	} else {
		ports := map[int]any{}
		for port, mode := range p.portModes {
			ports[port] = map[string]string{"mode": mode}
		}
		spec["mtls"] = map[string]string{"mode": p.setting}
		spec["portLevelMtls"] = ports
	}
	data, _ := json.Marshal(spec)
	return fmt.Sprintf("---\n{apiVersion: security.istio.io/v1, kind: %s, metadata: {name: %s, namespace: %s}, spec: %s}\n",
		p.kind, name, p.namespace, data)
}

func (p securityPolicy) selects(v visit) bool {
	for key, value := range p.selector {
		if pods[v.pod][key] != value {
			return false
		}
	}
	return true
}

func matchesValue(pattern, value string) bool {
	switch {
	case strings.Contains(pattern, "{"):
		expression := strings.NewReplacer("{*}", "[^/]+", "{**}", ".*").Replace(pattern)
		return regexp.MustCompile("^" + expression + "$").MatchString(value)
	case pattern == "*":
		return value != ""
	case strings.HasPrefix(pattern, "*"):
		return strings.HasSuffix(value, pattern[1:])
	case strings.HasSuffix(pattern, "*"):
		return strings.HasPrefix(value, pattern[:len(pattern)-1])
	}
	return pattern == value
}

// matches follows Istio on a port without HTTP: a rule that allows is ignored if it needs HTTP, and one that denies loses
// those conditions.
func (r authorizationRule) matches(v visit, denies bool) bool {
	namespace, account, _ := strings.Cut(v.caller, "/")
	found := map[string]string{
		"namespaces": namespace, "serviceaccounts": v.caller, "ipblocks": "10.0.0.1", "ports": fmt.Sprint(v.port),
		"methods": v.method, "paths": v.path, "hosts": "web", "request.headers[role]": v.role, "source.namespace": namespace,
	}
	if v.caller != "" {
		found["principals"] = "cluster.local/ns/" + namespace + "/sa/" + account
	}
	for _, part := range []fields{r.source, r.operation, r.when} {
		for written, values := range part {
			key, negated := strings.CutPrefix(strings.ToLower(written), "not")
			if v.port == 7000 && slices.Contains([]string{"methods", "paths", "hosts", "request.headers[role]"}, key) {
				if !denies {
					return false
				}
			} else if slices.ContainsFunc(values, func(pattern string) bool { return matchesValue(pattern, found[key]) }) == negated {
				return false
			}
		}
	}
	return true
}

func istioAllows(policies []securityPolicy, v visit) bool {
	var isRestricted, isAllowed bool
	var modes [4]string // of the port, the workload, the namespace and the mesh
	var isSet [4]bool
	for _, p := range policies {
		denies := p.setting != "ALLOW"
		matches := slices.ContainsFunc(p.rules, func(r authorizationRule) bool { return r.matches(v, denies) })
		level := 3
		if p.selector != nil {
			level = 1
		} else if p.namespace == "shop" {
			level = 2
		}
		switch {
		case !p.selects(v):
		case p.kind == "PeerAuthentication" && !isSet[level]:
			isSet[level] = true
			modes[level] = p.setting
			if level == 1 {
				modes[0] = p.portModes[v.port]
			}
		case p.kind == "PeerAuthentication":
		case denies && matches:
			return false
		case !denies:
			isRestricted = true
			isAllowed = isAllowed || matches
		}
	}
	i := slices.IndexFunc(modes[:], func(mode string) bool { return mode != "" && mode != "UNSET" })
	return (v.caller != "" || i < 0 || modes[i] != "STRICT") && (isAllowed || !isRestricted)
}

// enforcer decides as a sidecar does, with the real policies: a request must pass those of every Service that leads to its port.
type enforcer struct {
	access   *access.Set
	defaults *defaults.Set
	// selectors has the Services.
	selectors map[string]map[string]string
}

func newEnforcer(t failer, result *Result) enforcer {
	e := enforcer{selectors: map[string]map[string]string{"web": {"app": "web"}, "db": {"app": "db"}}}
	var policies []*access.Object
	var modes []*defaults.Object
	for _, o := range result.Objects {
		var spec struct {
			Selector map[string]string
			Access   *access.Policy
			MTLS     *defaults.MTLS
		}
		data, _ := json.Marshal(o.Spec)
		if err := json.Unmarshal(data, &spec); err != nil {
			t.Fatalf("%v", err)
		}
		origin := traffic.Origin{Kind: traffic.Kind(o.Kind), Namespace: o.Metadata.Namespace, Name: o.Metadata.Name}
		switch {
		case o.Kind == "Service":
			e.selectors[o.Metadata.Name] = spec.Selector
		case o.Kind == "AccessPolicy":
			policy := access.Decode(origin, data)
			policy.Cluster = "west"
			policies = append(policies, policy)
		case spec.Access != nil:
			policies = append(policies, &access.Object{Origin: origin, Policy: *spec.Access, Default: &precedence.Reach{}})
		case spec.MTLS != nil:
			modes = append(modes, &defaults.Object{Origin: origin, MTLS: spec.MTLS})
		}
	}
	e.access = access.NewSet(policies)
	e.defaults = defaults.NewSet(modes)
	return e
}

func (e enforcer) allows(v visit) bool {
	ports := map[string]access.Port{
		"web 8080": {Number: 80, Protocol: access.HTTP},
		"web 7000": {Number: 8080, Protocol: access.TCP},
		"db 8080":  {Number: 8080, Protocol: access.HTTP},
		"db 7000":  {Number: 7000},
	}
	var scopes []access.Scope
	for name, selector := range e.selectors {
		if port, ok := ports[fmt.Sprint(selector["app"], " ", v.port)]; ok && (securityPolicy{selector: selector}).selects(v) {
			scopes = append(scopes, access.Scope{Service: traffic.Name{Namespace: "shop", Name: name}, Port: port})
		}
	}
	if scopes == nil {
		scopes = []access.Scope{{Service: traffic.Name{Namespace: "shop"}}}
	}
	r := access.Request{TrustDomain: "example", Method: v.method, Path: v.path}
	if v.caller != "" {
		r.Caller = access.Caller(v.caller).ID("example")
	}
	return !slices.ContainsFunc(scopes, func(scope access.Scope) bool {
		scope.Clusters = []string{"west"}
		isStrict := e.defaults.MTLS(defaults.Port{Cluster: "west", Service: scope.Service, Number: scope.Port.Number}).Strict
		return isStrict && v.caller == "" || !e.access.Decide(scope, r).Allowed
	})
}

func someFields(choices fields) *rapid.Generator[fields] {
	var keys []string
	for key := range choices {
		keys = append(keys, key, "not"+strings.ToUpper(key[:1])+key[1:], key)
	}
	slices.Sort(keys)
	return rapid.Custom(func(t *rapid.T) fields {
		drawn := fields{}
		for _, key := range rapid.SliceOfN(rapid.SampledFrom(keys), 0, 2).Draw(t, "keys") {
			name := strings.TrimPrefix(key, "not")
			drawn[key] = rapid.SliceOfN(rapid.SampledFrom(choices[strings.ToLower(name[:1])+name[1:]]), 1, 2).Draw(t, key)
		}
		return drawn
	})
}

var someRule = rapid.Custom(func(t *rapid.T) authorizationRule {
	return authorizationRule{
		source: someFields(fields{
			"principals": {"*", "cluster.local/ns/a/sa/x", "cluster.local/ns/a/*", "*/ns/b/sa/x", "*/sa/y", "other/ns/a/sa/x",
				"cluster.local/ns/a*"},
			"namespaces":      {"a", "b", "a*", "*"},
			"serviceAccounts": {"a/x", "b/y"},
			"ipBlocks":        {"10.0.0.1", "10.0.0.2"},
		}).Draw(t, "source"),
		operation: someFields(fields{
			"ports":   {"8080", "7000", "80", "9000"},
			"methods": {"GET", "POST", "P*", "*"},
			"paths":   {"/a", "/a/*", "/a*", "*/b", "*", "/*", "/a/{*}", "/{*}/b", "/a/{**}", "/a/b/*"},
			"hosts":   {"web", "db", "*"},
		}).Draw(t, "operation"),
		when: rapid.SampledFrom([]fields{nil, nil, nil, nil, {"request.headers[role]": {"admin"}},
			{"source.namespace": {"a"}}}).Draw(t, "when"),
	}
})

var somePolicy = rapid.Custom(func(t *rapid.T) securityPolicy {
	selectors := []map[string]string{nil, nil, {"app": "web"}, {"app": "db"}, {"version": "v1"}, pods[1]}
	p := securityPolicy{
		kind:      rapid.SampledFrom([]string{"AuthorizationPolicy", "AuthorizationPolicy", "PeerAuthentication"}).Draw(t, "kind"),
		namespace: rapid.SampledFrom([]string{"shop", "shop", "istio-system"}).Draw(t, "namespace"),
		selector:  rapid.SampledFrom(selectors).Draw(t, "selector"),
	}
	if p.kind == "AuthorizationPolicy" {
		p.setting = rapid.SampledFrom([]string{"ALLOW", "ALLOW", "DENY", "CUSTOM"}).Draw(t, "action")
		p.rules = rapid.SliceOfN(someRule, 0, 2).Draw(t, "rules")
		return p
	}
	modes := rapid.SampledFrom([]string{"STRICT", "PERMISSIVE", "UNSET"})
	p.setting = modes.Draw(t, "mode")
	if p.selector != nil {
		p.namespace = "shop"
		p.portModes = rapid.MapOfN(rapid.SampledFrom([]int{8080, 7000, 9000}), modes, 0, 1).Draw(t, "ports")
	}
	return p
})

var someVisit = rapid.Custom(func(t *rapid.T) visit {
	return visit{
		pod:    rapid.IntRange(0, len(pods)-1).Draw(t, "pod"),
		port:   rapid.SampledFrom([]int{8080, 8080, 7000, 9000}).Draw(t, "port"),
		caller: rapid.SampledFrom([]string{"", "a/x", "a/y", "ab/x", "b/x", "b/y"}).Draw(t, "caller"),
		method: rapid.SampledFrom([]string{"GET", "POST", "PUT"}).Draw(t, "method"),
		path:   rapid.SampledFrom([]string{"/", "/a", "/a/", "/ab", "/a/b", "/a/c", "/a/b/c", "/c/b"}).Draw(t, "path"),
		role:   rapid.SampledFrom([]string{"", "admin"}).Draw(t, "role"),
	}
})

func TestTheResultNeverAllowsMoreAndWarnsIfItAllowsLess(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		policies := rapid.SliceOfN(somePolicy, 1, 3).Draw(t, "policies")
		input := securedCluster
		if rapid.Bool().Draw(t, "with workloads") {
			for i, labels := range pods {
				data, _ := json.Marshal(labels)
				input += fmt.Sprintf("---\n{apiVersion: v1, kind: Pod, metadata: {name: pod-%d, namespace: shop, labels: %s}}\n", i, data)
			}
		}
		for i, p := range policies {
			input += p.document(fmt.Sprint("policy-", i))
		}
		result := convert(t, input)
		e := newEnforcer(t, result)
		for _, v := range rapid.SliceOfN(someVisit, 30, 30).Draw(t, "visits") {
			there := istioAllows(policies, v)
			here := e.allows(v)
			// The manual lists these two: ports without a Service, and the trailing slash that a denial ignores.
			isKnownToDiffer := v.port == 9000 ||
				!istioAllows(policies, v.withOtherEnding()) && strings.Contains(string(result.YAML()), "deny:")
			if here && !there || there && !here && !hasWarning(result) && !isKnownToDiffer {
				t.Fatalf("%+v: Istio allows it: %t; the result: %t\n%s\n%s", v, there, here, input, transcript(result))
			}
		}
	})
}
