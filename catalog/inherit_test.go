package catalog

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestServicePolicyInheritsUnsetFields(t *testing.T) {
	for _, tt := range []struct{ name, defaults, own, want string }{
		{"a region limit", `{"failoverRegions":["r1"]}`, `{"inherit":true,"ramp":"1s"}`, `{"inherit":true,"failoverRegions":["r1"],"ramp":"1s"}`},
		{"an own value", `{"failoverRegions":["r1"]}`, `{"inherit":true,"failoverRegions":["r2"]}`, `{"inherit":true,"failoverRegions":["r2"]}`},
		{"an empty list", `{"failoverRegions":["r1"]}`, `{"inherit":true,"failoverRegions":[]}`, `{"inherit":true,"failoverRegions":[]}`},
		{"false", `{"skipProbes":true}`, `{"inherit":true,"skipProbes":false}`, `{"inherit":true,"skipProbes":false}`},
		{"each safety rule", `{"safety":{"minRegions":2}}`, `{"inherit":true,"safety":{"gates":["g"]}}`,
			`{"inherit":true,"safety":{"minRegions":2,"gates":["g"]}}`},
		{"a ramp would make two regions active", `{"ramp":"1m0s"}`, `{"inherit":true,"regionOrder":["r1"],"fixedOrder":true}`,
			`{"inherit":true,"regionOrder":["r1"],"fixedOrder":true}`},
		{"a contradiction", `{"spreadWithin":"1s"}`, `{"inherit":true,"regionOrder":["r1"],"fixedOrder":true}`,
			`{"inherit":true,"regionOrder":["r1"],"fixedOrder":true}`},
		{"turned off", `{"failoverRegions":["r1"]}`, `{"inherit":false}`, `{"inherit":false}`},
		{"stored by 0.7", `{"failoverRegions":["r1"]}`, `{}`, `{}`},
	} {
		policy := func(name, spec string) Record {
			return Record{Object: &Object{ObjectKey: ObjectKey{KindPolicy, name}, Version: ObjectVersion{Generation: 1, Region: "r1"}, Spec: []byte(spec)}}
		}
		c := New("r1", "r1")
		records := []Record{policy(DefaultPolicy, tt.defaults), policy("shop/web", tt.own)}
		if err := c.Reset(Snapshot{Region: "r1", Version: Version{Epoch: 1, Seq: 1}, Records: records}, t0); err != nil {
			t.Fatal(err)
		}
		effective, _ := c.Conditions().Policy(ServiceName{"shop", "web"})
		if got, _ := json.Marshal(effective); string(got) != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// A new field of a policy must be inherited, or be refused in the default policy.
func TestEveryFieldIsInherited(t *testing.T) {
	onlyForServices := []string{"Inherit", "OutsideTraffic", "TestRequest", "SingleWriter"}
	for field := range reflect.TypeFor[Policy]().Fields() {
		var defaults Policy
		switch value := reflect.ValueOf(&defaults).Elem().FieldByIndex(field.Index); value.Kind() {
		case reflect.Pointer:
			value.Set(reflect.New(field.Type.Elem()))
		case reflect.Slice:
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Map:
			value.Set(reflect.MakeMap(field.Type))
		case reflect.Bool:
			value.SetBool(true)
		default:
			value.SetUint(1)
		}
		if got := (Policy{}).Inheriting(defaults); !reflect.DeepEqual(got, defaults) && !slices.Contains(onlyForServices, field.Name) {
			t.Errorf("%s is not inherited", field.Name)
		}
	}
}
