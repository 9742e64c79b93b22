package kinds_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/support/must"
)

func load(text string) *kinds.Loader {
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("f", []byte(text), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	return l
}

// header is the first three lines of a document.
func header(kind, metadata string) string {
	return fmt.Sprintf("apiVersion: %s\nkind: %s\nmetadata: {%s}\n", kinds.APIVersion, kind, metadata)
}

// specs returns the name and the spec of each object of a valid file.
func specs(t *testing.T, text string) (out []string) {
	t.Helper()
	l := load(text)
	if len(l.Errors) > 0 || len(l.Objects) == 0 {
		t.Fatalf("expected objects, found the errors %v in:\n%s", l.Errors, text)
	}
	for _, o := range l.Objects {
		out = append(out, o.String()+" "+string(o.Spec))
	}
	return out
}

var (
	policy  = header("ResolutionPolicy", "name: checkout, namespace: shop")
	service = header("StaticService", "name: web, namespace: shop")
)

// invalidFiles maps a file to the beginning of its first problem.
var invalidFiles = map[string]string{
	policy + "spec:\n  ramp: 1s\n  regionOdrer: [a]\n":                                     "f:6: spec.regionOdrer: unknown field",
	policy + "spec:\n  ramp: 1s\n  overprovisioningPercent: 5\n":                           "f:6: resolutionpolicy/shop/checkout: ",
	policy + "spec:\n  weights: [{place: a}]\n":                                            `f:5: spec.weights: expected one entry with a weight for "a"`,
	policy + "spec:\n  weights: [{place: a, weight: 1}, {place: a, weight: 2}]\n":          "f:5: spec.weights: expected one entry",
	policy + "spec:\n\tramp: 1s\n":                                                         `f:5: not valid YAML: found character that cannot start any token; the line is "\tramp: 1s"`,
	policy + "spec: {ramp: 1s\n":                                                           "f:4: not valid YAML",
	policy:                                                                                 "f:1: spec: expected a value",
	policy + "spec: {}\n---\n" + policy + "spec: {}\n":                                     "f:6: resolutionpolicy/shop/checkout is defined twice",
	header("ResolutionPolicy", "name: checkout") + "spec: {}\n":                            "f:3: metadata.namespace: expected",
	header("ResolutionPolicy", "name: default") + "spec: {service: a}\n":                   "f:4: spec.service: a policy for one service requires",
	policy + "spec: {service: shop/web}\n":                                                 `f:4: spec.service: expected only the name, such as "web"`,
	header("DrillGate", "name: a, namespace: b") + "spec: {operators: [a]}\n":              "f:3: metadata.namespace: a DrillGate has no namespace",
	header("ExportRule", "name: a") + "spec: {services: [a/b]}\n":                          "f:4: spec.clusters: expected a value",
	header("MTLSPolicy", "name: a, namespace: b") + "spec:\n  callers: []\n":               "f:5: mtlspolicy/b/a: callers: the list is empty",
	header("RegionTrust", "name: a") + "spec: {}\n":                                        "f:3: regiontrust/a: expected either",
	header("TrustDomain", "name: a.example") + "spec:\n  bundle: text\n  workloads: [a/b]": "f:5: trustdomain/a.example: bundle: ",
	service + "spec:\n\n  # note\n  ports: [{port: 80}]\n  endpoints: [{address: x/y}]":    `f:8: address "x/y"`,
	service + "spec:\n  ports: [{port: 80}]\n  prots: 1\n":                                 "f:6: spec.prots: unknown field",
	service + "spec:\n  ports: [{port: 80}]\n  check:\n    https: {caFile: ca.pem}\n":      `f:7: caFile "ca.pem"`,
	"# note\n\nservices:\n  - name: a/b\n\n    ports: [{port: 0}]\n":                       "f:6: services[0].ports[0].port: ",
	"apiVersion: v1\nkind: Service\n":                                                      "f:2: kind: expected one of AccessPolicy, ",
	"apiVersion: v1\nkind: DrillGate\n":                                                    "f:1: apiVersion: expected federator.dev/v1alpha1",
	header("ExportRule", "name: a") + "spec:\n  clusters: []\n  services: [a/b,\n    c]":   `f:7: exportrule/a: services[1]: pattern "c"`,
	header("DrillSchedule", "name: a") + "spec:\n  days: [tue]\n  at: 10:00\n":             "f:6: spec.at: expected a list",
	"- a\n": "f:1: expected an object",
}

func TestAMistakeNamesItsFileAndLine(t *testing.T) {
	for text, want := range invalidFiles {
		if l := load(text); len(l.Errors) == 0 || !strings.HasPrefix(l.Errors[0].String(), want) {
			t.Errorf("expected %q, found %q in:\n%s", want, l.Errors, text)
		}
	}
}

func TestAServicesFileMeansStaticServices(t *testing.T) {
	const spec = "ports: [{port: 80}], endpoints: [{address: 10.0.0.1}]}"
	if diff := cmp.Diff(specs(t, service+"spec: {"+spec), specs(t, "services: [{name: shop/web, "+spec+"]")); diff != "" {
		t.Error(diff)
	}
}

func TestAnObjectWithoutMetadataIsToldWhatToWrite(t *testing.T) {
	for written, want := range map[string]struct{ kind, plural string }{
		"Policy":        {"ResolutionPolicy", "resolutionpolicies"},
		"ExportRule":    {"ExportRule", "exportrules"},
		"DrillSchedule": {"DrillSchedule", "drillschedules"},
	} {
		l := load("kind: " + written + "\nname: a\nspec: {}\n")
		found := fmt.Sprint(l.Errors)
		if len(l.Errors) != 1 || !strings.Contains(found, `"kind: `+want.kind) || !strings.Contains(found, "federator get "+want.plural+" -o yaml") {
			t.Errorf("%s: expected one error that names the kind and the command, found %s", written, found)
		}
	}
}

func TestADrillScheduleIsReadWithEveryField(t *testing.T) {
	l := load(header("DrillSchedule", "name: tuesdays") + `spec:
  region: eu-central
  days: [Tue, THURSDAY]
  at: [9:30, "15:30"]
  blocked:
    - {from: 2026-12-20T00:00:00Z, to: 2027-01-04T00:00:00Z}
    - {from: 8:00, to: "9:00", days: [Fri]}
  suspend: true
  kind: evacuate
  scope: {region: us-west, zone: a, service: shop/checkout}
  shape: {ramp: 2m, hold: 10m}
  objective: 5s
  calls: {maxErrorIncreasePercent: 0.5, maxLatencyIncreasePercent: 40, recordOnly: true}
  alarms: [{name: errors, query: "rate(errors[1m])", prometheus: "http://prometheus:9090", max: 0.5, min: -1}]
`)
	if len(l.Errors) > 0 {
		t.Fatal(l.Errors)
	}
	var got catalog.Schedule
	must.OK(t, json.Unmarshal(l.Objects[0].Spec, &got))
	want := catalog.Schedule{
		Region: "eu-central",
		Days:   []string{"tue", "thu"},
		At:     []string{"09:30", "15:30"},
		Blocked: []catalog.Window{
			{From: "2026-12-20T00:00:00Z", To: "2027-01-04T00:00:00Z"},
			{From: "08:00", To: "09:00", Days: []string{"fri"}},
		},
		Suspend:   true,
		Kind:      catalog.DrillEvacuate,
		Scope:     catalog.Scope{Region: "us-west", Zone: "a", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}},
		Shape:     catalog.Shape{Ramp: catalog.Duration(2 * time.Minute), Hold: catalog.Duration(10 * time.Minute)},
		Objective: catalog.Duration(5 * time.Second),
		// The error increase is stored in hundredths of a percent.
		Calls: catalog.CallBudget{MaxErrorIncreasePercent: 50, MaxLatencyIncreasePercent: 40, RecordOnly: true},
		Alarms: []catalog.Alarm{
			{Name: "errors", Query: "rate(errors[1m])", Prometheus: "http://prometheus:9090", Min: new(-1.0), Max: new(0.5)},
		},
	}
	if diff := cmp.Diff(want, got.Canonical()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestAResolutionPolicyHasTheSchemaOfItsCRD(t *testing.T) {
	text := header("ResolutionPolicy", "name: checkout, namespace: shop") + `spec:
  service: checkout
  regionOrder: [a, "no"]
  regionOrderFrom: [{from: a, order: ["no"]}]
  weights: [{place: a, weight: 0}, {place: "no", weight: 2}]
  overprovisioningPercent: 120
  panicThresholdPercent: 0
  failoverRegions: [a, "no"]
  ramp: 1m30s
  safety: {minRegions: 1, minEndpointsPercent: 5, gates: [g]}
  regionGroups: [[b, c]]
  spreadWithin: 30ms
  capacity: {requestsPerEndpoint: 200, unreportedDemand: [{from: a/z, requestsPerSecond: 5}]}
  failback: {after: 10m}
`
	want := specs(t, text)
	printed, err := load(text).Objects[0].YAML()
	if err != nil {
		t.Fatal(err)
	}
	var crd v1alpha1.ResolutionPolicy
	if err := yaml.UnmarshalStrict(printed, &crd); err != nil {
		t.Fatalf("%v in:\n%s", err, printed)
	}
	crd.Name, crd.UID, crd.Labels = "any-name", "1", map[string]string{"team": "shop"}
	fromKubectl, err := yaml.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": []any{crd}})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, specs(t, string(fromKubectl))); diff != "" {
		t.Error(diff)
	}
}

func TestFilesAreReadAsEditorsSaveThem(t *testing.T) {
	text := service + "spec:\n  ports: [{port: 80}]\n---\nservices:\n  - name: a/b\n    headless: true\n"
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, variant := range []string{"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), utf16, "---\n# note\n---\n" + text + "---\n"} {
		if diff := cmp.Diff(specs(t, text), specs(t, variant)); diff != "" {
			t.Errorf("%q: %s", variant, diff)
		}
	}
}

func TestTheNumberAndSizeOfObjectsAreLimited(t *testing.T) {
	var many strings.Builder
	for i := range kinds.MaxObjects + 2 {
		fmt.Fprintf(&many, "- {name: a/s%d, headless: true}\n", i)
	}
	if l := load("services:\n" + many.String()); len(l.Errors) != 1 || len(l.Objects) != kinds.MaxObjects {
		t.Errorf("expected %d objects and one mistake, found %d and %v", kinds.MaxObjects, len(l.Objects), l.Errors)
	}
	large := header("MTLSPolicy", "name: a, namespace: b") + "spec: {callers: [" + strings.Repeat("a/b,", catalog.MaxSpec/4) + "]}"
	if l := load(large); len(l.Errors) != 1 || !strings.Contains(l.Errors[0].Reason, "the limit is 65536") {
		t.Errorf("expected the limit of a spec, found %v", l.Errors)
	}
}

func TestNoTwoKindsShareAName(t *testing.T) {
	registry, stored := builtin.Kinds(), map[catalog.ObjectKind]bool{}
	for _, k := range registry {
		for _, word := range append([]string{k.Name, k.Plural}, k.Aliases...) {
			if found, err := registry.Lookup(word); found != k {
				t.Errorf("%s does not find %s: %v", word, k.Name, err)
			}
		}
		if stored[k.StoredAs] {
			t.Errorf("%s is stored as %s, like another kind", k.Name, k.StoredAs)
		}
		stored[k.StoredAs] = true
	}
}

// FuzzLoad checks that the agent accepts every object that was loaded, and that it can be printed
// and loaded again.
func FuzzLoad(f *testing.F) {
	for text := range invalidFiles {
		f.Add(text)
	}
	f.Add(policy + "spec: {weights: [{place: a, weight: 1}], ramp: 1s}")
	f.Add(service + "spec: {ports: [{port: 80}], check: {http: {headers: {A: b}}}, endpoints: [{address: '::1', id: x}]}")
	f.Add(service + `spec: {ports: [{port: 80}], check: {grpc: {service: "\n\ta\x7f\x85\ufeff"}}}`)
	f.Add(header("MTLSPolicy", "name: a, namespace: b") + "spec: {callers: [a/b], ports: [1], redirect: {a: b}}")
	f.Add(header("DrillSchedule", "name: s") + "spec: {at: ['10:00'], kind: evacuate, scope: {region: r, service: a/b}, shape: {hold: 5m}}")
	f.Fuzz(checkRoundTrip)
}

func checkRoundTrip(t *testing.T, text string) {
	for _, o := range load(text).Objects {
		if _, err := o.Kind.Check(o.Name, o.Spec); err != nil {
			t.Fatalf("%s: %v", o, err)
		}
		printed, err := o.YAML()
		if err != nil {
			t.Fatalf("%s: %v", o, err)
		}
		if diff := cmp.Diff([]string{o.String() + " " + string(o.Spec)}, specs(t, string(printed))); diff != "" {
			t.Fatal(diff)
		}
	}
}
