package install

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/podsigner"
)

// fakeCluster has an installation without pods, and is complete enough for [Look].
func fakeCluster(t *testing.T) (*laptop.Cluster, *fake.Clientset) {
	mux := http.NewServeMux()
	mux.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	empty := httptest.NewServer(mux)
	t.Cleanup(empty.Close)
	c, core := installedIn(laptop.DefaultNamespace)
	c.Config = &rest.Config{Host: empty.URL, QPS: -1}
	c.Core = withDiscovery{core, discovery.NewDiscoveryClientForConfigOrDie(c.Config)}
	c.MCS = mcsfake.NewSimpleClientset()
	c.Dynamic = dynamic.NewForConfigOrDie(c.Config)
	add(t, core, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.Namespace}})
	return c, core
}

func add(t *testing.T, core *fake.Clientset, objects ...runtime.Object) {
	for _, o := range objects {
		if err := core.Tracker().Add(o); err != nil {
			t.Fatal(err)
		}
	}
}

// lease returns the Lease that shows that a replica has once run in the cluster as a member of a federation.
func lease(namespace string) runtime.Object {
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: imports.LeaseName, Namespace: namespace}}
}

// Workloads that get certificates from federator, by a volume or an init container, would break. The plan names them even if
// they are scaled to zero, but not an ordinary Deployment or federator's own gateway.
func TestPlanOfUninstallNamesMeshedWorkloadsAndTheCA(t *testing.T) {
	c, core := fakeCluster(t)
	in := func(namespace, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name}
	}
	volume := corev1.Volume{
		Name:         "federator",
		VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: podsigner.Sources()}},
	}
	meshed := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Volumes: []corev1.Volume{volume}}}
	fetching := corev1.PodTemplateSpec{Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Args: []string{"svid", "fetch"}}}}}
	add(t, core, lease(c.Namespace),
		&appsv1.Deployment{ObjectMeta: in("shop", "web"), Spec: appsv1.DeploymentSpec{Template: meshed, Replicas: new(int32(0))}},
		&appsv1.StatefulSet{ObjectMeta: in("shop", "db"), Spec: appsv1.StatefulSetSpec{Template: meshed}},
		&appsv1.DaemonSet{ObjectMeta: in("ops", "logs"), Spec: appsv1.DaemonSetSpec{Template: fetching}},
		&batchv1.CronJob{
			ObjectMeta: in("ops", "report"),
			Spec:       batchv1.CronJobSpec{JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: meshed}}},
		},
		&appsv1.Deployment{ObjectMeta: in("shop", "plain")},
		&appsv1.Deployment{ObjectMeta: in(c.Namespace, gatewayName), Spec: appsv1.DeploymentSpec{Template: fetching}})
	problems, steps, err := (&Uninstall{Cluster: c, Force: true}).Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// "mesh --delete" supports no CronJob, and only workloads with the volume, so the last two need a manual edit.
	const want = `detach them first:
federator mesh deployment/web -n shop --context c --delete
federator mesh statefulset/db -n shop --context c --delete
remove federator's volume and containers from the manifest of daemonset ops/logs
remove federator's volume and containers from the manifest of cronjob ops/report`
	if found := problems[len(problems)-1]; found.GetCode() != "meshed" || found.GetAction() != want {
		t.Errorf("got %v, want the last problem to be meshed, with the action %q", problems, want)
	}
	if !strings.Contains(steps[len(steps)-1], "delete the CA") {
		t.Errorf("got the steps %q, want the last to delete the CA", steps)
	}
	if loss := member("west").lostCA(); !strings.Contains(loss, "the CA of acme.example") {
		t.Errorf("with a responding replica: got %q, want the trust domain named", loss)
	}

	// unlink warns of the same workloads.
	leaving := member("east", "west") // the cluster east, whose replicas know the region west
	leaving.dependents = Look(t.Context(), c, ToUnlink).dependents
	unlink := &unlinkState{region: "east", from: member("west", "east"), cluster: leaving}
	if found := codes(unlink.problems()); strings.Join(found, ",") != "warning meshed" {
		t.Errorf("unlink reports %q, want only the warning meshed", found)
	}
}
