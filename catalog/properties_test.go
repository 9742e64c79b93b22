package catalog

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestReservedKey(t *testing.T) {
	for key, want := range map[string]bool{
		"team":                         false,
		"acme.example/team":            false,
		"kubernetes.io":                false, // a name without a domain
		"notkubernetes.io/x":           false,
		"kubernetes.io.acme.example/x": false,

		"kubernetes.io/x":         true,
		"app.kubernetes.io/name":  true,
		"a.b.k8s.io/x":            true,
		"multicluster.x-k8s.io/x": true,
		"federator.dev/import":    true,
		"x.federator.dev/y":       true,
		"kubectl.kubernetes.io/last-applied-configuration": true,
		"multicluster.kubernetes.io/derived-service":       true,
	} {
		if got := ReservedKey(key); got != want {
			t.Errorf("%s: expected %v, found %v", key, want, got)
		}
	}
}

// pairsOfSize returns n key-value pairs of the given size each.
func pairsOfSize(n, bytes int) map[string]string {
	out := map[string]string{}
	for i := range n {
		key := fmt.Sprintf("k%03d", i)
		out[key] = strings.Repeat("v", bytes-len(key))
	}
	return out
}

// Exported labels and annotations must be valid in Kubernetes. The limits are 32 of each, 2 KiB for an annotation, and 8 KiB in total.
// pairsOfSize takes the number of pairs and the bytes of each: 32 * (64 + 192) is exactly 8192, and 32 * 257 is 8224. Kubernetes
// allows 63 bytes for a name or a label value, and 253 for a domain.
func TestPropertiesAreBounded(t *testing.T) {
	label := func(k, v string) *Properties { return &Properties{Labels: map[string]string{k: v}} }
	annotation := func(k, v string) *Properties { return &Properties{Annotations: map[string]string{k: v}} }
	for name, c := range map[string]struct {
		p       *Properties
		wantErr string // a part of the error, or "" if the properties are valid
	}{
		"none":                   {nil, ""},
		"at the limits":          {&Properties{Labels: pairsOfSize(32, 64), Annotations: pairsOfSize(32, 192), NodeLocal: true}, ""},
		"a reserved key":         {label("kubernetes.io/x", "v"), ""}, // valid, but never imported
		"labels":                 {&Properties{Labels: pairsOfSize(33, 5)}, "33 labels and 0 annotations, expected at most 32"},
		"annotations":            {&Properties{Annotations: pairsOfSize(33, 5)}, "33 annotations"},
		"bytes":                  {&Properties{Annotations: pairsOfSize(32, 257)}, "8224 bytes, expected at most 8192"},
		"a word":                 {&Properties{TrafficDistribution: "PreferSameZone"}, ""},
		"two words":              {&Properties{TrafficDistribution: "Prefer same zone"}, "traffic distribution"},
		"a label without value":  {label("team", ""), ""},
		"a key with a domain":    {label("acme.example/Team_1.x", "A-b"), ""},
		"no key":                 {label("", "v"), "invalid key"},
		"a key of two slashes":   {label("a/b/c", "v"), "invalid key"},
		"a key without domain":   {label("/b", "v"), "invalid key"},
		"a key without name":     {label("acme.example/", "v"), "invalid key"},
		"a domain in capitals":   {annotation("Kubernetes.IO/x", "v"), "invalid key"},
		"a long name":            {annotation(strings.Repeat("n", 64), "v"), "invalid key"},
		"a long domain":          {annotation(strings.Repeat("d.", 126)+"dd/n", "v"), "invalid key"},
		"a label of a sentence":  {label("team", "the checkout team"), "not a valid label value"},
		"a long label":           {label("team", strings.Repeat("v", 64)), "not a valid label value"},
		"an annotation's lines":  {annotation("team", "{\n\t\"é\": \"<b>\"\n}"), ""},
		"a long annotation":      {annotation("team", strings.Repeat("v", 2049)), "2049 bytes, expected at most 2048"},
		"an escape sequence":     {annotation("team", "\x1b[2J"), "control characters"},
		"invalid UTF-8":          {annotation("team", "\xff"), "control characters"},
		"right-to-left override": {annotation("team", "a\u202eb"), "control characters"},
	} {
		err := c.p.Validate()
		if c.wantErr == "" && err != nil {
			t.Errorf("%s: expected no error, found %v", name, err)
		}
		if c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: expected an error with %q, found %v", name, c.wantErr, err)
		}
	}
}

