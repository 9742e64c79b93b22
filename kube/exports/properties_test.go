package exports

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// deriveWithMetadata derives an export with the given labels and annotations, and requires it to be valid.
func deriveWithMetadata(t testing.TB, labels, annotations map[string]string, edits ...func(*corev1.Service)) (*catalog.Properties, string) {
	t.Helper()
	export, service := testExport("web"), testService("web")
	export.Labels = map[string]string{"of": "the-export"}
	export.Annotations = map[string]string{"of": "the-export"}
	service.Labels = map[string]string{"of": "the-service"}
	service.Annotations = map[string]string{"of": "the-service"}
	export.Spec.ExportedLabels = labels
	export.Spec.ExportedAnnotations = annotations
	for _, edit := range edits {
		edit(service)
	}
	set, v := derive(serviceObjects{cluster: "west", export: export, service: service, zone: zones})
	if set == nil || !v.Valid || v.Reason != "Valid" {
		t.Fatalf("expected a valid export, found %+v", v)
	}
	if err := set.Properties.Validate(); err != nil {
		t.Fatalf("the region's Raft would refuse them: %v", err)
	}
	return set.Properties, v.Message
}

// Only spec.exportedLabels and spec.exportedAnnotations are exported. The fixture also puts labels and annotations on the
// Service and the ServiceExport themselves.
func TestKEP1645OnlyExportedLabelsAndAnnotationsAreExported(t *testing.T) {
	p, message := deriveWithMetadata(t, map[string]string{"team": "checkout"}, map[string]string{"acme.example/notes": "a\nb"})
	want := &catalog.Properties{Labels: map[string]string{"team": "checkout"}, Annotations: map[string]string{"acme.example/notes": "a\nb"}}
	if diff := cmp.Diff(want, p); diff != "" {
		t.Errorf("properties (-want +got):\n%s", diff)
	}
	if got := message; got != "the Service is exported" {
		t.Errorf("message: got %q, want the Service is exported", got)
	}
	var noLabels, noAnnotations map[string]string
	if p, _ := deriveWithMetadata(t, noLabels, noAnnotations); p != nil {
		t.Errorf("expected nothing of the objects' own labels and annotations, found %+v", p)
	}
}

// Each case edits an exported Service, and gives the properties and the status message of its export.
func TestKEP1645TrafficPoliciesAndIPFamiliesComeFromTheService(t *testing.T) {
	policy := func(p corev1.ServiceInternalTrafficPolicy) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.InternalTrafficPolicy = &p }
	}
	for name, c := range map[string]struct {
		edit        func(*corev1.Service)
		want        *catalog.Properties
		wantMessage string
	}{
		"unset":   {edit: func(*corev1.Service) {}, want: nil, wantMessage: "the Service is exported"},
		"Cluster": {edit: policy(corev1.ServiceInternalTrafficPolicyCluster), want: nil, wantMessage: "the Service is exported"},
		"Local": {
			edit:        policy(corev1.ServiceInternalTrafficPolicyLocal),
			want:        &catalog.Properties{NodeLocal: true},
			wantMessage: "internalTrafficPolicy Local is recorded in the ServiceImports but not enforced",
		},
		"distribution": {
			edit: func(s *corev1.Service) {
				//lint:ignore SA1019 Services still have this value
				s.Spec.TrafficDistribution = new(corev1.ServiceTrafficDistributionPreferClose)
			},
			want:        &catalog.Properties{TrafficDistribution: "PreferClose"},
			wantMessage: "the Service is exported",
		},
		"IPv6": {
			edit:        func(s *corev1.Service) { s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv6Protocol} },
			want:        &catalog.Properties{IPv6: true},
			wantMessage: "the Service is exported",
		},
		"headless without a selector has no families": {
			edit: func(s *corev1.Service) {
				s.Spec.ClusterIP = corev1.ClusterIPNone
				s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
			},
			want:        nil,
			wantMessage: "the Service is exported",
		},
		"headless with a selector": {
			edit: func(s *corev1.Service) {
				s.Spec.ClusterIP = corev1.ClusterIPNone
				s.Spec.Selector = map[string]string{"app": "web"}
				s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
			},
			want:        &catalog.Properties{IPv4: true},
			wantMessage: "the Service is exported",
		},
		"both": {
			edit: func(s *corev1.Service) {
				s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv6Protocol, corev1.IPv4Protocol}
			},
			want:        &catalog.Properties{IPv4: true, IPv6: true},
			wantMessage: "the Service is exported",
		},
		"an invalid distribution is dropped": {
			edit:        func(s *corev1.Service) { s.Spec.TrafficDistribution = new("\x1b[2J") },
			want:        nil,
			wantMessage: "the Service is exported",
		},
	} {
		var noLabels, noAnnotations map[string]string
		p, message := deriveWithMetadata(t, noLabels, noAnnotations, c.edit)
		if diff := cmp.Diff(c.want, p); diff != "" {
			t.Errorf("%s: properties (-want +got):\n%s", name, diff)
		}
		if !strings.Contains(message, c.wantMessage) {
			t.Errorf("%s: got the message %q, want it to contain %q", name, message, c.wantMessage)
		}
	}
}

