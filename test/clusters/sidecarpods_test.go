//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// programImage has the command podprogram.
const programImage = "federator.test/podprogram:1"

// podSuite is an injected namespace with the pod "server". Its Service is strict, so a call that it answers
// has gone through the caller's sidecar.
type podSuite struct {
	space
	f *federation
	// serverIP is the cluster IP of that Service.
	serverIP string
}

func sidecarsKeepWhatPodFieldsMean(t *testing.T, f *federation, c *cluster) {
	f.loadProgram(t)
	s := podSuite{space: c.injectedSpace(t, fmt.Sprint("pods-", time.Now().Unix())), f: f}
	s.service("server")
	s.pod("server", "", "containers: [{$app, args: [serve]}]")
	s.requireMTLS(s.ready("server"))
	service, err := c.Core.CoreV1().Services(s.namespace).Get(t.Context(), "server", metav1.GetOptions{})
	must.OK(t, err)
	s.serverIP = service.Spec.ClusterIP

	t.Run("start and memory", s.run(podSuite.measure))
	t.Run("fields", func(t *testing.T) {
		var running errgroup.Group
		running.SetLimit(4) // the node starts no more pods at a time than two cores can bear
		for name, test := range map[string]func(podSuite){
			"job":                   podSuite.job,
			"last data of a job":    podSuite.lastData,
			"LimitRange":            podSuite.limitRange,
			"probes and hooks":      podSuite.probesAndHooks,
			"failing probes":        podSuite.failingProbes,
			"termination":           podSuite.termination,
			"hostNetwork":           podSuite.hostNetwork,
			"hostPort":              podSuite.hostPort,
			"names":                 podSuite.names,
			"security":              podSuite.security,
			"shareProcessNamespace": podSuite.sharedProcesses,
			"labels":                podSuite.labels,
			"exclusions":            podSuite.exclusions,
			"resources":             podSuite.resources,
			"kubectl":               podSuite.kubectlCommands,
			"gitops":                podSuite.gitOps,
		} {
			running.Go(func() error {
				t.Run(name, s.run(test))
				return nil
			})
		}
		must.OK(t, running.Wait())
	})
	t.Run("replicas down", s.run(podSuite.replicasDown))
	t.Run("root rotation", s.run(podSuite.rootRotation))
}

func (s podSuite) run(test func(podSuite)) func(*testing.T) {
	return func(t *testing.T) { test(podSuite{s.in(t), s.f, s.serverIP}) }
}

// specYAML returns the spec of a pod. $app stands for the name and image of the container app, and $image for the image.
func specYAML(fields string) string {
	image := "image: " + programImage + ", imagePullPolicy: Never"
	return "{" + strings.NewReplacer("$app", "name: app, "+image, "$image", image).Replace(fields) + "}"
}

func podYAML(name, metadata, spec string) string {
	if !strings.Contains(metadata, "labels:") {
		metadata = fmt.Sprintf("labels: {app: %s}, %s", name, metadata)
	}
	return fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {name: %s, %s}, spec: %s}", name, metadata, specYAML(spec))
}

func (s podSuite) pod(name, metadata, spec string) {
	s.Helper()
	must.OK(s.T, s.tryApply(podYAML(name, metadata, spec)))
}

func (s podSuite) refuses(want, object string) {
	s.Helper()
	if err := s.tryApply(object); err == nil || !strings.Contains(err.Error(), want) {
		s.Errorf("got %v, want a refusal with %q", err, want)
	}
}

func (s podSuite) service(name string) {
	s.Helper()
	s.apply(`{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {selector: {app: %[1]s}, ports: [
  {name: http, port: 80, targetPort: 8080}, {name: tls, port: 8443}, {name: grpc, port: 9090}, {name: tcp, port: 7000}]}}`, name)
}

// requireMTLS makes the Service of a pod strict, and waits until the pod refuses plaintext.
func (s podSuite) requireMTLS(pod *corev1.Pod) {
	s.Helper()
	eventually(s.T, time.Minute, "the replica to know the Service", func(ctx context.Context) error {
		_, err := s.f.federator(ctx, "mtls", "require", s.namespace+"/"+pod.Name, "--force", "--context", s.context)
		return err
	})
	eventually(s.T, time.Minute, pod.Name+" to refuse plaintext", func(ctx context.Context) error {
		if _, err := controlplane.Lookup(ctx, pod.Status.PodIP, ""); err == nil || strings.Contains(err.Error(), "404") {
			return errors.New("it is answered")
		}
		return nil
	})
}

