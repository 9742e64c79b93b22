package main

import (
	"strings"
	"testing"

	"github.com/federator/federator/test/support/requests"
)

// The output of "helm template" has kinds that federator does not know, omits namespaces, and writes large integers as 1e+06.
// "validate" accepts it with -n and --skip-other-kinds, and otherwise suggests both flags.
func TestRenderedChartIsValid(t *testing.T) {
	const chart = `---
# Source: shop/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec:
  parentRefs: [{group: "", kind: Service, name: web}]
  rules: [{backendRefs: [{name: web, port: 80, weight: 1e+06}]}]
`
	out, errOut, code := runCLI(t, chart, "validate", "-n", "shop", "--skip-other-kinds", "-")
	if code != exitOK || out != "httproute/shop/web is valid\n" || errOut != "skipped 1 of the objects: Deployment (apps/v1)\n" {
		t.Errorf("want a valid route and a skipped Deployment, found the exit code %d and:\n%s%s", code, out, errOut)
	}
	_, errOut, code = runCLI(t, chart, "validate", "-")
	if code != exitUsage || !strings.Contains(errOut, "pass --skip-other-kinds") || !strings.Contains(errOut, "pass --namespace") {
		t.Errorf("expected advice to pass both flags, found the exit code %d and:\n%s", code, errOut)
	}
}

// Each kubectl-style "get" prints the same as the equivalent "services" command.
func TestGetShowsServices(t *testing.T) {
	socket := " --socket " + serve(t, &fakeAgent{})
	for get, same := range map[string]string{
		"get services":                 "services",
		"get svc -n shop -o json":      "services -n shop -o json",
		"get service checkout -n shop": "get service shop/checkout",
	} {
		want, _, _ := runCLI(t, noStdin, strings.Fields(same+socket)...)
		if out, errOut, code := runCLI(t, noStdin, strings.Fields(get+socket)...); code != exitOK || out != want {
			t.Errorf("%s: expected\n%s\nfound the exit code %d and:\n%s%s", get, want, code, out, errOut)
		}
	}
}

func TestValidateWarnsOfEmptyFields(t *testing.T) {
	_, errOut, _ := runCLI(t, requests.PolicyDocument("shop/checkout", "{failoverRegions: []}"), "validate", "-")
	if !strings.Contains(errOut, "spec.failoverRegions is empty") {
		t.Errorf("expected a warning, found:\n%s", errOut)
	}
}
