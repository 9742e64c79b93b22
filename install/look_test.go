package install

import (
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/support/must"
)

// installedIn is a cluster in which federator is installed.
func installedIn(namespace string) (*laptop.Cluster, *fake.Clientset) {
	named := metav1.ObjectMeta{Name: "federator", Namespace: namespace}
	fast := "fast"
	core := fake.NewClientset(
		&appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{
			Replicas: new(int32(5)), Template: corev1.PodTemplateSpec{
				Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "registry.example/federator:1"}}},
			},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &fast}}},
		}, Status: appsv1.StatefulSetStatus{ReadyReplicas: 4, UpdateRevision: "r2", UpdatedReplicas: 2}},
		&corev1.ConfigMap{ObjectMeta: named, Data: map[string]string{"region": "us-west", "cluster": "west-1", "expose": "hostport"}},
		&rbacv1.ClusterRoleBinding{
			ObjectMeta: metav1.ObjectMeta{Name: "federator"},
			Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Name: "federator", Namespace: namespace}},
		},
	)
	return &laptop.Cluster{Context: "c", Namespace: laptop.DefaultNamespace, Core: core}, core
}

// Installed reads the settings from the StatefulSet and the ConfigMap that installedIn creates. An installation in another
// namespace is not found there, but elsewhere names its namespace.
func TestLookFindsInstallation(t *testing.T) {
	// The StatefulSet has 5 replicas with volumes of the class fast. 4 are ready, and 2 (Current) have the newest revision, r2.
	// The ConfigMap has the region and the exposure. There is no ServiceMonitor.
	c, _ := installedIn(laptop.DefaultNamespace)
	f := Installed(t.Context(), c)
	for field, value := range map[string]struct{ got, want any }{
		"Installed":    {f.Installed, true},
		"Image":        {f.Image, "registry.example/federator:1"},
		"Replicas":     {f.Replicas, 5},
		"Ready":        {f.Ready, 4},
		"Revision":     {f.Revision, "r2"},
		"Current":      {f.Current, 2},
		"StorageClass": {f.StorageClass, "fast"},
		"Ephemeral":    {f.Ephemeral, false},
		"Monitored":    {f.Monitored, false},
		"Region":       {f.Region, "us-west"},
		"Expose":       {f.Expose, "hostport"},
	} {
		if value.got != value.want {
			t.Errorf("%s = %v, want %v", field, value.got, value.want)
		}
	}
	if found := elsewhere(t.Context(), c); found != "" {
		t.Errorf("expected no installation in another namespace, found %q", found)
	}
	c, _ = installedIn("fed")
	if f := Installed(t.Context(), c); f.Installed || f.Unreachable != "" {
		t.Errorf("expected no installation in the default namespace, found %+v", f)
	}
	if found := elsewhere(t.Context(), c); found != "fed" {
		t.Errorf("expected an installation in the namespace fed, found %q", found)
	}
}

// With --expose loadbalancer, each pod needs a load balancer for TCP, and one for gossip over UDP. A third pod is added, whose
// gossip Service is first missing, and then has no address.
func TestLookFindsLoadBalancersOfEachPod(t *testing.T) {
	c, core := installedIn(laptop.DefaultNamespace)
	add := func(name, address string, protocols ...corev1.Protocol) {
		s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: laptop.DefaultNamespace}}
		for _, p := range protocols {
			s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Protocol: p})
		}
		if address != "" {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}}
		} else {
			s.Status.Conditions = []metav1.Condition{{Type: corev1.LoadBalancerPortsError, Status: metav1.ConditionTrue, Reason: "NoPool"}}
		}
		if err := core.Tracker().Add(s); err != nil {
			t.Fatal(err)
		}
	}
	add("federator-0", "192.0.2.1", corev1.ProtocolTCP)
	add("federator-0-gossip", "192.0.2.1", corev1.ProtocolUDP)
	add("federator-1", "192.0.2.2", corev1.ProtocolTCP)
	add("federator-1-gossip", "192.0.2.3", corev1.ProtocolUDP)
	f := Facts{Expose: "loadbalancer", Replicas: 2}
	problems := func() (message string) {
		b := f.balancers()
		b.lookAtOwn(t.Context(), c)
		f.Balancers = b.addresses
		var l problemList
		b.examine(&l)
		for _, p := range l.problems {
			message += p.GetCode() + ": " + p.GetExpected() + "; " + p.GetFound() + "\n"
		}
		return message
	}
	if message := problems(); message != "" || len(f.Balancers) != 4 {
		t.Errorf("expected nothing to be wrong with 4 Services, found %v, %s", f.Balancers, message)
	}
	f.Replicas = 3
	add("federator-2", "192.0.2.4", corev1.ProtocolTCP)
	if message := problems(); !strings.HasPrefix(message, "no-balancer: ") || !strings.Contains(message, "federator-2-gossip") {
		t.Errorf("a Service for gossip is missing: got %q, want no-balancer with its name", message)
	}
	add("federator-2-gossip", "", corev1.ProtocolUDP)
	if message := problems(); !strings.HasPrefix(message, "balancer-pending: Service federator-2-gossip") ||
		!strings.Contains(message, "get an address (LoadBalancerPortsError NoPool)") {
		t.Errorf("a Service without an address: got %q, want balancer-pending with the reason", message)
	}
}