// pairs returns n key-value pairs of the given size.
func pairs(n, bytes int) map[string]string {
	out := map[string]string{}
	for i := range n {
		key := fmt.Sprintf("k%02d", i)
		out[key] = strings.Repeat("v", bytes-len(key))
	}
	return out
}

// A reserved, invalid or excess key is omitted and named in the message, and the valid keys are kept. pairs takes the number of
// pairs and the bytes of each.
func TestInvalidPropertiesAreOmittedAndReported(t *testing.T) {
	type counts struct{ labels, annotations int }
	besideValid := func(key, value string) map[string]string { return map[string]string{key: value, "team": "checkout"} }
	for name, c := range map[string]struct {
		labels, annotations map[string]string
		kept                counts
		wantMessage         string
	}{
		"a key of Kubernetes": {
			labels:      besideValid("app.kubernetes.io/name", "web"),
			kept:        counts{labels: 1},
			wantMessage: `not exported: label "app.kubernetes.io/name" (its domain is reserved)`,
		},
		"a key of kubectl": {
			annotations: besideValid("kubectl.kubernetes.io/last-applied-configuration", "{}"),
			kept:        counts{annotations: 1},
			wantMessage: `annotation "kubectl.kubernetes.io/last-applied-configuration" (its domain is reserved)`,
		},
		"a key of the MCS API": {
			labels:      besideValid("multicluster.kubernetes.io/service-name", "web"),
			kept:        counts{labels: 1},
			wantMessage: "reserved",
		},
		"a key of federator": {
			labels:      besideValid("federator.dev/import", "other"),
			annotations: besideValid("federator.dev/planned-from", "-"),
			kept:        counts{labels: 1, annotations: 1},
			wantMessage: `label "federator.dev/import" (its domain is reserved), annotation "federator.dev/planned-from"`,
		},
		"invalid key": {labels: besideValid("a b", "c"), kept: counts{labels: 1}, wantMessage: `label "a b" (invalid key`},
		"invalid value": {
			labels:      besideValid("key", "a b"),
			kept:        counts{labels: 1},
			wantMessage: `label "key" (its value is not a valid label value`,
		},
		"a long annotation": {
			annotations: besideValid("key", strings.Repeat("v", 2049)),
			kept:        counts{annotations: 1},
			wantMessage: `annotation "key" (its value has 2049 bytes`,
		},
		"an escape as value": {annotations: besideValid("key", "\x1b[2J"), kept: counts{annotations: 1}, wantMessage: "control characters"},
		"an escape as key":   {labels: besideValid("\x1b[2J", "v"), kept: counts{labels: 1}, wantMessage: `label "\x1b[2J" (invalid key`},
		"too many": {
			labels:      pairs(40, 5),
			annotations: pairs(33, 5),
			kept:        counts{labels: 32, annotations: 32},
			wantMessage: `label "k32" (there are more than 32), label "k33" (there are more than 32), ` +
				`label "k34" (there are more than 32), label "k35" (there are more than 32), ` +
				`label "k36" (there are more than 32) and 4 more`,
		},
		"too large": {
			annotations: pairs(6, 2000),
			kept:        counts{annotations: 4},
			wantMessage: `annotation "k04" (the total size exceeds 8192 bytes)`,
		},
	} {
		p, message := deriveWithMetadata(t, c.labels, c.annotations)
		kept := counts{labels: len(p.Labels), annotations: len(p.Annotations)}
		if kept != c.kept || !strings.Contains(message, c.wantMessage) {
			t.Errorf("%s: expected %v carried over and %q, found %v and %q", name, c.kept, c.wantMessage, kept, message)
		}
	}
}

// Whatever random labels and annotations an export has, those that are kept pass the API server's validation in an importing
// cluster.
func TestExportedPropertiesAreValidInKubernetes(t *testing.T) {
	text := rapid.StringMatching(`[-a-zA-Z0-9_./ é<]{0,70}`)
	rapid.Check(t, func(rt *rapid.T) {
		all := rapid.MapOfN(text, text, 0, 8)
		labels, annotations := all.Draw(rt, "labels"), all.Draw(rt, "annotations")
		p, _ := deriveWithMetadata(t, labels, annotations)
		if p == nil {
			return
		}
		errs := metav1validation.ValidateLabels(p.Labels, field.NewPath("labels"))
		errs = append(errs, validation.ValidateAnnotations(p.Annotations, field.NewPath("annotations"))...)
		if len(errs) > 0 {
			rt.Fatal(errs)
		}
	})
}