func (s podSuite) command(args ...string) string {
	s.Helper()
	out, err := s.f.federator(s.Context(), append(args, "--context", s.context)...)
	must.OK(s.T, err)
	return out
}

func (s podSuite) kubectl(args ...string) *exec.Cmd {
	program := "kubectl"
	if s.f.world != nil {
		program = s.f.world.Program("kubectl")
	}
	common := []string{"--kubeconfig", s.f.kubeconfig, "--context", s.context, "--cache-dir", s.TempDir(), "-n", s.namespace}
	return exec.CommandContext(s.Context(), program, append(common, args...)...)
}

// gets waits until a URL answers the program of a pod with the wanted text.
func (s podSuite) gets(pod, url, want string) {
	s.Helper()
	eventually(s.T, time.Minute, pod+" to get "+url, func(ctx context.Context) error {
		out, err := s.execIn(ctx, s.namespace, pod, "app", "/program", "get", url)
		if err != nil || !strings.HasSuffix(out, "\n"+want) {
			return fmt.Errorf("got %q, %v; want %q", out, err, want)
		}
		return nil
	})
}

// prints waits until the program of a pod has printed all of the lines.
func (s podSuite) prints(pod string, lines ...string) {
	s.Helper()
	eventually(s.T, time.Minute, "the output of "+pod, func(ctx context.Context) error {
		out, err := s.containerLog(ctx, s.namespace, pod, "app", 100)
		for _, line := range lines {
			if err == nil && !strings.Contains(out, line) {
				err = fmt.Errorf("%q is not in:\n%s", line, out)
			}
		}
		return err
	})
}

// succeeds waits until a pod has ended, which must be without an error or a restart.
func (s podSuite) succeeds(name string) {
	s.Helper()
	pod := s.await(name, "to end", func(p *corev1.Pod) bool {
		return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	})
	if pod.Status.Phase != corev1.PodSucceeded || restarts(pod) > 0 {
		out, err := s.containerLog(s.Context(), s.namespace, name, "app", 10)
		s.Errorf("pod %s is %s\n%s%v", name, stateOf(pod), out, err)
	}
}

func restarts(pod *corev1.Pod) (n int32) {
	for _, c := range append(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses...) {
		n += c.RestartCount
	}
	return n
}

func (s podSuite) delete(name string) {
	s.Helper()
	must.OK(s.T, s.Core.CoreV1().Pods(s.namespace).Delete(s.Context(), name, metav1.DeleteOptions{}))
}

// The first connection of an init container succeeds, the pod's own sidecar has a probe, and the Job ends.
func (s podSuite) job() {
	spec := specYAML(`restartPolicy: Never, containers: [{$app, args: [get, "http://server"]}], initContainers: [
  {name: first, $image, args: [get, "http://server"]},
  {name: own, $image, args: [serve], restartPolicy: Always, startupProbe: {tcpSocket: {port: 7000}, periodSeconds: 1, failureThreshold: 60}}]`)
	s.apply(`{apiVersion: batch/v1, kind: Job, metadata: {name: job}, spec: {backoffLimit: 0, template: {spec: %s}}}`, spec)
	eventually(s.T, 3*time.Minute, "the Job to complete", func(ctx context.Context) error {
		job, err := s.Core.BatchV1().Jobs(s.namespace).Get(ctx, "job", metav1.GetOptions{})
		if err == nil && job.Status.Succeeded != 1 {
			err = fmt.Errorf("found %+v", job.Status)
		}
		return err
	})
}

// What a program has written arrives, although its pod ends long before the server has read it.
func (s podSuite) lastData() {
	s.pod("upload", "", `restartPolicy: Never, containers: [{$app, args: [upload, "server:7000"]}]`)
	s.succeeds("upload")
	s.prints("server", fmt.Sprint("received ", 12<<20, " bytes"))
}

