//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/mesh/cni"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// nodePlugins is the node's directory of CNI plugins.
const nodePlugins = "/usr/lib/cni"

// setup is a cluster with a restricted namespace that asks for sidecars.
type setup struct {
	space
	f *federation
}

func sidecarSetupFromTheDaemonSetToRemoval(t *testing.T, f *federation, c *cluster) {
	requireWorld(t)
	s := setup{c.injectedSpace(t, "shop"), f}
	// The node shares that directory with this machine, so it gets a copy to write to.
	s.onNode("sh", "-c", "cp -a "+nodePlugins+" /var/lib/cni-plugins && mount --bind /var/lib/cni-plugins "+nodePlugins)
	s.kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted")
	s.expect("--sidecar-capture cni", "check")

	before := s.connectionOfWebhook()
	s.expect("applied DaemonSet", "install", "--sidecar-capture", "cni", "--cni-config-dir", s.configDir(), "--cni-binary-dir", nodePlugins)
	s.expect("up to date", "install", "--dry-run")
	if s.connectionOfWebhook() != before {
		t.Error("a repeated install changed the caBundle or the cluster IP")
	}
	s.thePluginCapturesAPod()
	s.aPodWaitsForTheDaemon()

	s.expect("2 in shop", "install", "--sidecars=false")
	s.isRemoved()
	s.expect("sidecars-disabled", "check", "-o", "json")
	s.kubectl("-n", "shop", "delete", "pod", "early", "--timeout", "2m") // its network was created with the plugin
	s.expect("applied Mutating", "install", "--sidecars")
	s.expect("label namespace shop federator.dev/inject-", "uninstall", "--yes")
	s.isRemoved()
	s.helmKeepsTheBundle()
}

func (s setup) thePluginCapturesAPod() {
	s.chainHasPlugin(true)
	// The missing ConfigMap delays the pod's network until the daemon has seen the pod.
	pod := s.create("early", corev1.Volume{Name: "gate", VolumeSource: corev1.VolumeSource{
		ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "gate"}},
	}})
	eventually(s.T, time.Minute, "the pod's note", func(ctx context.Context) error {
		return s.real.OnNode(ctx, "test", "-e", cni.NotesDirectory+"/"+string(pod.UID)).Run()
	})
	s.kubectl("-n", "shop", "create", "configmap", "gate")
	s.isCaptured(s.ready("early"))
	if log := s.daemonLog(); strings.Contains(log, "shop/early") {
		s.Errorf("the plugin missed the pod: %s", log)
	}
}

// aPodWaitsForTheDaemon makes the node one on which the daemon has yet to start.
func (s setup) aPodWaitsForTheDaemon() {
	s.kubectl("-n", "kube-system", "patch", "daemonset", kubenames.NodeDaemon, "-p", `{"spec":{"template":{"spec":{"nodeSelector":{"no":"node"}}}}}`)
	s.chainHasPlugin(false)
	s.create("late")
	eventually(s.T, 2*time.Minute, "the sidecar's agent to wait", func(ctx context.Context) error {
		return s.real.OnNode(ctx, "sh", "-c", `[ "$(pgrep -c -f '^/federator sidecar run')" = 2 ]`).Run()
	})
	s.plainSpace(s.T, "plain")
	_, err := s.real.RunWorkload(s.Context(), "plain", "web", nil)
	must.OK(s.T, err)
	if s.onNode("pgrep", "-c", "-f", "^/program serve") != "2" {
		s.Error("want only the programs of the pods early and web to run")
	}

	s.kubectl("-n", "kube-system", "patch", "daemonset", kubenames.NodeDaemon, "-p", `{"spec":{"template":{"spec":{"nodeSelector":{"no":null}}}}}`)
	late := s.ready("late")
	s.isCaptured(late)
	if state := stateOf(late); strings.Count(state, " 0 restarts") != 3 || !strings.Contains(s.daemonLog(), "shop/late") {
		s.Errorf("want a repair without restarts, got %s, and the log %s", state, s.daemonLog())
	}
	_, err = s.real.Fetch(s.Context(), late.Status.PodIP, fmt.Sprintf("http://%s:%d/", s.ready("early").Status.PodIP, controlplane.WorkloadPort))
	must.OK(s.T, err)
}

func (s setup) helmKeepsTheBundle() {
	r := releases{shop: &shop{s.T, s.f, "shop"}}
	recipient := s.expect("age1", "recovery-key", s.f.dir+"/helm.key")
	recipient = strings.Fields(recipient[strings.Index(recipient, "age1"):])[0]
	upgrade := func(values string) string {
		out, err := r.helm(s.cluster, "upgrade", "--install", "federator", root+"/deploy/chart", "--create-namespace", "--take-ownership",
			"--force-conflicts", "--reuse-values", "--wait", "--timeout", "8m", "--set", values)
		must.OK(s.T, err)
		return out
	}
	upgrade("region=us-west,replicas=1,createBefore=2999-01-01,trustDomain=" + trustDomain + ",recoveryRecipient=" + recipient +
		",sidecars.enabled=true,sidecars.capture=cni,sidecars.envoyImage=" + envoyImage +
		",sidecars.cniConfigDir=" + s.configDir() + ",sidecars.cniBinaryDir=" + nodePlugins)
	before := s.connectionOfWebhook()
	s.create("charted")
	s.isCaptured(s.ready("charted"))
	upgrade("aggregateRoles.exports=true")
	if s.connectionOfWebhook() != before {
		s.Error("helm upgrade changed the caBundle or the cluster IP")
	}
	if out := upgrade("sidecars.enabled=false"); !strings.Contains(out, "sidecars are now disabled") {
		s.Errorf("want a warning, got %s", out)
	}
	s.isRemoved()
}

