package policyfile

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

const fileWithEveryField = `# policies of the shop
kind: Policy
name: default
spec:
  regionOrder: [us-west, eu-central]
  fixedOrder: true
---
kind: Policy
name: shop/checkout
spec:
  regionOrder:
    - us-west
  regionOrderFrom:
    asia-east: [us-west]
  weights:
    us-west: 90
    eu-central/a: 10
  overprovisioningPercent: 150
  panicThresholdPercent: 0
  failoverRegions: [us-west, eu-central]
  ramp: 1m30s
  safety:
    minRegions: 2
    minEndpointsPercent: 60
    gates: [shop-freeze, audit]
  regionGroups: [[asia-east, asia-south]]
  spreadWithin: 30ms
  capacity: {requestsPerEndpoint: 200, unreportedDemand: {us-west/a: 50}}
  failback: {after: 90s}
  outsideTraffic: {regions: [us-west, eu-central], providerDelay: 90s}
  skipProbes: true
  testRequest: {port: 8080, path: /cart}
---
# an empty document is nothing
---
kind: Policy
name: shop/plain
spec: {}
`

// fileWithEveryField spells out the three policies below, and has an empty document, which is skipped. Line is that of "kind".
func TestParsePolicies(t *testing.T) {
	ramp, threshold := catalog.Duration(90*time.Second), uint32(0)
	want := []NamedPolicy{
		{Name: "default", Line: 2, Spec: catalog.Policy{RegionOrder: []string{"us-west", "eu-central"}, FixedOrder: true}},
		{Name: "shop/checkout", Line: 8, Spec: catalog.Policy{
			RegionOrder: []string{"us-west"}, RegionOrderFrom: map[string][]string{"asia-east": {"us-west"}},
			Weights: map[string]uint32{"us-west": 90, "eu-central/a": 10}, OverprovisioningPercent: 150,
			PanicThresholdPercent: &threshold, FailoverRegions: []string{"us-west", "eu-central"}, Ramp: &ramp,
			Safety:       &catalog.Safety{MinRegions: 2, MinEndpointsPercent: 60, Gates: []string{"shop-freeze", "audit"}},
			RegionGroups: [][]string{{"asia-east", "asia-south"}}, SpreadWithin: new(catalog.Duration(30 * time.Millisecond)),
			Capacity:       &catalog.Capacity{RequestsPerEndpoint: 200, UnreportedDemand: map[string]uint32{"us-west/a": 50}},
			Failback:       &catalog.Failback{After: &ramp},
			OutsideTraffic: &catalog.OutsideTraffic{Regions: []string{"us-west", "eu-central"}, ProviderDelay: &ramp},
			SkipProbes:     true, TestRequest: &catalog.TestRequest{Port: 8080, Path: "/cart"},
		}},
		{Name: "shop/plain", Line: 36},
	}
	got, err := ParsePolicies([]byte(fileWithEveryField))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// This fails when a field is added to catalog.Policy or catalog.Safety, but not to the file that TestParsePolicies parses.
func TestParsePoliciesCoversEveryField(t *testing.T) {
	policies, err := ParsePolicies([]byte(fileWithEveryField))
	if err != nil {
		t.Fatal(err)
	}
	policies[1].Spec.FixedOrder = policies[0].Spec.FixedOrder // fixedOrder is invalid beside capacity, so the first policy has it
	full := reflect.ValueOf(policies[1].Spec)
	for _, of := range []reflect.Value{full, reflect.ValueOf(*policies[1].Spec.Safety)} {
		for i := range of.NumField() {
			field := of.Type().Field(i)
			if of.Field(i).IsZero() {
				t.Errorf("field %s is not set: add it to the constant fileWithEveryField", field.Name)
			}
		}
	}
}

const specFields = "capacity, failback, failoverRegions, fixedOrder, outsideTraffic, overprovisioningPercent, panicThresholdPercent, " +
	"ramp, regionGroups, regionOrder, regionOrderFrom, safety, skipProbes, spreadWithin, testRequest, weights"

const label = "expected a DNS label (1 to 63 of a-z, 0-9 and '-', beginning and ending with a letter or digit)"

// All errors of a file are reported, ordered by line. An error of type or structure begins with the YAML path. An invalid value begins
// with the policy's name, if that is known. A number is accepted as text, so the region 3 is no error. specFields lists the fields of
// a spec, and label is the message for an invalid DNS label.
func TestParsePoliciesReportsErrorLines(t *testing.T) {
	for _, tt := range []struct {
		name, file string
		want       []string
	}{
		{name: "nothing", want: []string{"policies: expected at least one document with kind, name and spec, found none"}},
		{
			name: "only comments",
			file: "# later\n---\n",
			want: []string{"policies: expected at least one document with kind, name and spec, found none"},
		},
		{
			name: "no YAML",
			file: "kind: [",
			want: []string{"policies: expected YAML: yaml: line 1: did not find expected node content"},
		},
		{name: "no mapping", file: "- kind", want: []string{"line 1: document: expected fields, found a list"}},
		{
			name: "nothing but a kind",
			file: "kind: Policy",
			want: []string{
				"line 1: name: expected a value, found none", "line 1: spec: expected a value, found none"},
		},
		{
			name: "another kind",
			file: "kind: Drill\nname: default\nspec: {}",
			want: []string{`line 1: kind: expected "Policy", found "Drill"`},
		},
		{
			name: "unknown fields",
			file: "kind: Policy\nname: default\nextra: 1\nspec:\n  regionOrdr:\n    - us-west\n",
			want: []string{
				"line 3: extra: unknown field; expected one of kind, name, spec",
				"line 5: spec.regionOrdr: unknown field; expected one of " + specFields,
			},
		},
		{
			name: "wrong types",
			file: `kind: Policy
name: 7
spec:
  regionOrder: us-west
  failoverRegions: [us-west, 3, [a]]
  weights:
    us-west: -1
    eu-central: 4294967296
    asia-east: 1.5
  overprovisioningPercent: many
  panicThresholdPercent:
  ramp: 10
`,
			want: []string{
				`line 2: policy "7": name: expected "default", or the NAMESPACE/NAME of a service, both DNS labels; found "7"`,
				`line 4: spec.regionOrder: expected a list, found "us-west"`,
				`line 5: spec.failoverRegions[2]: expected text, found a list`,
				`line 7: spec.weights.us-west: expected a whole number, 0 or more, found "-1"`,
				`line 8: spec.weights.eu-central: expected a whole number, 0 or more, found "4294967296"`,
				`line 9: spec.weights.asia-east: expected a whole number, 0 or more, found "1.5"`,
				`line 10: spec.overprovisioningPercent: expected a whole number, 0 or more, found "many"`,
				`line 11: spec.panicThresholdPercent: expected a whole number, 0 or more, found nothing`,
				`line 12: spec.ramp: expected a duration such as 10s or 1m30s, found "10"`,
			},
		},
		{
			name: "wrong values, in several documents",
			file: "kind: Policy\nname: default\nspec:\n  ramp: 1h\n---\nkind: Policy\nname: checkout\nspec:\n  panicThresholdPercent: 101\n",
			want: []string{
				`line 4: policy "default": ramp: expected 0s to 10m0s; found 1h0m0s`,
				`line 7: policy "checkout": name: expected "default", or the NAMESPACE/NAME of a service, both DNS labels; found "checkout"`,
				`line 9: policy "checkout": panicThresholdPercent: expected 0 (no panic) to 100; found 101`,
			},
		},
		{
			name: "values of every kind at once",
			file: `kind: Policy
name: shop/checkout
spec:
  weights: -1
  overprovisioningPercent:
    7
  panicThresholdPercent: 300
  extra: 1
  regionOrder:
    - us-west
    - 3
    - us-west
    - [b]
  regionOrderFrom:
    eu-central:
      - -
      - "-"
  failoverRegions: [US]
`,
			want: []string{
				`line 4: spec.weights: expected key: value pairs, found "-1"`,
				`line 6: policy "shop/checkout": overprovisioningPercent: expected 100 to 1000, or nothing for the default 140; found 7`,
				`line 7: policy "shop/checkout": panicThresholdPercent: expected 0 (no panic) to 100; found 300`,
				"line 8: spec.extra: unknown field; expected one of " + specFields,
				`line 12: policy "shop/checkout": regionOrder[2]: expected each region once; found "us-west" again`,
				`line 13: spec.regionOrder[3]: expected text, found a list`,
				`line 16: spec.regionOrderFrom.eu-central[0]: expected text, found a list`,
				`line 17: policy "shop/checkout": regionOrderFrom["eu-central"][1]: region "-": ` + label,
				`line 18: policy "shop/checkout": failoverRegions[0]: region "US": ` + label,
			},
		},
		{
			name: "values below an invalid name and kind",
			file: "kind: Drill\nname: [a]\nspec:\n  weights:\n    us-west: 0\n    eu-central: x\n    US: 2000000\n  ramp: 1h\n",
			want: []string{
				`line 1: kind: expected "Policy", found "Drill"`,
				`line 2: name: expected text, found a list`,
				`line 6: spec.weights.eu-central: expected a whole number, 0 or more, found "x"`,
				`line 7: weights["US"]: region "US": ` + label,
				`line 7: weights["US"]: expected 0 to 1000000; found 2000000`,
				`line 8: ramp: expected 0s to 10m0s; found 1h0m0s`,
			},
		},
		{
			name: "errors in the safety rules",
			file: "kind: Policy\nname: default\nspec:\n  safety:\n    minRegions: two\n    minEndpointsPercent: 101\n" +
				"    gates:\n      - a\n      - a\n      - B\n    maxRegions: 1\n",
			want: []string{
				`line 5: spec.safety.minRegions: expected a whole number, 0 or more, found "two"`,
				`line 6: policy "default": safety.minEndpointsPercent: expected 0 to 100; found 101`,
				`line 9: policy "default": safety.gates[1]: expected each gate once; found "a" again`,
				`line 10: policy "default": safety.gates[2]: gate "B": ` + label,
				`line 11: spec.safety.maxRegions: unknown field; expected one of gates, minEndpointsPercent, minRegions`,
			},
		},
		{
			name: "safety that is no mapping, and gates that are no list",
			file: "kind: Policy\nname: default\nspec: {safety: 2}\n---\nkind: Policy\nname: shop/db\nspec:\n  safety:\n    gates: freeze\n",
			want: []string{
				`line 3: spec.safety: expected fields, found "2"`,
				`line 9: spec.safety.gates: expected a list, found "freeze"`,
			},
		},
		{
			name: "values without a name",
			file: "kind: Policy\nextra: 1\nspec:\n  ramp: 1h\n",
			want: []string{
				`line 1: name: expected a value, found none`,
				`line 2: extra: unknown field; expected one of kind, name, spec`,
				`line 4: ramp: expected 0s to 10m0s; found 1h0m0s`,
			},
		},
		{
			name: "a name three times, once with another error",
			file: "kind: Policy\nname: default\nspec: {x: 1}\n---\nkind: Policy\nname: default\nspec: {}\n---\nkind: Policy\nname: default\nspec: {}\n",
			want: []string{
				"line 3: spec.x: unknown field; expected one of " + specFields,
				`line 6: name: expected each policy once, found "default" again (first at line 1)`,
				`line 10: name: expected each policy once, found "default" again (first at line 1)`},
		},
		{
			name: "a name twice",
			file: "kind: Policy\nname: default\nspec: {}\n---\nkind: Policy\nname: default\nspec: {}\n",
			want: []string{
				`line 6: name: expected each policy once, found "default" again (first at line 1)`},
		},
		{
			name: "a key twice",
			file: "kind: Policy\nname: default\nspec:\n  weights:\n    us-west: 1\n    us-west: 2\n",
			want: []string{
				"line 6: spec.weights.us-west: expected each key once, found it again"},
		},
		{
			name: "an alias",
			file: "kind: Policy\nname: default\nspec:\n  regionOrder: &a [us-west]\n  weights: *a\n",
			want: []string{
				"line 5: spec.weights: expected key: value pairs, found a list"},
		},
		{
			name: "a key that is no name",
			file: "kind: Policy\nname: default\nspec: {[a]: 1, \"\\e[31m\": 1}\n",
			want: []string{
				"line 3: spec: expected a name as key, found a list",
				`line 3: spec."\x1b[31m": unknown field; expected one of ` + specFields},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := ParsePolicies([]byte(tt.file))
			if err == nil || got != nil {
				t.Fatalf("got %v and the error %v, want only an error", got, err)
			}
			if diff := cmp.Diff(strings.Join(tt.want, "\n"), err.Error()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestParsePoliciesLimitsSize(t *testing.T) {
	var many strings.Builder
	for i := range yamlfile.MaxDocuments + 1 {
		fmt.Fprintf(&many, "---\nkind: Policy\nname: shop/s%d\nspec: {}\n", i)
	}
	for name, tt := range map[string]struct{ file, want string }{
		"size":      {file: strings.Repeat("#", yamlfile.MaxBytes+1), want: "expected at most 1048576 bytes"},
		"documents": {file: many.String(), want: "expected at most 1000 documents"},
		"weights": {
			file: "kind: Policy\nname: default\nspec: {weights: {" + strings.Join(numbers(60_000), "_: 1, ") + "_: 1}}",
			want: "and 59901 more mistakes", // 60,000 invalid names and the size of the map, less the 100 that are shown
		},
		"mistakes": {
			file: "kind: Policy\nname: default\nspec: {" + strings.Join(numbers(yamlfile.MaxErrors+5), ": 1, ") + ": 1}",
			want: "and 5 more mistakes",
		},
	} {
		if _, err := ParsePolicies([]byte(tt.file)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", name, err, tt.want)
		}
	}
}

func numbers(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprint(i)
	}
	return out
}

func FuzzParsePolicies(f *testing.F) {
	f.Add([]byte(fileWithEveryField))
	f.Add([]byte("kind: Policy\nname: default\nspec: {weights: {a: 1}, ramp: 10s, <<: *x}\n---\n- &x [*x]\n"))
	f.Add([]byte("kind: !!binary aGk=\nname: !!str 1\nspec: {overprovisioningPercent: 0x8c}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		policies, err := ParsePolicies(data)
		if (err == nil) != (len(policies) > 0) {
			t.Fatalf("got %d policies and the error %v, want either policies or an error", len(policies), err)
		}
		seen := map[string]bool{}
		for _, p := range policies {
			if seen[p.Name] || p.Line < 1 {
				t.Errorf("policy %q twice, or on line %d", p.Name, p.Line)
			}
			seen[p.Name] = true
			if p.Name != catalog.DefaultPolicy {
				if _, err := catalog.ParseServiceName(p.Name); err != nil {
					t.Error(err)
				}
			}
		}
	})
}
