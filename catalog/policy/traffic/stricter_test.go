package traffic

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/test/support/must"
)

// fill gives every field below a value something other than its zero value.
func fill(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value)
			}
		}
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

func filled[T any]() (v T) {
	fill(reflect.ValueOf(&v).Elem())
	return v
}

// stored returns a value as a replica reads it back, which is where a zero value can get lost.
func stored[T any](t *testing.T, v T) (read T) {
	must.OK(t, json.Unmarshal(must.Get(json.Marshal(v)), &read))
	return read
}

// withEachZero runs a test for each field of each section of some settings. In narrow, only that field is 0, false, "" or [].
func withEachZero[T any](t *testing.T, test func(t *testing.T, wide, narrow T)) {
	for section := range reflect.TypeFor[T]().Fields() {
		for field := range section.Type.Elem().Fields() {
			t.Run(section.Name+"."+field.Name, func(t *testing.T) {
				narrow := filled[T]()
				own := reflect.ValueOf(&narrow).Elem().FieldByIndex(section.Index)
				if own.Kind() == reflect.Slice {
					own = own.Index(0)
				}
				if value := reflect.Indirect(reflect.Indirect(own).FieldByIndex(field.Index)); value.Kind() == reflect.Slice {
					value.SetLen(0)
				} else {
					value.SetZero()
				}
				test(t, filled[T](), narrow)
			})
		}
	}
}

func mergeUnder(federation *Object, objects ...*Object) *Config {
	federation.Default = &precedence.Reach{}
	service := &Service{Ports: []Port{{Number: 80, Name: "http"}}}
	config, _ := Merge(Input{
		Name: parentName, Service: service, Objects: objects, Defaults: []*Object{federation},
		Backend: func(Target) *Service { return service },
	})
	return config
}

func policyOn(kind, name string, settings Settings) *Object {
	policy := &Policy{TargetRefs: []TargetRef{{Kind: kind, Name: name}}, Settings: settings}
	return &Object{Origin: Origin{Kind: TrafficPolicy, Namespace: "shop", Name: name}, Policy: policy}
}

func TestMergeInheritsNoFieldThatANarrowerPolicySetsToZero(t *testing.T) {
	withEachZero(t, func(t *testing.T, wide, narrow Settings) {
		narrow = stored(t, narrow)
		federation := &Object{Policy: &Policy{Settings: wide}}
		route := routeFrom("", "r", sendTo("v2"))
		config := mergeUnder(federation, policyOn("Service", "checkout", narrow))
		found := config.Policy.Settings
		found.Objective = config.Objective
		if diff := cmp.Diff(narrow, found); diff != "" {
			t.Errorf("a service under the federation: %s", diff)
		}
		config = mergeUnder(federation, route, policyOn("Service", "checkout", wide), policyOn("HTTPRoute", "r", narrow))
		found = config.Rules[0].Policy.Settings
		found.Objective = narrow.Objective // a rule has none
		if diff := cmp.Diff(narrow, found); diff != "" {
			t.Errorf("a route under its service: %s", diff)
		}
	})
}

func TestMergeInheritsNoFieldThatARuleSetsToZero(t *testing.T) {
	type ofRule struct {
		Timeouts *Timeouts
		Retry    *Retry
	}
	withEachZero(t, func(t *testing.T, wide, narrow ofRule) {
		rule := sendTo("v2")
		rule.Timeouts, rule.Retry = narrow.Timeouts, narrow.Retry
		if len(narrow.Retry.GRPCCodes) == 0 {
			return // a rule does not have that field
		}
		federation := &Object{Policy: &Policy{Settings: Settings{Timeouts: wide.Timeouts, Retry: wide.Retry}}}
		found := mergeUnder(federation, routeFrom("", "r", stored(t, rule))).Rules[0].Policy
		if diff := cmp.Diff(narrow, ofRule{found.Timeouts, found.Retry}); diff != "" {
			t.Error(diff)
		}
	})
}

func TestMergeInheritsNoTelemetryThatANamespaceSetsToZero(t *testing.T) {
	withEachZero(t, func(t *testing.T, wide, narrow TelemetrySettings) {
		own := &Object{Origin: Origin{Kind: TelemetryPolicy, Namespace: "shop"}, Telemetry: &Telemetry{TelemetrySettings: stored(t, narrow)}}
		config := mergeUnder(&Object{Telemetry: &Telemetry{TelemetrySettings: wide}}, own)
		if diff := cmp.Diff(narrow, config.Telemetry.TelemetrySettings); diff != "" {
			t.Error(diff)
		}
	})
}