// create creates a pod that conforms to the restricted Pod Security Standard.
func (s setup) create(name string, volumes ...corev1.Volume) (pod *corev1.Pod) {
	spec := controlplane.SteadyWorkloadSpec()
	spec.Volumes = volumes
	for _, volume := range volumes {
		spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: volume.Name, MountPath: "/" + volume.Name})
	}
	spec.Containers[0].SecurityContext = &corev1.SecurityContext{
		RunAsNonRoot:             new(true),
		RunAsUser:                new(int64(1000)),
		AllowPrivilegeEscalation: new(false),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	eventually(s.T, time.Minute, "pod "+name+" to be admitted", func(ctx context.Context) (err error) {
		pod, err = s.Core.CoreV1().Pods(s.namespace).Create(ctx, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}, metav1.CreateOptions{})
		return err
	})
	return pod
}

// isCaptured connects to the sidecar's inbound listener, which only the capture rules refuse.
func (s setup) isCaptured(pod *corev1.Pod) {
	s.Helper()
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(pod.Status.PodIP, fmt.Sprint(sidecar.InboundPort)), time.Minute)
	if err == nil {
		conn.Close()
	}
	if !inject.WaitsForPlugin(pod) || !errors.Is(err, syscall.ECONNREFUSED) {
		s.Errorf("pod %s is not captured: %v", pod.Name, err)
	}
}

func (s setup) isRemoved() {
	s.Helper()
	s.chainHasPlugin(false)
	if left, err := components.SidecarObjects(s.Context(), s.Core, namespace); err != nil || len(left) > 0 {
		s.Errorf("these objects are left: %v, %v", left, err)
	}
}

// connectionOfWebhook returns the CA bundle and the cluster IP, once there is a bundle. It also returns the generation,
// which a bundle that is wiped and written again would increase.
func (s setup) connectionOfWebhook() (connection string) {
	eventually(s.T, time.Minute, "a caBundle", func(ctx context.Context) error {
		config, err := s.Core.AdmissionregistrationV1().MutatingWebhookConfigurations().Get(ctx, inject.ConfigurationName, metav1.GetOptions{})
		if err != nil || len(config.Webhooks[0].ClientConfig.CABundle) == 0 {
			return errors.Join(err, errors.New("there is none"))
		}
		connection = fmt.Sprint(config.Generation, config.Webhooks[0].ClientConfig.CABundle)
		return nil
	})
	return connection + s.kubectl("-n", namespace, "get", "service", inject.ServiceName, "-o", "jsonpath={.spec.clusterIP}")
}

func (s setup) configDir() string { return filepath.Join(filepath.Dir(s.real.Log("kubelet")), "cni") }

func (s setup) chainHasPlugin(want bool) {
	s.Helper()
	eventually(s.T, 2*time.Minute, fmt.Sprint("the plugin to be in the chain: ", want), func(context.Context) error {
		config, err := os.ReadFile(s.configDir() + "/10-pods.conflist")
		if err == nil && strings.Contains(string(config), cni.PluginName) != want {
			err = fmt.Errorf("it is %s", config)
		}
		return err
	})
}

func (s setup) daemonLog() string {
	return s.kubectl("-n", "kube-system", "logs", "daemonset/"+kubenames.NodeDaemon)
}

// expect runs a command of federator whose output must contain a text. Only check may fail.
func (s setup) expect(text string, args ...string) string {
	s.Helper()
	out, err := s.run(s.Context(), args...)
	if err != nil && args[0] != "check" || !strings.Contains(out, text) {
		s.Fatalf("federator %v: want %q, got %v:\n%s", args, text, err, out)
	}
	s.Logf("federator %v:\n%s", args, out)
	return out
}

func (s setup) run(ctx context.Context, args ...string) (string, error) {
	if args[0] != "recovery-key" {
		args = append(args, "--context", s.context, "--kubeconfig", s.f.kubeconfig)
	}
	out, err := exec.CommandContext(ctx, s.f.binary, args...).CombinedOutput()
	return string(out), err
}

func (s setup) kubectl(args ...string) string {
	s.Helper()
	out, err := s.f.world.Kubectl(s.Context(), s.name, args...)
	must.OK(s.T, err)
	return out
}

func (s setup) onNode(argv ...string) string {
	s.Helper()
	out, err := s.real.OnNode(s.Context(), argv...).CombinedOutput()
	if err != nil {
		s.Fatalf("%v: %v: %s", argv, err, out)
	}
	return strings.TrimSpace(string(out))
}