func TestEmptyPropertiesEqualNil(t *testing.T) {
	var none *Properties
	empty, nonEmpty := &Properties{Labels: map[string]string{}}, &Properties{NodeLocal: true}
	for rule, holds := range map[string]bool{
		"nil is empty":                  none.Empty(),
		"nil has no bytes":              none.Bytes() == 0,
		"an empty map is empty":         empty.Empty(),
		"a set field is not empty":      !nonEmpty.Empty(),
		"nil equals empty":              none.Equal(empty) && empty.Equal(none),
		"nil differs from non-empty":    !none.Equal(nonEmpty),
		"non-empty differs from empty":  !nonEmpty.Equal(empty),
		"an empty map equals a nil map": nonEmpty.Equal(&Properties{NodeLocal: true, Annotations: map[string]string{}}),
		"annotations are compared":      !nonEmpty.Equal(&Properties{NodeLocal: true, Annotations: map[string]string{"a": "b"}}),
	} {
		if !holds {
			t.Errorf("expected that %s", rule)
		}
	}
}

// Two clusters export a service with different properties. The merged service gets those of the older export, without the keys in
// reserved domains such as kubernetes.io. Each difference is reported as a conflict of the younger cluster.
func TestPropertiesOfOldestExportWin(t *testing.T) {
	old, young := set("w1", "a"), set("w2", "b")
	young.CreatedAt = t0.Add(time.Hour)
	old.Properties = &Properties{
		Labels:      map[string]string{"team": "checkout", "kubernetes.io/service-name": "web", "federator.dev/import": "web"},
		Annotations: map[string]string{"acme.example/tier": "1", "kubectl.kubernetes.io/last-applied-configuration": "{}"},
		NodeLocal:   true,
	}
	young.Properties = &Properties{Labels: map[string]string{"team": "pay"}, TrafficDistribution: "PreferClose"}
	c := New("east", "east")
	_ = resetWest(c, firstSeq, Record{Set: young}, Record{Set: old})
	s := c.Service(checkout)
	want := &Properties{
		Labels:      map[string]string{"team": "checkout"},
		Annotations: map[string]string{"acme.example/tier": "1"},
		NodeLocal:   true,
	}
	if diff := cmp.Diff(want, s.Properties); diff != "" {
		t.Errorf("expected those of the older export without reserved keys: %s", diff)
	}
	if len(old.Properties.Labels) != 3 || !maps.Equal(young.Properties.Labels, map[string]string{"team": "pay"}) {
		t.Error("merging modified the labels of the published sets")
	}
	var reasons []ConflictReason
	for _, one := range s.Conflicts {
		if one.Cluster != young.Cluster || !strings.Contains(one.Message, "w1") || strings.Contains(one.Message, "checkout,") {
			t.Errorf("got %+v, want a conflict of w2 whose message names w1 and no label values", one)
		}
		reasons = append(reasons, one.Reason)
	}
	wantReasons := []ConflictReason{LabelsConflict, AnnotationsConflict, InternalTrafficPolicyConflict, TrafficDistributionConflict}
	if diff := cmp.Diff(wantReasons, reasons); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// The clients of a headless service choose endpoints themselves, so different traffic settings are no conflict. Different labels are.
func TestHeadlessServiceHasNoTrafficConflicts(t *testing.T) {
	old, young := set("w1", "a"), set("w2", "b")
	old.Headless = true
	young.Properties = &Properties{NodeLocal: true, TrafficDistribution: "PreferClose", Labels: map[string]string{"a": "b"}}
	if diff := cmp.Diff([]ConflictReason{LabelsConflict}, Disagreements(young, old)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// PreferClose is the former name of PreferSameZone in Kubernetes.
func TestTrafficDistributionAliasIsNoConflict(t *testing.T) {
	for _, tt := range []struct {
		old, young string
		conflict   bool
	}{
		{old: "PreferClose", young: "PreferSameZone", conflict: false},
		{old: "PreferSameZone", young: "PreferClose", conflict: false},
		{old: "PreferClose", young: "PreferSameNode", conflict: true},
		{old: "", young: "PreferClose", conflict: true},
	} {
		old, young := set("w1", "a"), set("w2", "b")
		old.Properties, young.Properties = &Properties{TrafficDistribution: tt.old}, &Properties{TrafficDistribution: tt.young}
		if got := len(Disagreements(young, old)) > 0; got != tt.conflict {
			t.Errorf("%q and %q: a conflict is %v, expected %v", tt.old, tt.young, got, tt.conflict)
		}
	}
}