func (s podSuite) limitRange() {
	limited := podSuite{space: s.injectedSpace(s.T, s.namespace+"-limited"), f: s.f}
	limited.apply(`{apiVersion: v1, kind: LimitRange, metadata: {name: limits}, spec: {limits: [{type: Container,
  min: {cpu: 50m, memory: 48Mi}, max: {cpu: 500m, memory: 256Mi}, maxLimitRequestRatio: {cpu: "4", memory: "2"}}]}}`)
	pod := podYAML("limited", "", fmt.Sprintf(`restartPolicy: Never, containers: [{$app, args: [get, "http://server.%s"],
  resources: {requests: {cpu: 50m, memory: 48Mi}, limits: {cpu: 100m, memory: 64Mi}}}]`, s.namespace))
	eventually(s.T, time.Minute, "the replica to know the LimitRange", func(context.Context) error {
		return limited.tryApply(pod)
	})
	limited.succeeds("limited")
}

// Probes and hooks reach the program as declared, on strict ports too.
func (s podSuite) probesAndHooks() {
	s.service("probed")
	s.pod("probed", "", `containers: [{$app, args: [serve], ports: [{name: web, containerPort: 8080}],
  startupProbe: {httpGet: {port: web, path: /moved}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 60},
  readinessProbe: {httpGet: {port: 8443, scheme: HTTPS, path: "/note/ready?a=b",
    httpHeaders: [{name: X-Test, value: "$(POD_NAME)"}]}, timeoutSeconds: 5},
  livenessProbe: {grpc: {port: 9090}, periodSeconds: 1, timeoutSeconds: 10},
  lifecycle: {preStop: {httpGet: {port: web, path: "/fetch?url=http://server/note/pre-stop"}}}}]`)
	pod := s.ready("probed")
	s.requireMTLS(pod)
	s.prints("probed", "/note/moved tls=false agent=kube-probe", "/note/ready?a=b tls=true agent=kube-probe header=$(POD_NAME)")
	if restarts(pod) > 0 {
		s.Errorf("the pod is %s", stateOf(pod))
	}
	s.delete("probed")
	s.prints("server", "/note/pre-stop")

	// The hook of one container calls another, which has started before it.
	s.pod("hooked", "", `initContainers: [{$app, args: [serve], restartPolicy: Always,
    startupProbe: {grpc: {port: 9090}, periodSeconds: 1, failureThreshold: 60}}],
  restartPolicy: Never, containers: [{name: main, $image, args: [get, "http://server"],
    lifecycle: {postStart: {httpGet: {port: 8080, path: /note/start}}}}]`)
	s.prints("hooked", "/note/start tls=false agent=kube-lifecycle")
}

// Each kind of probe notices that the program fails, although Envoy still accepts connections.
func (s podSuite) failingProbes() {
	probes := map[string]string{"http": "httpGet: {port: 8080, path: /note/}", "grpc": "grpc: {port: 9090}", "tcp": "tcpSocket: {port: 7000}"}
	for kind, probe := range probes {
		s.pod("failing-"+kind, "", "containers: [{$app, args: [serve], readinessProbe: {"+probe+", periodSeconds: 1, timeoutSeconds: 5}}]")
	}
	for kind := range probes {
		name := "failing-" + kind
		s.ready(name)
		s.gets(name, "http://127.0.0.1:8080/fail?what="+kind, "")
		s.await(name, "to be unready", func(p *corev1.Pod) bool { return !p.Status.ContainerStatuses[0].Ready })
		s.delete(name)
	}
}

