//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// openSidecarCluster starts the cluster us-west, and installs one replica with sidecars. With -kubeconfig it uses an
// existing cluster, which must have the images, and keeps an installation that it finds there.
func openSidecarCluster(t *testing.T) (*federation, *cluster) {
	t.Helper()
	_, noIPTables := exec.LookPath("iptables")
	f := ownClusters(t, controlplane.Options{Clusters: []string{"us-west"}, HostPorts: noIPTables == nil})
	c := f.clusters[0]
	if f.world == nil && c.isReady(t.Context(), firstPod) == nil {
		return f, c
	}
	_, err := f.federator(t.Context(), "install", "--context", c.context, "--trust-domain", trustDomain,
		"--recovery-key-file", f.dir+"/recovery.key", "--replicas", "1", "--sidecars", "--sidecar-envoy-image", envoyImage)
	must.OK(t, err)
	return f, c
}

// loadImage gives every node an image. Existing clusters must have it already.
func (f *federation) loadImage(t *testing.T, image controlplane.Image) {
	t.Helper()
	if f.world == nil {
		return
	}
	tar := filepath.Join(t.TempDir(), "image.tar")
	must.OK(t, controlplane.WriteImage(tar, image))
	must.OK(t, f.each(t.Context(), func(ctx context.Context, c *cluster) error { return c.real.Load(ctx, tar) }))
}

// space is a namespace of one cluster.
type space struct {
	*testing.T
	*cluster
	namespace string
}

// injectedSpace creates a namespace whose pods get sidecars, and waits until the webhook injects them.
func (c *cluster) injectedSpace(t *testing.T, name string) space {
	t.Helper()
	s := c.plainSpace(t, name)
	label := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q}}}`, inject.InjectLabel, inject.Enabled)
	_, err := c.Core.CoreV1().Namespaces().Patch(t.Context(), name, "application/merge-patch+json", label, metav1.PatchOptions{})
	must.OK(t, err)
	eventually(t, 2*time.Minute, "the webhook to inject a pod", func(ctx context.Context) error {
		pod, err := s.tryPod(ctx)
		if err == nil && !inject.Has(pod) {
			err = fmt.Errorf("the pod has the init containers %v", pod.Spec.InitContainers)
		}
		return err
	})
	return s
}

// plainSpace creates a namespace, and waits until it admits pods. It is deleted after the test.
func (c *cluster) plainSpace(t *testing.T, name string) space {
	t.Helper()
	s := space{t, c, name}
	must.OK(t, c.makeNamespace(t.Context(), name))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if t.Failed() {
			t.Log(s.diagnosis(ctx))
		}
		_ = c.Core.CoreV1().Namespaces().Delete(ctx, name, metav1.DeleteOptions{}) // the test may have deleted it
	})
	eventually(t, time.Minute, "the namespace's service account", func(ctx context.Context) error {
		_, err := c.Core.CoreV1().ServiceAccounts(name).Get(ctx, "default", metav1.GetOptions{})
		return err
	})
	return s
}

// in returns the namespace for a subtest.
func (s space) in(t *testing.T) space { return space{t, s.cluster, s.namespace} }

// tryPod creates a pod as a dry run.
func (s space) tryPod(ctx context.Context) (*corev1.Pod, error) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "trial"}, Spec: controlplane.WorkloadSpec()}
	return s.Core.CoreV1().Pods(s.namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
}

// tryApply applies an object in YAML to the namespace.
func (s space) tryApply(text string) error {
	o := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil {
		return fmt.Errorf("%w in:\n%s", err, text)
	}
	o.SetNamespace(s.namespace)
	return s.cluster.apply(s.Context(), []*unstructured.Unstructured{o})
}

func (s space) apply(format string, args ...any) {
	s.Helper()
	must.OK(s.T, s.tryApply(fmt.Sprintf(format, args...)))
}

// await waits until a pod meets a condition, and returns it.
func (s space) await(name, what string, condition func(*corev1.Pod) bool) (pod *corev1.Pod) {
	s.Helper()
	eventually(s.T, 3*time.Minute, "pod "+name+" "+what, func(ctx context.Context) (err error) {
		pod, err = s.Core.CoreV1().Pods(s.namespace).Get(ctx, name, metav1.GetOptions{})
		if err == nil && !condition(pod) {
			err = fmt.Errorf("it is %s", stateOf(pod))
		}
		return err
	})
	return pod
}

func (s space) ready(name string) *corev1.Pod {
	s.Helper()
	return s.await(name, "to be ready", podIsReady)
}

func podIsReady(pod *corev1.Pod) bool {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func stateOf(pod *corev1.Pod) string {
	state := string(pod.Status.Phase)
	for _, c := range append(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses...) {
		state += fmt.Sprintf(", %s (ready %t, %d restarts)", c.Name, c.Ready, c.RestartCount)
	}
	return state
}

// diagnosis returns the namespace's warnings, and the end of the logs of its sidecars.
func (s space) diagnosis(ctx context.Context) string {
	var out strings.Builder
	if events, err := s.Core.CoreV1().Events(s.namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=Warning"}); err == nil {
		for _, e := range events.Items {
			fmt.Fprintf(&out, "%s: %s: %.300s\n", e.InvolvedObject.Name, e.Reason, e.Message)
		}
	}
	pods, err := s.Core.CoreV1().Pods(s.namespace).List(ctx, metav1.ListOptions{LabelSelector: inject.InjectedLabel})
	if err != nil {
		return out.String() + err.Error()
	}
	for _, pod := range pods.Items {
		fmt.Fprintf(&out, "--- %s %s is %s\n", s.name, pod.Name, stateOf(&pod))
		for _, container := range []string{inject.AgentContainer, inject.ProxyContainer} {
			text, _ := s.containerLog(ctx, s.namespace, pod.Name, container, 4) // it may not have started
			out.WriteString(text)
		}
	}
	return out.String()
}
