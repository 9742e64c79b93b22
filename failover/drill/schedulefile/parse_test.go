package schedulefile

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

const fileWithEveryField = `# practice
kind: DrillSchedule
name: tuesdays
spec:
  region: eu-central
  days: [tue, thu]
  at: [10:00, "15:30"]
  blocked:
    - {from: 2026-12-20T00:00:00Z, to: 2027-01-04T00:00:00Z}
    - {from: "22:00", to: "06:00", days: [fri]}
  suspend: true
  kind: evacuate
  scope: {region: us-west, zone: a, service: shop/checkout}
  shape: {ramp: 2m, hold: 10m, return: 90s}
  objective: 5s
  calls: {maxErrorIncreasePercent: 0.5, maxLatencyIncreasePercent: 40, recordOnly: true}
  alarms:
    - {name: door, url: "https://shop.example/healthz"}
    - {name: errors, query: "rate(errors[1m])", prometheus: "http://prometheus:9090", max: 0.5, min: -1}
---
# nothing
---
kind: DrillSchedule
name: plain
spec: {at: ["03:00"], kind: isolate, scope: {region: us-west}, shape: {hold: 1m}}
`

// want repeats the values of fileWithEveryField. That file has a schedule that sets every field (from line 2), an empty document,
// and a minimal schedule (from line 23).
func TestSchedulesFileIsRead(t *testing.T) {
	low, high := -1.0, 0.5
	want := []Named{
		{Name: "tuesdays", Line: 2, Spec: catalog.Schedule{
			Region: "eu-central", Days: []string{"tue", "thu"}, At: []string{"10:00", "15:30"}, Suspend: true,
			Blocked: []catalog.Window{
				{From: "2026-12-20T00:00:00Z", To: "2027-01-04T00:00:00Z"},
				{From: "22:00", To: "06:00", Days: []string{"fri"}},
			},
			Kind:  catalog.DrillEvacuate,
			Scope: catalog.Scope{Region: "us-west", Zone: "a", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}},
			Shape: catalog.Shape{
				Ramp:   catalog.Duration(2 * time.Minute),
				Hold:   catalog.Duration(10 * time.Minute),
				Return: catalog.Duration(90 * time.Second),
			},
			Objective: catalog.Duration(5 * time.Second),
			// The error increase is stored in hundredths of a percent, so the file's 0.5 becomes 50.
			Calls: catalog.CallBudget{MaxErrorIncreasePercent: 50, MaxLatencyIncreasePercent: 40, RecordOnly: true},
			Alarms: []catalog.Alarm{{Name: "door", URL: "https://shop.example/healthz"},
				{Name: "errors", Query: "rate(errors[1m])", Prometheus: "http://prometheus:9090", Min: &low, Max: &high}},
		}},
		{Name: "plain", Line: 23, Spec: catalog.Schedule{
			At:    []string{"03:00"},
			Kind:  catalog.DrillIsolate,
			Scope: catalog.Scope{Region: "us-west"},
			Shape: catalog.Shape{Hold: catalog.Duration(time.Minute)},
		}},
	}
	got, err := Parse([]byte(fileWithEveryField))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	full := reflect.ValueOf(got[0].Spec)
	for i := range full.NumField() {
		if full.Field(i).IsZero() {
			t.Errorf("the test does not write field %s", full.Type().Field(i).Name)
		}
	}
}

