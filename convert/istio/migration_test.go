package istio

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// publishedShop is securedCluster with its pods, and a gateway whose identity is a/x in Istio. It publishes web.
func publishedShop() string {
	input := securedCluster + `---
{apiVersion: v1, kind: Pod, metadata: {name: edge, namespace: a, labels: {istio: edge}}, spec: {serviceAccountName: x}}
---
{apiVersion: v1, kind: Service, metadata: {name: edge, namespace: a}, spec: {type: LoadBalancer, selector: {istio: edge}, ports: [{port: 80}]}}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: g, namespace: shop},
  spec: {selector: {istio: edge}, servers: [{port: {number: 80, protocol: HTTP}, hosts: ["*"]}]}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: web, namespace: shop},
  spec: {hosts: ["*"], gateways: [g], http: [{route: [{destination: {host: web, port: {number: 80}}}]}]}}
`
	for i, labels := range pods {
		data, _ := json.Marshal(labels)
		input += fmt.Sprintf("---\n{apiVersion: v1, kind: Pod, metadata: {name: pod-%d, namespace: shop, labels: %s}}\n", i, data)
	}
	return input
}

// beforeIdentities returns what the manual applies before any pod or DNS name moves.
func beforeIdentities(result *Result) *Result {
	return &Result{Objects: slices.DeleteFunc(slices.Clone(result.Objects), func(o Object) bool { return o.Metadata.Labels[IdentityLabel] != "" })}
}

func (r authorizationRule) namesCallers() bool {
	for key := range r.source {
		if !strings.HasSuffix(strings.ToLower(key), "ipblocks") {
			return true
		}
	}
	return r.when["source.namespace"] != nil
}

// withoutIdentities returns what the manual promises of all callers until its last step: the denials that name no caller, and
// the permissions of a pod if none of them names one.
func withoutIdentities(policies []securityPolicy) (rest []securityPolicy) {
	waits := slices.ContainsFunc(policies, func(p securityPolicy) bool {
		return p.setting == "ALLOW" && slices.ContainsFunc(p.rules, authorizationRule.namesCallers)
	})
	for _, p := range policies {
		p.rules = slices.DeleteFunc(slices.Clone(p.rules), authorizationRule.namesCallers)
		if p.kind == "AuthorizationPolicy" && (p.setting != "ALLOW" || !waits) {
			rest = append(rest, p)
		}
	}
	return rest
}

// checkMigration sends requests after the steps 3 and 4 of the manual, which apply the same objects, and after step 5.
func checkMigration(t failer, policies []securityPolicy, visits []visit) {
	t.Helper()
	input := publishedShop()
	for i, p := range policies {
		input += p.document(fmt.Sprint("policy-", i))
	}
	result := convert(t, input)
	early, final := newEnforcer(t, beforeIdentities(result)), newEnforcer(t, result)
	for _, v := range visits {
		fail := func(text string) { t.Fatalf("%+v: %s\n%s\n%s", v, text, input, transcript(result)) }
		if v.port != 9000 && early.allows(v) && !istioAllows(withoutIdentities(policies), v) {
			fail("a rule that needs no identity waits for step 5")
		}
		unmoved := v
		unmoved.caller = ""
		if v.port != 9000 && final.allows(v) && !early.allows(unmoved) && !hasWarning(result) {
			fail("step 3 refuses a caller that has not moved, without a warning")
		}
		v.pod, v.port, v.caller = v.pod%2, 8080, "a/x"
		there := istioAllows(policies, v)
		v.caller = "a/edge-gateway"
		if !there && (early.allows(v) || final.allows(v)) {
			fail("a client of the gateway gets what Istio refuses")
		}
	}
}

func TestEachStepOfTheMigrationKeepsThePromise(t *testing.T) {
	t.Parallel()
	var visits []visit
	for _, pod := range []int{0, 2} {
		for _, path := range []string{"/", "/a/b"} {
			visits = append(visits, visit{pod: pod, port: 8080, caller: "b/x", method: "GET", path: path})
		}
	}
	policy := func(selector map[string]string, action string, rules ...authorizationRule) securityPolicy {
		return securityPolicy{kind: "AuthorizationPolicy", namespace: "shop", selector: selector, setting: action, rules: rules}
	}
	web, below := map[string]string{"app": "web"}, fields{"paths": {"/a/*"}}
	gateway, other := fields{"serviceAccounts": {"a/x"}}, fields{"namespaces": {"b"}}
	for name, policies := range map[string][]securityPolicy{
		"a denied path":             {policy(web, "DENY", authorizationRule{operation: below})},
		"beside a denied caller":    {policy(nil, "DENY", authorizationRule{operation: below}, authorizationRule{source: other})},
		"an allowed path":           {policy(web, "ALLOW", authorizationRule{operation: below})},
		"a server of a sidecar":     {policy(web, "CUSTOM", authorizationRule{})},
		"a path denied to gateways": {policy(nil, "DENY", authorizationRule{source: gateway, operation: below})},
		"one path for the gateway":  {policy(nil, "ALLOW", authorizationRule{source: gateway, operation: below}, authorizationRule{source: other})},
		"nothing for the gateway":   {policy(web, "ALLOW", authorizationRule{source: other})},
		"all for the gateway":       {policy(web, "ALLOW", authorizationRule{source: gateway}, authorizationRule{source: other})},
	} {
		t.Run(name, func(t *testing.T) { checkMigration(t, policies, visits) })
	}
	rapid.Check(t, func(t *rapid.T) {
		checkMigration(t, rapid.SliceOfN(somePolicy, 1, 3).Draw(t, "policies"), rapid.SliceOfN(someVisit, 30, 30).Draw(t, "visits"))
	})
}
