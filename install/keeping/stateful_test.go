package keeping

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

func inShop(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{"app": name}}
}

// shop has a stateless Service web, and one for each way to store data.
func shop() *fake.Clientset {
	service := func(name, app string) *corev1.Service {
		s := &corev1.Service{ObjectMeta: inShop(name)}
		if app != "" {
			s.Spec.Selector = map[string]string{"app": app}
		}
		return s
	}
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	withClaim := corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: claim}}}
	full := service("full", "db")
	full.Spec.Selector[keptname.Key] = "true"
	return fake.NewSimpleClientset(
		service("web", "web"), service("external", ""), service("db", "db"), service("peers", ""),
		service("files", "files"), service("queue", "queue"), service("primary", ""), full,
		&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "kube-dns"}},
		&corev1.Pod{ObjectMeta: inShop("web")},
		&corev1.Pod{ObjectMeta: inShop("queue"), Spec: withClaim},
		&appsv1.StatefulSet{ObjectMeta: inShop("db"), Spec: appsv1.StatefulSetSpec{
			ServiceName: "peers", Template: corev1.PodTemplateSpec{ObjectMeta: inShop("db")},
		}},
		&appsv1.Deployment{ObjectMeta: inShop("files"), Spec: appsv1.DeploymentSpec{
			Template: corev1.PodTemplateSpec{ObjectMeta: inShop("files"), Spec: withClaim},
		}},
		&discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "x", Labels: map[string]string{discoveryv1.LabelServiceName: "primary"}},
			Endpoints:  []discoveryv1.Endpoint{{TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: "queue"}}},
		},
	)
}

func TestStatefulFindsServicesWithData(t *testing.T) {
	for namespace, want := range map[string]map[string]string{
		"kube-system": {"kube-dns": "it is part of its own cluster"},
		"shop": {
			"db":      "it belongs to StatefulSet db",
			"peers":   "it belongs to StatefulSet db",
			"full":    "it belongs to StatefulSet db",
			"files":   "its Deployment files has a volume claim",
			"queue":   "its pod queue has a volume claim",
			"primary": "its pod queue has a volume claim",
		},
	} {
		got, err := Stateful(t.Context(), &laptop.Cluster{Core: shop()}, namespace)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", namespace, err, diff)
		}
	}
}

func TestCheckNamesKeptServicesWithUnconfirmedData(t *testing.T) {
	export := func(name string, confirmed bool) runtime.Object {
		x := &mcsv1beta1.ServiceExport{ObjectMeta: inShop(name)}
		x.Annotations = asking(catalog.KeptFull)
		if confirmed {
			x.Annotations[keptname.SameDataAnnotation] = "true"
		}
		return x
	}
	core := shop()
	cluster := &laptop.Cluster{Core: core, MCS: mcsfake.NewSimpleClientset(export("web", false), export("db", false), export("files", true))}
	if got := LookAtRequests(t.Context(), cluster).(requests).unconfirmed; len(got) != 1 || got[0].name != "db" {
		t.Errorf("got %v, want only db", got)
	}
	advice := LookAtRequests(t.Context(), cluster).Examine(&installed.Facts{})[0].Action
	if !strings.Contains(advice, "--keep-name=full") {
		t.Errorf("got the advice %q, want one that keeps the full form", advice)
	}
	core.PrependReactor("list", "pods", func(k8stesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("denied") })
	if got := LookAtRequests(t.Context(), cluster).(requests).unconfirmed; len(got) != 2 {
		t.Errorf("while pods cannot be listed: got %v, want db and web", got)
	}
}

func TestSelectionChoosesByLabelsAndExceptions(t *testing.T) {
	for _, c := range []struct{ selector, except, want, wantError string }{
		{selector: "app in (web, files)", want: "files web"},
		{selector: "app in (web, files)", except: "files", want: "web"},
		{except: "wbe", wantError: "no such Service in"},
		{selector: "app=none", wantError: "no such Service to export"},
	} {
		selector, _ := labels.Parse(c.selector)
		s := Selection{Namespace: "shop", Labels: selector, Except: strings.Fields(c.except)}
		got, err := s.Exportable(t.Context(), &laptop.Cluster{Core: shop()})
		if strings.Join(got, " ") != c.want || (err == nil) != (c.wantError == "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