// A program can call others until it exits, and the sidecar does not use up the grace period.
func (s podSuite) termination() {
	s.pod("stopping", "", `terminationGracePeriodSeconds: 3600, containers: [{$app, args: [serve, "http://server/note/last-call"],
  readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}}]`)
	s.ready("stopping")
	s.delete("stopping")
	s.prints("server", "/note/last-call")
	eventually(s.T, 2*time.Minute, "the pod to be gone", func(ctx context.Context) error {
		left, err := s.Core.CoreV1().Pods(s.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=stopping"})
		if err == nil && len(left.Items) > 0 {
			err = fmt.Errorf("it is %s", stateOf(&left.Items[0]))
		}
		return err
	})
}

func (s podSuite) hostNetwork() {
	s.pod("host", "", "hostNetwork: true, containers: [{$app, args: [serve]}]")
	if pod := s.ready("host"); len(pod.Spec.InitContainers) > 0 || pod.Labels[inject.InjectedLabel] != "" {
		s.Errorf("a pod on the host network is %s, with the labels %v", stateOf(pod), pod.Labels)
	}
	s.delete("host")
}

func (s podSuite) hostPort() {
	if _, err := exec.LookPath("iptables"); err != nil {
		s.Skip("host ports require iptables")
	}
	s.pod("published", "", "containers: [{$app, args: [serve], ports: [{containerPort: 8080, hostPort: 18080}]}]")
	s.gets("server", "http://"+net.JoinHostPort(s.ready("published").Status.HostIP, "18080"), "published")
	s.delete("published")
}

// The sidecar needs neither the cluster's DNS nor the default token.
func (s podSuite) names() {
	s.pod("names", "", fmt.Sprintf(`restartPolicy: Never, automountServiceAccountToken: false, enableServiceLinks: false, hostname: other,
  dnsPolicy: None, dnsConfig: {nameservers: [127.0.0.1]}, hostAliases: [{ip: %q, hostnames: [alias.example]}],
  containers: [{$app, args: [get, "http://alias.example"]}]`, s.serverIP))
	s.succeeds("names")
}

func (s podSuite) security() {
	s.pod("locked", "", `restartPolicy: Never,
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 2000, fsGroup: 3000, seccompProfile: {type: RuntimeDefault}},
  containers: [{$app, args: [get, "http://server"], securityContext: {readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}}]`)
	s.succeeds("locked")
	s.refuses("whose connections bypass the sidecar",
		podYAML("bypass", "", fmt.Sprintf("securityContext: {runAsUser: %d}, containers: [{$app}]", sidecar.User)))
	s.refuses("the sidecar uses the ports",
		podYAML("clash", "", fmt.Sprintf("containers: [{$app, ports: [{containerPort: %d}]}]", sidecar.InboundPort)))
}

// Even a program that sees the sidecar's processes cannot read their files. The pod survives their restart.
func (s podSuite) sharedProcesses() {
	s.pod("shared", "", "shareProcessNamespace: true, containers: [{$app, args: [serve], readinessProbe: {tcpSocket: {port: 7000}, periodSeconds: 1}}]")
	s.ready("shared")
	program := func(args ...string) string {
		out, err := s.execIn(s.Context(), s.namespace, "shared", "app", append([]string{"/program"}, args...)...)
		must.OK(s.T, err)
		return out
	}
	files := map[string]bool{"/etc/hosts": true, inject.Directory + "/svid/key.pem": false, "/var/run/secrets/federator/token": false}
	for file, readable := range files {
		if out := program("read", "/proc/*/root"+file); strings.Contains(out, "read ") != readable {
			s.Errorf("%s: want readable %t, got %s", file, readable, out)
		}
	}
	for i, argument := range []string{"--disable-hot-restart", "sidecar"} {
		program("kill", argument)
		s.await("shared", "to be ready after a restart", func(p *corev1.Pod) bool { return restarts(p) == int32(i+1) && podIsReady(p) })
		s.gets("shared", "http://server", "server")
	}
	if pod := s.ready("shared"); pod.Status.ContainerStatuses[0].RestartCount != 0 {
		s.Errorf("the program was restarted: %s", stateOf(pod))
	}
	s.delete("shared")
}

func (s podSuite) labels() {
	spec := fmt.Sprintf(`restartPolicy: Never, containers: [{$app, args: [get, "http://server.%s"]}]`, s.namespace)
	s.pod("opted-out", "labels: {federator.dev/inject: disabled}", spec)
	pod := s.await("opted-out", "to be refused by a strict port", func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodFailed })
	if len(pod.Spec.InitContainers) > 0 {
		s.Errorf("a pod that opted out is %s", stateOf(pod))
	}
	plain := podSuite{space: s.plainSpace(s.T, s.namespace+"-plain"), f: s.f}
	plain.pod("opted-in", "labels: {federator.dev/inject: enabled}", spec)
	plain.succeeds("opted-in")
	plain.refuses("but no sidecar", podYAML("forged", `labels: {federator.dev/injected: "true"}`, spec))
	for _, args := range []string{
		"label pod opted-out federator.dev/injected=true",
		"label pod server federator.dev/injected-",
		"annotate pod server federator.dev/exclude-inbound-ports=8080",
	} {
		if out, err := s.kubectl(strings.Fields(args)...).CombinedOutput(); err == nil || !strings.Contains(string(out), "cannot be changed") {
			s.Errorf("kubectl %s: got %v: %s", args, err, out)
		}
	}
}

