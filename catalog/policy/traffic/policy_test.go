package traffic

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	serviceTarget = `"targetRefs": [{"kind": "Service", "name": "checkout"}], `
	routeTarget   = `"targetRefs": [{"kind": "HTTPRoute", "name": "checkout", "sectionName": "api"}], `
)

// everySetting is valid on a service and on a route.
const everySetting = `
	"loadBalancer": {"consistentHash": {"cookie": {"name": "session", "ttl": "1h", "path": "/shop"}}},
	"outlierDetection": {"consecutive5xxErrors": 3, "failurePercentage": 50, "minRequests": 5, "interval": "1s", "baseEjectionTime": "1m", "maxEjectionPercent": 80},
	"circuitBreaker": {"maxConnections": 1, "maxPendingRequests": 1, "maxRequests": 1},
	"retry": {"attempts": 5, "codes": [503], "grpcCodes": ["UNAVAILABLE"], "backoff": "1s", "maxBackoff": "1s", "budget": {"percent": 20}},
	"timeouts": {"request": "0s", "backendRequest": "1s"},
	"fault": {"delay": {"fixedDelay": "1s", "percentage": 0.5}, "abort": {"grpcStatus": "INTERNAL", "percentage": 100}, "duration": "10m"},
	"rateLimits": [{"requests": 5, "unit": "Minute", "burst": 10, "header": {"name": "X-Plan", "value": "free 100%"}}]`

func parseTestPolicy(t *testing.T, fields string) *Policy {
	t.Helper()
	var p Policy
	decoder := json.NewDecoder(strings.NewReader("{" + fields + "}"))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&p); err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return &p
}

