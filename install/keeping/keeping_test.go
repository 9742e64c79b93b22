package keeping

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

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
		if got := (requests{exports: []mcsv1beta1.ServiceExport{export}}).Examine(&installed.Facts{}); len(got) != c.want {
			t.Errorf("%s: got %v, want %d problems", name, got, c.want)
		}
	}
}

func TestLookAtHeldPrintsThePatch(t *testing.T) {
	service := func(name string, selector map[string]string) *corev1.Service {
		return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.ServiceSpec{Selector: selector}}
	}
	cluster := &laptop.Cluster{Core: fake.NewSimpleClientset(service("web", map[string]string{keptname.Key: "true"}), service("cart", nil))}
	problems := LookAtHeld(t.Context(), cluster).Examine(&installed.Facts{})
	const patch = `patch service web -p '{"spec":{"selector":{"federator.dev/held":null}}}'`
	if len(problems) != 1 || problems[0].Severity != feature.Error || !strings.Contains(problems[0].Action, patch) {
		t.Errorf("got %+v, want one error with %s", problems, patch)
	}
}

func TestWhyDependent(t *testing.T) {
	listing := func(ready bool) []*discoveryv1.EndpointSlice {
		e := discoveryv1.Endpoint{Addresses: []string{"10.0.0.1"}, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}
		return []*discoveryv1.EndpointSlice{{Endpoints: []discoveryv1.Endpoint{e}}}
	}
	ready, unready := listing(true), listing(false)
	web := &corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "web"}}}
	for name, c := range map[string]struct {
		keptname.Name
		want string
	}{
		"some own pods are ready":        {keptname.Name{Service: web, Own: ready, Written: ready}, ""},
		"the name is held":               {keptname.Name{Service: web, PodSlices: ready, Written: ready}, ""},
		"the name is already down":       {keptname.Name{Service: web, Own: unready}, ""},
		"only added endpoints are ready": {keptname.Name{Service: web, Own: unready, Written: ready}, "none of its own pods is ready"},
		"no selector":                    {keptname.Name{Service: &corev1.Service{}, Written: ready}, "its Service selects no pods"},
	} {
		if got := whyDependent(c.Name); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