// An excluded connection has no mTLS, so a strict port refuses it. An excluded inbound port is called in plaintext.
func (s podSuite) exclusions() {
	for name, annotation := range map[string]string{"ports": "80", "networks": s.serverIP} {
		s.pod("excluded-"+name, fmt.Sprintf("annotations: {federator.dev/exclude-outbound-%s: %q}", name, annotation),
			`restartPolicy: Never, containers: [{$app, args: [get, "http://server"]}]`)
		s.await("excluded-"+name, "to be refused by a strict port", func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodFailed })
	}
	s.apply(`{apiVersion: v1, kind: Service, metadata: {name: open}, spec: {selector: {app: open}, ports: [{port: 80, targetPort: 8080}]}}`)
	s.pod("open", `annotations: {federator.dev/exclude-inbound-ports: "7000"}`, "containers: [{$app, args: [serve]}]")
	pod := s.ready("open")
	s.requireMTLS(pod)
	s.gets("server", "http://"+net.JoinHostPort(pod.Status.PodIP, "7000"), "open")
	s.gets("server", "http://open", "open")
	s.delete("open")
	s.refuses("annotation federator.dev/exclude-inbound-ports",
		podYAML("typo", "annotations: {federator.dev/exclude-inbound-ports: http}", "containers: [{$app}]"))
}

func (s podSuite) resources() {
	for class, resources := range map[corev1.PodQOSClass]string{
		corev1.PodQOSBestEffort: "{}",
		corev1.PodQOSBurstable:  "{requests: {cpu: 10m}}",
		corev1.PodQOSGuaranteed: "{limits: {cpu: 100m, memory: 64Mi}}",
	} {
		name := strings.ToLower(string(class))
		s.pod(name, "", `restartPolicy: Never, containers: [{$app, args: [get, "http://server"], resources: `+resources+"}]")
		s.succeeds(name)
		if pod := s.await(name, "to exist", inject.Has); pod.Status.QOSClass != class {
			s.Errorf("got the QoS class %s, want %s", pod.Status.QOSClass, class)
		}
	}
}

// kubectl chooses the program's container, and reaches a strict port.
func (s podSuite) kubectlCommands() {
	for args, want := range map[string]string{"logs server": "started ", "exec server -- /program get http://" + s.serverIP: "\nserver"} {
		if out, err := s.kubectl(strings.Fields(args)...).Output(); err != nil || !strings.Contains(string(out), want) {
			s.Errorf("kubectl %s: got %q, %v; want %q", args, out, err, want)
		}
	}
	forward := s.kubectl("port-forward", "--address", "127.0.0.1", "server", ":8080")
	out, err := forward.StdoutPipe()
	must.OK(s.T, err)
	must.OK(s.T, forward.Start())
	s.Cleanup(func() { _ = forward.Wait() }) // the end of the test has killed it
	var address string
	_, err = fmt.Fscanf(out, "Forwarding from %s", &address)
	must.OK(s.T, err)
	response, err := http.Get("http://" + address)
	must.OK(s.T, err)
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != "server" {
		s.Errorf("through port-forward: got %q, %v", body, err)
	}
}

// The patch that mesh prints gives a sidecar to a workload in a namespace without the label.
func (s podSuite) gitOps() {
	plain := podSuite{space: s.plainSpace(s.T, s.namespace+"-git"), f: s.f}
	spec := specYAML(fmt.Sprintf(`initContainers: [{name: first, $image, args: [get, "http://server.%s"]}],
  terminationGracePeriodSeconds: 1, containers: [{$app, args: [serve], readinessProbe: {tcpSocket: {port: 7000}, periodSeconds: 1}}]`, s.namespace))
	plain.apply(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: %s}}}`, spec)
	patch := plain.command("mesh", "statefulset/web", "-n", plain.namespace, "--inject")
	for _, args := range [][]string{{"patch", "statefulset", "web", "--patch", patch}, {"scale", "statefulset", "web", "--replicas", "1"}} {
		if out, err := plain.kubectl(args...).CombinedOutput(); err != nil {
			s.Fatalf("kubectl %s: %v: %s", args[0], err, out)
		}
	}
	if pod := plain.ready("web-0"); !inject.Has(pod) || restarts(pod) > 0 {
		s.Errorf("the pod is %s", stateOf(pod))
	}
}