// Reading the StatefulSet fails. Only NotFound and Forbidden mean "not installed". Other errors must mark the cluster as
// unreachable, or a command would act as if it were empty.
func TestLookDoesNotTreatErrorsAsAbsence(t *testing.T) {
	for name, test := range map[string]struct {
		err             error
		wantUnreachable bool
	}{
		"the API server is overloaded": {apierrors.NewServerTimeout(appsv1.Resource("statefulsets"), "get", 1), true},
		"the connection is reset":      {errors.New("connection reset by peer"), true},
		"forbidden":                    {apierrors.NewForbidden(appsv1.Resource("statefulsets"), "federator", nil), false},
		"not found":                    {apierrors.NewNotFound(appsv1.Resource("statefulsets"), "federator"), false},
	} {
		c, core := installedIn(laptop.DefaultNamespace)
		core.PrependReactor("get", "statefulsets", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, test.err })
		if f := Installed(t.Context(), c); f.Installed || (f.Unreachable != "") != test.wantUnreachable {
			t.Errorf("%s: got %+v, want no installation, and unreachable: %t", name, f, test.wantUnreachable)
		}
	}
}

// Facts.Ran says whether a replica has ever run in the cluster as a member, which the Lease federator-imports shows. That
// distinguishes an unresponsive member from a cluster that has never joined.
func TestLookFindsFormerMemberAndWaitingPods(t *testing.T) {
	c, core := installedIn(laptop.DefaultNamespace)
	ran := func() bool {
		f := Facts{}
		f.lookAtLease(t.Context(), c)
		return f.Ran
	}
	if ran() {
		t.Error("expected Ran to be false without the Lease")
	}
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "federator-imports", Namespace: c.Namespace}}
	must.OK(t, core.Tracker().Add(lease))
	if !ran() {
		t.Error("expected Ran to be true with the Lease")
	}
	core.PrependReactor("get", "leases", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(coordinationv1.Resource("leases"), "federator-imports", nil)
	})
	if !ran() {
		t.Error("an unreadable object was treated as missing")
	}
	for name, uid := range map[string]types.UID{"federator-1": "uid of federator-1", "federator-2": "uid of an earlier pod"} {
		if err := core.Tracker().Add(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
			Name: "federator-waiting-" + name, Namespace: c.Namespace,
			OwnerReferences: []metav1.OwnerReference{{Kind: "Pod", Name: name, UID: uid}},
		}}); err != nil {
			t.Fatal(err)
		}
	}
	// A pod waits only if it owns its ConfigMap. federator-0 has none, and that of federator-2 belongs to an earlier pod.
	for name, waits := range map[string]bool{"federator-0": false, "federator-1": true, "federator-2": false} {
		p := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: c.Namespace, UID: types.UID("uid of " + name)},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning},
		}
		if found := podOf(t.Context(), c, p); found.Waits != waits || !found.Running {
			t.Errorf("got %+v, want a running pod with Waits=%t", found, waits)
		}
	}
}

// Facts.now converts this machine's time to that of the API server, whose clock is a minute behind here.
func TestFactsUseTheClusterClock(t *testing.T) {
	if f := (&Facts{HasClock: true, Ahead: -time.Minute}); !f.now(now).Equal(now.Add(-time.Minute)) {
		t.Errorf("expected a minute before the local time, found %v", f.now(now))
	}
	if f := (&Facts{}); !f.now(now).Equal(now) {
		t.Errorf("without a known offset: expected the local time, found %v", f.now(now))
	}
}

// The first request can be slow, because it may wait for an interactive login.
func TestClockSkewIgnoresSlowFirstRequest(t *testing.T) {
	var answered atomic.Pointer[time.Time]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == "/version" {
			time.Sleep(3 * time.Second) // this delay must not count as clock skew
			now := time.Now()
			answered.Store(&now)
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(`{"major":"1","minor":"34+","gitVersion":"v1.34.4"}`))
			return
		}
		if r.Method != http.MethodHead { // the cluster's clock is read from the Date header of a later HEAD request
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	c, err := laptop.New(&rest.Config{Host: server.URL}, laptop.Access{Context: "c"})
	if err != nil {
		t.Fatal(err)
	}
	f, ok := reach(t.Context(), c)
	if !ok || f.Minor != 34 || !f.HasClock {
		t.Fatalf("got %+v, want minor version 34 and a known clock", f)
	}
	// The error is at most the duration of the later requests. The Date header has whole seconds, so the clock can appear
	// another second behind.
	took := time.Since(*answered.Load())
	server.CloseClientConnections()
	if f.Ahead > took || f.Ahead < -took-time.Second {
		t.Errorf("expected the clock to agree to %v and a second, found it %v ahead", took, f.Ahead)
	}
}

