package traffic

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// telemetryFrom decodes a policy that is named like its stored object.
func telemetryFrom(name, spec string) *Object {
	if strings.Count(name, "/") == 1 {
		return Decode(Stored{Kind: TelemetryPolicy.StoredAs(), Name: name, Spec: []byte(spec)})
	}
	return Decode(Stored{Kind: TelemetryPolicy.StoredFromClusterAs(), Name: name, Spec: []byte(`{"spec":` + spec + `}`)})
}

func TestOneTelemetryPolicyGovernsAService(t *testing.T) {
	const all, errors = `{"accessLog":{}}`, `{"accessLog":{"errorsOnly":true}}`
	const named = `{"targetRefs":[{"kind":"Service","name":"checkout"}]}`
	for name, tt := range map[string]struct {
		world    mergeWorld
		policies map[string]string
		want     string
	}{
		"the service before its namespace": {policies: map[string]string{"shop/a": all, "shop/b": named}, want: "b [a:Accepted b:Accepted]"},
		"an operator before a cluster":     {policies: map[string]string{"shop/b": all, "a/shop/a": named}, want: "b [a:Conflicted b:Accepted]"},
		"then by name":                     {policies: map[string]string{"shop/a": all, "shop/b": errors}, want: "a [a:Accepted b:Conflicted]"},
		"copies from two clusters":         {policies: map[string]string{"a/shop/p": all, "b/shop/p": all}, want: "p [p:Accepted p:Accepted]"},
		"a Gateway of the same name":       {policies: map[string]string{"shop/a": `{"targetRefs":[{"kind":"Gateway","name":"checkout"}]}`}, want: " []"},
		"another namespace":                {policies: map[string]string{"other/a": all, "other/b": named}, want: " []"},
		"a cluster without the service":    {policies: map[string]string{"c/shop/a": all, "c/shop/b": named}, want: " [b:NotAllowed]"},
		"a cluster that may not export it": {mergeWorld{refused: map[Name]bool{parentName: true}}, map[string]string{"a/shop/a": all}, " [a:NotAllowed]"},
		"an invalid policy":                {policies: map[string]string{"shop/a": `{"tracing":{}}`}, want: " []"},
	} {
		var objects []*Object
		for stored, spec := range tt.policies {
			objects = append(objects, telemetryFrom(stored, spec))
		}
		config, statuses := tt.world.merge(objects...)
		winner, verdicts := "", []string{}
		if policy := config.ServiceTelemetry(); policy != nil {
			winner = policy.Origin.Name
		}
		for _, s := range statuses {
			verdicts = append(verdicts, fmt.Sprint(s.Origin.Name, ":", s.Acceptance.Reason))
		}
		if found := fmt.Sprint(winner, " ", verdicts); found != tt.want {
			t.Errorf("%s: expected %q, found %q", name, tt.want, found)
		}
	}
}

func TestTelemetryValidation(t *testing.T) {
	for spec, want := range map[string]string{
		`{"tracing":{"collector":{"address":"[::1]:4317"},"samplingPercentage":0}}`: "[]",
		`{"tracing":{"collector":{"service":"otel.obs:4317"}}}`:                     "[]",
		`{"tracing":{"collector":{"service":"otel.obs"}}}`:                          "expected NAME.NAMESPACE:PORT",
		`{"tracing":{"collector":{"service":"otel.obs:70000"}}}`:                    "expected NAME.NAMESPACE:PORT",
		`{"tracing":{"collector":{"address":"%REQ(x)%:1"}}}`:                        "expected HOST:PORT",
		`{"tracing":{"collector":{"address":"a:1","service":"a.b:1"}}}`:             "either a service or an address",
		`{"tracing":{"collector":{"address":"a:1"},"samplingPercentage":0.001}}`:    "from 0.01 to 100",
		`{"targetRefs":[{"kind":"HTTPRoute","name":"r"}]}`:                          "expected Service or ServiceImport",
		`{"targetRefs":[]}`: "expected 1 to 16 targets",
		`{"targetRefs":[{"kind":"Gateway","name":"g"},{"kind":"Service","name":"s"}]}`:             "either to services or to Gateways",
		`{"targetRefs":[{"kind":"Gateway","name":"g"}],"tracing":{"collector":{"address":"a:1"}}}`: "a Gateway has only an access log",
	} {
		var policy Telemetry
		if err := json.Unmarshal([]byte(spec), &policy); err != nil {
			t.Fatal(err)
		}
		if found := fmt.Sprint(policy.Validate()); !strings.Contains(found, want) {
			t.Errorf("%s: expected %q, found %s", spec, want, found)
		}
	}
}

func FuzzDecodeTelemetry(f *testing.F) {
	f.Add(`{"targetRefs":[{"kind":"Service","name":"checkout"}],"tracing":{"collector":{"service":"api.other:80"}}}`)
	f.Add(`{"accessLog":{},"tracing":{"samplingPercentage":5,"collector":{"address":"otel:4317"}}}`)
	f.Fuzz(func(t *testing.T, spec string) {
		o := telemetryFrom("shop/p", spec)
		if config, _ := (mergeWorld{}).merge(o); o.Invalid != "" && config != nil {
			t.Fatalf("an invalid policy is in effect: %s", o.Invalid)
		}
	})
}