// Parse accepts spellings such as THURSDAY and 9:30. It normalizes them to thu and 09:30, the only forms that older releases
// read.
func TestDaysAndTimesAreTakenAsPeopleWriteThem(t *testing.T) {
	got, err := Parse([]byte("kind: DrillSchedule\nname: a\nspec: {days: [Tue, THURSDAY], at: [9:30, \"9:05\"], " +
		"blocked: [{from: 8:00, to: \"9:00\", days: [Fri]}], kind: isolate, scope: {region: us-west}, shape: {hold: 1m}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := catalog.Schedule{Days: []string{"tue", "thu"},
		At: []string{"09:30", "09:05"}, Blocked: []catalog.Window{{From: "08:00", To: "09:00", Days: []string{"fri"}}},
		Kind: catalog.DrillIsolate, Scope: catalog.Scope{Region: "us-west"}, Shape: catalog.Shape{Hold: catalog.Duration(time.Minute)}}
	if diff := cmp.Diff(want, got[0].Spec); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestMistakesAreReportedWithTheirLines(t *testing.T) {
	for _, tt := range []struct {
		name, file string
		want       []string
	}{
		{name: "nothing", want: []string{"schedules: expected at least one document with kind, name and spec, found none"}},
		{
			name: "no YAML",
			file: "kind: [",
			want: []string{"schedules: expected YAML: yaml: line 1: did not find expected node content"},
		},
		{name: "no mapping", file: "- kind", want: []string{"line 1: document: expected fields, found a list"}},
		{
			name: "another kind",
			file: "kind: Policy\nname: a\nspec: {}",
			want: []string{`line 1: kind: expected "DrillSchedule", found "Policy"`},
		},
		{
			name: "wrong types and unknown fields",
			file: `kind: DrillSchedule
name: 7
spec:
  day: mon
  at: 10:00
  suspend: maybe
  scope:
    service: checkout
    region: [a]
  shape: {hold: 10, hold: 5m}
  alarms: [{max: much}]
`,
			want: []string{
				`line 4: spec.day: unknown field; expected one of alarms, at, blocked, calls, days, kind, objective, region, scope, shape, suspend`,
				`line 5: spec.at: expected a list, found "10:00"`,
				`line 6: spec.suspend: expected true or false, found "maybe"`,
				`line 8: spec.scope.service: expected NAMESPACE/NAME of a service, found "checkout"`,
				`line 9: spec.scope.region: expected text, found a list`,
				`line 10: spec.shape.hold: expected a duration such as 10s or 1m30s, found "10"`,
				`line 10: spec.shape.hold: expected each key once, found it again`,
				`line 11: spec.alarms[0].max: expected a number, found "much"`,
			},
		},
		{
			name: "an alias",
			file: "kind: DrillSchedule\nname: a\nspec:\n  kind: &x evacuate\n  at: *x\n",
			want: []string{`line 5: spec.at: expected a list, found "evacuate"`},
		},
		{
			name: "wrong values",
			file: "---\nkind: DrillSchedule\nname: a\nspec: {at: [25:00], kind: evacuate, scope: {region: us-west}, shape: {hold: 1m}}\n",
			want: []string{
				`line 4: schedule "a": at: time of day "25:00": expected HH:MM in UTC, for example 14:30`},
		},
		{
			name: "several wrong values, each at its line",
			file: `kind: DrillSchedule
name: a
spec:
  days:
    - tue
    - weekdays
    - thurs
  at: ["03:00", 930]
  blocked:
    - {from: 2026-12-20, to: 2027-01-04}
  kind: evacute
  scope: {region: us-west, zone: 1, cluster: A}
  shape: {hold: ten}
`,
			want: []string{
				`line 6: schedule "a": day "weekdays": expected one of sun, mon, tue, wed, thu, fri, sat`,
				`line 7: schedule "a": day "thurs": expected one of sun, mon, tue, wed, thu, fri, sat`,
				`line 8: schedule "a": at: time of day "930": expected HH:MM in UTC, for example 14:30`,
				`line 10: schedule "a": window from "2026-12-20" to "2027-01-04": expected two dates with a time (RFC 3339), or two times of day (HH:MM, UTC)`,
				`line 11: schedule "a": kind "evacute": expected evacuate or isolate`,
				`line 12: schedule "a": scope us-west/1, cluster A: expected a zone or a cluster, found both`,
				`line 12: schedule "a": cluster "A": expected one DNS label, or two joined by a dot`,
				`line 13: spec.shape.hold: expected a duration such as 10s or 1m30s, found "ten"`,
			},
		},
		{
			name: "a name twice",
			file: strings.Repeat("---\nkind: DrillSchedule\nname: a\nspec: {at: [\"03:00\"], kind: evacuate, scope: {region: us-west}, shape: {hold: 1m}}\n", 2),
			want: []string{
				`line 7: name: expected each schedule once, found "a" again (first at line 2)`},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := Parse([]byte(tt.file))
			if err == nil || got != nil {
				t.Fatalf("got %v and the error %v, want only an error", got, err)
			}
			if diff := cmp.Diff(strings.Join(tt.want, "\n"), err.Error()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestSchedulesFileIsBounded(t *testing.T) {
	var many, wrong strings.Builder
	for i := range yamlfile.MaxDocuments + 1 {
		fmt.Fprintf(&many, "---\nkind: DrillSchedule\nname: s%d\nspec: {at: [\"03:00\"], kind: evacuate, scope: {region: a}, shape: {hold: 1m}}\n", i)
	}
	for i := range yamlfile.MaxErrors + 5 {
		fmt.Fprintf(&wrong, "x%d: 1\n", i)
	}
	for name, tt := range map[string]struct{ file, want string }{
		"size":      {strings.Repeat("#", yamlfile.MaxBytes+1), "expected at most 1048576 bytes"},
		"documents": {many.String(), "expected at most 1000 documents"},
		"mistakes":  {wrong.String(), "and 8 more mistakes"}, // five unknown fields, and the missing kind, name and spec
	} {
		if _, err := Parse([]byte(tt.file)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", name, err, tt.want)
		}
	}
}

// Parse returns either an error, or at least one schedule with a valid name and line number.
func FuzzParse(f *testing.F) {
	f.Add([]byte(fileWithEveryField))
	f.Add([]byte("kind: DrillSchedule\nname: a\nspec: {at: [1], scope: {service: a/b, <<: *x}, alarms: [{min: .inf}]}\n---\n- &x [*x]\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Parse(data)
		if (err == nil) != (len(got) > 0) {
			t.Fatalf("%d schedules and %v", len(got), err)
		}
		for _, s := range got {
			if err := catalog.ValidateScheduleName(s.Name); err != nil || s.Line < 1 {
				t.Errorf("line %d: %v", s.Line, err)
			}
		}
	})
}