// A pod is replaced only if it has the old revision (r1), is stuck, and is neither ready nor already terminating.
func TestStalePodsAreReplaced(t *testing.T) {
	// A pod is stuck if Kubernetes reports Trouble for it. Says is only a message from the pod's log.
	f := &Facts{Revision: "r2", Pods: []Pod{
		{Name: "federator-0", Revision: "r1", Trouble: "ImagePullBackOff"},
		{Name: "federator-1", Revision: "r1", Running: true, Says: "it waits for a token"},
		{Name: "federator-2", Revision: "r2", Trouble: "ImagePullBackOff"},
		{Name: "federator-3", Revision: "r1", Trouble: installed.Terminating},
		{Name: "federator-4", Revision: "r1", Ready: true, Trouble: "CrashLoopBackOff"},
	}}
	if found := f.stalePods(); len(found) != 1 || found[0].Name != "federator-0" {
		t.Errorf("expected federator-0, found %+v", found)
	}
	f.Revision = ""
	if len(f.stalePods()) > 0 {
		t.Errorf("without a known revision: expected no stale pods, found %+v", f.stalePods())
	}

	// One pod of three has the new revision (Current), so the progress message counts two with the old one.
	f = &Facts{Replicas: 3, Ready: 3, Current: 1, Revision: "r2"}
	if found := f.awaited(); found != "all 3 replicas to be ready: 3 are, and 2 still have the previous configuration" {
		t.Errorf("got %q, want it to count 2 pods with the previous configuration", found)
	}

	// Replacing a pod deletes it, so install must ask for that permission.
	c, core := installedIn(laptop.DefaultNamespace)
	if err := core.Tracker().Add(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "federator-0", Namespace: c.Namespace, UID: "u"}}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second call finds the pod already deleted
		if err := replace(t.Context(), c, Pod{Name: "federator-0", UID: "u"}); err != nil {
			t.Error(err)
		}
	}
	if left, err := core.CoreV1().Pods(c.Namespace).List(t.Context(), metav1.ListOptions{}); err != nil || len(left.Items) > 0 {
		t.Errorf("expected the pod to be deleted, found %v, %v", left, err)
	}
	if !slices.Contains(Needs("n", ToInstall), Right{Verb: "delete", Resource: "pods", Namespace: "n"}) {
		t.Error("install does not require the permission to delete pods")
	}
}

// The facts list only the served versions of each CRD, and have no entry for a missing CRD.
func TestLookFindsServedCRDs(t *testing.T) {
	crd := func(name string, versions ...any) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": map[string]any{"name": name},
			"spec": map[string]any{"versions": versions},
		}}
	}
	const served, notServed = true, false
	version := func(name string, served bool) any { return map[string]any{"name": name, "served": served} }
	kinds := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(),
		map[schema.GroupVersionResource]string{installed.Definitions(): "CustomResourceDefinitionList"},
		crd("serviceexports.multicluster.x-k8s.io", version("v1alpha1", served), version("v1beta1", served)),
		crd("drills.federator.dev", version("v1alpha0", served), version("v1alpha1", notServed)))
	kinds.PrependReactor("get", "customresourcedefinitions", func(a clienttesting.Action) (bool, runtime.Object, error) {
		if name := a.(clienttesting.GetAction).GetName(); name == "resolutionpolicies.federator.dev" {
			return true, nil, apierrors.NewForbidden(installed.Definitions().GroupResource(), name, nil)
		}
		return false, nil, nil
	})
	f := Facts{}
	f.lookAtCRDs(t.Context(), &laptop.Cluster{Dynamic: kinds})
	if want := map[string][]string{"serviceexports": {"v1alpha1", "v1beta1"}}; !maps.EqualFunc(f.Definitions, want, slices.Equal) {
		t.Errorf("expected %v, found %v", want, f.Definitions)
	}
	// Own has federator's CRDs. One that the user may not read is assumed to serve the required version, v1alpha1.
	if want := map[string][]string{"drills": {"v1alpha0"}, "resolutionpolicies": {"v1alpha1"}}; !maps.EqualFunc(f.Own, want, slices.Equal) {
		t.Errorf("expected %v, found %v", want, f.Own)
	}
}

// withAdvice wraps an error of an apply, and adds the advice in the key.
func TestAPIServerErrorsGetAdvice(t *testing.T) {
	set := schema.GroupKind{Group: "apps", Kind: "StatefulSet"}
	monitor := schema.GroupKind{Group: "monitoring.coreos.com", Kind: "ServiceMonitor"}
	for want, err := range map[string]error{
		"another field manager has changed these fields": apierrors.NewConflict(appsv1.Resource("statefulsets"), "federator", errors.New("x")),
		"including its volume claim templates":           apierrors.NewInvalid(set, "federator", nil),
		"omit --service-monitor":                         &meta.NoKindMatchError{GroupKind: monitor},
	} {
		kind := set.Kind
		if meta.IsNoMatchError(err) {
			kind = monitor.Kind
		}
		if found := withAdvice(err, kind); !errors.Is(found, err) || !strings.Contains(found.Error(), want) {
			t.Errorf("expected %q, found %v", want, found)
		}
	}
}
