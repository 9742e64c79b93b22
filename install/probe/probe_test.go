package probe

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/kube/laptop"
)

func TestCallsTellAnAnswerFromARefusalAndFromAnOutage(t *testing.T) {
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	for name, test := range map[string]struct {
		handler           http.HandlerFunc
		answered, refused bool
	}{
		"the pod":       {answer(http.StatusOK, "word"), true, false},
		"another pod":   {answer(http.StatusOK, "hello"), false, false},
		"a denial":      {answer(http.StatusForbidden, "denied"), false, true},
		"a strict port": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, false, true},
		"no endpoint":   {answer(http.StatusServiceUnavailable, ""), false, false},
		"a closed port": {nil, false, false},
	} {
		server := httptest.NewServer(test.handler)
		address := server.Listener.Addr().String()
		if test.handler == nil {
			server.Close()
		}
		if err := call(t.Context(), address, "word"); (err == nil) != test.answered {
			t.Errorf("%s: call returned %v", name, err)
		}
		if err := beRefused(t.Context(), address, "word"); (err == nil) != test.refused {
			t.Errorf("%s: beRefused returned %v", name, err)
		}
		server.Close()
	}
}

func TestResolveRejectsAnAddressOtherThanTheClustersetIP(t *testing.T) {
	if err := Try(t.Context(), Resolve, "10.96.0.7", "10.96.0.7,fd00::7"); err != nil {
		t.Error(err)
	}
	if err := Try(t.Context(), Resolve, "10.0.0.61", "10.96.0.7"); err == nil || !strings.Contains(err.Error(), notClustersetIP) {
		t.Errorf("got %v", err)
	}
}

// withoutNodes returns an installation whose pods never start, with these further objects.
func withoutNodes(objects ...runtime.Object) (*laptop.Cluster, *fake.Clientset) {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "fed", Name: "federator"}}
	set.Spec.Template.Spec = corev1.PodSpec{
		Containers:       []corev1.Container{{Name: "federator", Image: "registry.example/federator:1"}},
		ImagePullSecrets: []corev1.LocalObjectReference{{Name: "registry"}, {Name: "opaque"}, {Name: "missing"}},
	}
	core := fake.NewClientset(append(objects, set,
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "fed", Name: "registry"}, Type: corev1.SecretTypeDockerConfigJson},
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "fed", Name: "opaque"}},
	)...)
	return &laptop.Cluster{Context: "west", Namespace: "fed", Core: core, Config: &rest.Config{}}, core
}

func namespacesOf(t *testing.T, c *laptop.Cluster) (names []string) {
	list, err := c.Core.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range list.Items {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return names
}

func TestRunRemovesItsNamespaceAndAbandonedOnesWhenInterrupted(t *testing.T) {
	ofProbe := func(name string, age time.Duration) *corev1.Namespace {
		return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			Name:              name,
			Labels:            map[string]string{runLabel: name},
			Annotations:       map[string]string{lifetimeAnnotation: "1h"},
			CreationTimestamp: metav1.NewTime(time.Now().Add(-age)),
		}}
	}
	c, core := withoutNodes(ofProbe("abandoned", 2*time.Hour), ofProbe("running", time.Minute))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var pod *corev1.Pod
	core.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		pod = a.(clienttesting.CreateAction).GetObject().(*corev1.Pod)
		interrupt()
		return false, nil, nil
	})
	problems, err := Run(ctx, []*laptop.Cluster{c}, Options{StepTimeout: time.Minute, Progress: func(string) {}})
	if len(problems) > 0 || !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, %v", problems, err)
	}
	if left := namespacesOf(t, c); !slices.Equal(left, []string{"running"}) {
		t.Errorf("the namespaces %q are left", left)
	}
	spec := pod.Spec
	if spec.Containers[0].Image != "registry.example/federator:1" || spec.SecurityContext.RunAsUser != nil ||
		!slices.Equal(spec.ImagePullSecrets, []corev1.LocalObjectReference{{Name: "registry"}}) {
		t.Errorf("expected the image, the pull secret and no user ID, as the replicas have, got %+v", spec)
	}
}

func TestRunLeavesANamespaceThatItDidNotCreate(t *testing.T) {
	c, _ := withoutNodes(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	for name, exists := range map[string]bool{"shop": true, "unused": false} {
		if err := CheckNamespace(t.Context(), []*laptop.Cluster{c}, name); (err != nil) != exists {
			t.Errorf("CheckNamespace of %s: %v", name, err)
		}
	}
	problems, err := Run(t.Context(), []*laptop.Cluster{c}, Options{Namespace: "shop", StepTimeout: time.Minute, Progress: func(string) {}})
	if err != nil || len(problems) != 1 || !strings.Contains(problems[0].GetAction(), "--probe-namespace") {
		t.Errorf("got %v, %v", problems, err)
	}
	if left := namespacesOf(t, c); !slices.Equal(left, []string{"shop"}) {
		t.Errorf("the namespaces are %q", left)
	}
}
