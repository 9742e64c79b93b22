package keeping

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

func TestExamineReportsNamesThatAreNotKeptAsAsked(t *testing.T) {
	for name, c := range map[string]struct {
		form   catalog.KeptName
		status metav1.ConditionStatus // empty without the condition
		reason string
		want   int
	}{
		"overflow":                {catalog.KeptOverflow, metav1.ConditionTrue, keptname.ReasonOverflow, 0},
		"full":                    {catalog.KeptFull, metav1.ConditionTrue, keptname.ReasonFull, 0},
		"full is only overflow":   {catalog.KeptFull, metav1.ConditionTrue, keptname.ReasonOverflow, 1},
		"refused":                 {catalog.KeptOverflow, metav1.ConditionFalse, keptname.ReasonUnsupported, 1},
		"no replica has reported": {catalog.KeptOverflow, "", "", 1},
	} {
		export := mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: asking(c.form)}}
		if c.status != "" {
			export.Status.Conditions = []metav1.Condition{{Type: keptname.Condition, Status: c.status, Reason: c.reason}}
		}
		if got := (requests{exports: []mcsv1beta1.ServiceExport{export}}).Examine(&installed.Facts{})[0].Problems; len(got) != c.want {
			t.Errorf("%s: got %v, want %d problems", name, got, c.want)
		}
	}
}

func TestNameWithoutAnyPodIsAnError(t *testing.T) {
	for name, c := range map[string]struct {
		podsService string
		remotePods  []discoveryv1.Endpoint
		want        bool
	}{
		"the annotation was removed first": {want: true},
		"it is scaled to zero":             {podsService: "web-pods"},
		"it has moved to another cluster":  {remotePods: []discoveryv1.Endpoint{{Addresses: []string{"10.2.0.1"}}}},
	} {
		web := func(key, value string) metav1.ObjectMeta {
			labels := map[string]string{discoveryv1.LabelServiceName: "web"}
			return metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: labels, Annotations: map[string]string{key: value}}
		}
		selector := map[string]string{keptname.Selector: keptname.SelectorValue}
		cluster := &laptop.Cluster{
			MCS: mcsfake.NewSimpleClientset(&mcsv1beta1.ServiceExport{ObjectMeta: web(keptname.Annotation, "full")}),
			Core: fake.NewSimpleClientset(
				&corev1.Service{ObjectMeta: web(keptname.PodsAnnotation, c.podsService), Spec: corev1.ServiceSpec{Selector: selector}},
				&discoveryv1.EndpointSlice{ObjectMeta: web("", ""), Endpoints: c.remotePods}),
		}
		problems := LookAtRequests(t.Context(), cluster).Examine(&installed.Facts{})[0].Problems
		if got := problems[0].Severity == feature.Error; got != c.want {
			t.Errorf("%s: found %+v", name, problems)
		}
	}
}

func TestWhyDependent(t *testing.T) {
	slice := func(label string, ready bool) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{keptname.Label: label}},
			Endpoints:  []discoveryv1.Endpoint{{Conditions: discoveryv1.EndpointConditions{Ready: &ready}}},
		}
	}
	ready, unready, added := slice("", true), slice("", false), slice("true", true)
	pods, none := map[string]string{"app": "web"}, map[string]string{keptname.Selector: keptname.SelectorValue}
	for name, c := range map[string]struct {
		selector map[string]string
		slices   []*discoveryv1.EndpointSlice
		want     string
	}{
		"some own pods are ready":         {pods, []*discoveryv1.EndpointSlice{added, ready}, ""},
		"the name is already down":        {pods, []*discoveryv1.EndpointSlice{unready}, ""},
		"only added endpoints are ready":  {pods, []*discoveryv1.EndpointSlice{unready, added}, "none of its own pods is ready"},
		"the full form without endpoints": {none, nil, "its Service selects no pods"},
		"no selector":                     {nil, []*discoveryv1.EndpointSlice{added}, "its Service selects no pods"},
	} {
		if got := whyDependent(&corev1.Service{Spec: corev1.ServiceSpec{Selector: c.selector}}, c.slices); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