func TestValidPolicies(t *testing.T) {
	for _, fields := range []string{
		serviceTarget + everySetting, routeTarget + everySetting,
		serviceTarget + `"loadBalancer": {"preferLocalCluster": true, "slowStart": {"window": "1m"}}`,
		serviceTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "caller": "shop/*"}]`,
	} {
		if errs := parseTestPolicy(t, fields).Validate(); len(errs) > 0 {
			t.Errorf("%s: %v", fields, errs)
		}
	}
}

func TestInvalidPoliciesNameTheirField(t *testing.T) {
	const retry, abort = `"retry": {}`, `"abort": {"httpStatus": 503, "percentage": 1}`
	for _, tc := range [][2]string{
		{"targetRefs", retry},
		{"targetRefs.0.kind", `"targetRefs": [{"kind": "Gateway", "name": "a"}], ` + retry},
		{"targetRefs.0.group", `"targetRefs": [{"group": "apps", "kind": "Service", "name": "a"}], ` + retry},
		{"targetRefs.0.name", `"targetRefs": [{"kind": "Service", "name": "shop/a"}], ` + retry},
		{"targetRefs.0.sectionName", `"targetRefs": [{"kind": "Service", "name": "a", "sectionName": "http"}], ` + retry},
		{"targetRefs.1", `"targetRefs": [{"kind": "Service", "name": "a"}, {"group": "core", "kind": "Service", "name": "a"}], ` + retry},
		{"loadBalancer.preferLocalCluster", routeTarget + `"loadBalancer": {"preferLocalCluster": true}`},
		{"objective", routeTarget + `"objective": {"maxErrorPercent": 1}`},
		{"objective", serviceTarget + `"objective": {}`},
		{"objective.maxErrorPercent", serviceTarget + `"objective": {"maxErrorPercent": 101}`},
		{"objective.maxLatency", serviceTarget + `"objective": {"maxLatency": "0s"}`},
		{"errorFailover", routeTarget + `"errorFailover": {}`},
		{"rateLimits.0.caller", routeTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "caller": "*"}]`},
		{"loadBalancer.type", serviceTarget + `"loadBalancer": {"type": "LEAST_CONN"}`},
		{"loadBalancer.type", serviceTarget + `"loadBalancer": {"type": "ConsistentHash"}`},
		{"loadBalancer.consistentHash", serviceTarget + `"loadBalancer": {"type": "Random", "consistentHash": {"header": "a"}}`},
		{"loadBalancer.consistentHash", serviceTarget + `"loadBalancer": {"consistentHash": {}}`},
		{"loadBalancer.consistentHash.header", serviceTarget + `"loadBalancer": {"consistentHash": {"header": "a\nb"}}`},
		{"loadBalancer.consistentHash.header", serviceTarget + `"loadBalancer": {"consistentHash": {"header": "user-bin"}}`},
		{"loadBalancer.consistentHash.cookie.path", serviceTarget + `"loadBalancer": {"consistentHash": {"cookie": {"name": "a", "ttl": "0s", "path": "/;Domain=x"}}}`},
		{"loadBalancer.slowStart", serviceTarget + `"loadBalancer": {"type": "Random", "slowStart": {"window": "1m"}}`},
		{"outlierDetection", serviceTarget + `"outlierDetection": {"interval": "1s"}`},
		{"outlierDetection.failurePercentage", serviceTarget + `"outlierDetection": {"failurePercentage": 101}`},
		{"outlierDetection.interval", serviceTarget + `"outlierDetection": {"failurePercentage": 1, "interval": "0s"}`},
		{"circuitBreaker.maxRequests", serviceTarget + `"circuitBreaker": {"maxRequests": 4000000000}`},
		{"retry.codes.1", serviceTarget + `"retry": {"codes": [503, 200]}`},
		{"retry.grpcCodes.0", serviceTarget + `"retry": {"grpcCodes": ["NOT_FOUND"]}`},
		{"retry.backoff", serviceTarget + `"retry": {"backoff": "0s"}`},
		{"retry.maxBackoff", serviceTarget + `"retry": {"maxBackoff": "10ms"}`},
		{"retry.budget", serviceTarget + `"retry": {"budget": {}}`},
		{"timeouts.request", serviceTarget + `"timeouts": {"request": "-1s"}`},
		{"timeouts.backendRequest", serviceTarget + `"timeouts": {"request": "1s", "backendRequest": "2s"}`},
		{"fault", serviceTarget + `"fault": {` + abort + `}`},
		{"fault.duration", serviceTarget + `"fault": {"duration": "25h", ` + abort + `}`},
		{"fault.abort.percentage", serviceTarget + `"fault": {"duration": "1h", "abort": {"httpStatus": 503}}`},
		{"fault.abort.grpcStatus", serviceTarget + `"fault": {"duration": "1h", "abort": {"grpcStatus": "OK", "percentage": 1}}`},
		{"rateLimits.0.scope", routeTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "scope": "Region"}]`},
		{"rateLimits.0.scope", serviceTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "scope": "Global"}]`},
		{"rateLimits.0.burst", serviceTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "scope": "Region", "burst": 2}]`},
		{"rateLimits.0.failClosed", serviceTarget + `"rateLimits": [{"requests": 1, "unit": "Second", "failClosed": true}]`},
		{"rateLimits.0.unit", serviceTarget + `"rateLimits": [{"requests": 1}]`},
		{"rateLimits.0.requests", serviceTarget + `"rateLimits": [{"unit": "Hour"}]`},
		{"rateLimits.0.caller", serviceTarget + `"rateLimits": [{"requests": 1, "unit": "Hour", "caller": "frontend"}]`},
	} {
		errs := parseTestPolicy(t, tc[1]).Validate()
		var located interface{ FieldPath() []string }
		if len(errs) != 1 || !errors.As(errs[0], &located) || strings.Join(located.FieldPath(), ".") != tc[0] {
			t.Errorf("%s: expected one error in %s, found %v", tc[1], tc[0], errs)
		}
	}
}

func TestFaultEndsAtItsExpiry(t *testing.T) {
	written := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		fault   Fault
		lasts   time.Duration
		refused bool
	}{
		{Fault{Duration: new(Duration(time.Minute))}, time.Minute, false},
		{Fault{ExpiresAt: new(written.Add(time.Hour))}, time.Hour, false},
		{Fault{ExpiresAt: new(written.Add(-time.Hour))}, -time.Hour, false},
		{Fault{ExpiresAt: new(written.AddDate(1, 0, 0))}, MaxFaultDuration, true},
	} {
		e := Effective{Settings: Settings{Fault: &tc.fault}, Sources: map[string]Source{"fault": {WrittenAt: written}}}
		if end := written.Add(tc.lasts); e.At(end.Add(-1)).Fault == nil || e.At(end).Fault != nil {
			t.Errorf("expected the fault to end at %s, found %s", end, e.FaultEnd())
		}
		if errs := (&Policy{Settings: e.Settings}).ValidateExpiry(written); tc.refused != (len(errs) > 0) {
			t.Errorf("a fault that lasts %s has the errors %v", tc.lasts, errs)
		}
	}
}

func TestPolicyListsWhatGRPCIgnores(t *testing.T) {
	var fields []string
	for _, l := range parseTestPolicy(t, serviceTarget+everySetting).Limitations().For(GRPCGo) {
		fields = append(fields, strings.TrimPrefix(l.Field, "spec."))
	}
	want := []string{
		"loadBalancer.consistentHash.cookie", "outlierDetection.consecutive5xxErrors", "outlierDetection.maxEjectionPercent",
		"circuitBreaker.maxConnections", "circuitBreaker.maxPendingRequests", "retry.codes", "retry.attempts", "retry.budget", "timeouts.backendRequest", "rateLimits",
	}
	if !slices.Equal(fields, want) {
		t.Errorf("expected %v, found %v", want, fields)
	}
}
