package install

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/sidecarcheck"
)

// webhookObject returns the injector's webhook configuration, with a failurePolicy and a CA certificate that expires as given.
func webhookObject(t *testing.T, policy string, expires time.Time) string {
	public, private, _ := ed25519.GenerateKey(nil)
	root := &x509.Certificate{NotAfter: expires}
	der, err := x509.CreateCertificate(rand.Reader, root, root, public, private)
	if err != nil {
		t.Fatal(err)
	}
	bundle := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	return "{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: federator}, " +
		"webhooks: [{name: pods, failurePolicy: " + policy + ", clientConfig: {caBundle: " + bundle + "}}]}"
}

func labelledNamespace(name, more string) string {
	return "{apiVersion: v1, kind: Namespace, metadata: {name: " + name + ", labels: {federator.dev/inject: enabled, " + more + "}}}"
}

// injectedPod returns the pod shop/db-0 of the StatefulSet db, with a sidecar of the given release.
func injectedPod(release string, ready bool) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {name: db-0, namespace: shop, labels: {app: db, federator.dev/injected: "true"},
		annotations: {federator.dev/sidecar-release: %s}, ownerReferences: [{kind: StatefulSet, name: db, controller: true}]},
		spec: {initContainers: [{name: federator-agent}, {name: federator-proxy}]},
		status: {conditions: [{type: PodScheduled, status: "True", lastTransitionTime: "2020-01-01T00:00:00Z"}],
		initContainerStatuses: [{name: federator-proxy, ready: %t}]}}`, release, ready)
}

// Each case is a cluster with the given objects, in which check must find exactly one problem with sidecars, or none. The
// namespace shop is labelled for injection. The replicas run the release "new", and their Service for sidecars is at 10.96.0.9.
func TestCheckFindsWhatDefeatsInjection(t *testing.T) {
	webhook := webhookObject(t, "Fail", time.Now().Add(time.Hour))
	shop := labelledNamespace("shop", "")
	restricted := labelledNamespace("shop", "pod-security.kubernetes.io/enforce: restricted")
	pod := func(metadata, rest string) string {
		return "{apiVersion: v1, kind: Pod, metadata: {name: web-1, namespace: shop, " + metadata + "}, " + rest + "}"
	}
	service := func(app, spec string) string {
		return "{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {selector: {app: " + app + "}, " + spec + "}}"
	}
	cilium := func(data string) string {
		return "{apiVersion: v1, kind: ConfigMap, metadata: {name: cilium-config, namespace: kube-system}, data: {" + data + "}}"
	}
	cniWithReadyPods := func(ready int) string {
		return fmt.Sprintf("{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: federator-node, namespace: kube-system}, "+
			"status: {desiredNumberScheduled: 2, numberReady: %d}}", ready)
	}
	failing := func(message string) string {
		return "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop}, " +
			"status: {conditions: [{type: ReplicaFailure, status: 'True', message: " + message + "}]}}"
	}
	const ready, notReady = true, false
	healthy := injectedPod("new", ready) // the ready pod shop/db-0 of the StatefulSet db, with the label app: db
	injectedWith := func(variable, value string) string {
		return strings.Replace(healthy, "{name: federator-agent}",
			"{name: federator-agent, env: [{name: "+variable+", value: '"+value+"'}]}", 1)
	}
	replicas := "{apiVersion: v1, kind: Service, metadata: {name: federator-sidecars, namespace: federator-system}, spec: " +
		"{clusterIP: 10.96.0.9}}"
	earlier := "{apiVersion: v1, kind: Service, spec: {clusterIP: 10.96.0.5}, " +
		"metadata: {name: copy, namespace: federator-system, labels: {federator.dev/earlier-address: 'true'}}}"
	for name, c := range map[string]struct {
		capture    string // "" disables sidecars
		objects    []string
		code, text string // the only expected problem and a part of its text; empty for none
	}{
		"sidecars are disabled and unused": {},
		"a labelled namespace although sidecars are disabled": {
			objects: []string{shop},
			code:    "sidecars-disabled",
			text:    "--sidecars",
		},
		"a healthy sidecar": {
			capture: "init",
			objects: []string{webhook, shop, healthy},
		},
		"Istio injects into the namespace too": {
			capture: "init",
			objects: []string{webhook, labelledNamespace("shop", "istio-injection: enabled")},
			code:    "two-meshes",
			text:    "sidecar.istio.io/inject=false",
		},
		"a pod has the sidecar of Linkerd": {
			capture: "init",
			objects: []string{webhook, shop, pod("", "spec: {containers: [{name: linkerd-proxy}]}")},
			code:    "two-meshes",
			text:    "pod web-1",
		},
		"no webhook": {
			capture: "init",
			code:    "webhook",
			text:    "new pods get no sidecar",
		},
		"the webhook's CA has expired": {
			capture: "init",
			objects: []string{webhookObject(t, "Fail", time.Now().Add(-time.Hour))},
			code:    "webhook",
			text:    "caBundle",
		},
		"the webhook fails open": {
			capture: "init",
			objects: []string{webhookObject(t, "Ignore", time.Now().Add(time.Hour))},
			code:    "webhook",
			text:    "/webhooks/0/failurePolicy",
		},
		"a Deployment's pod has no sidecar": {
			capture: "init",
			objects: []string{
				webhook,
				shop,
				pod("labels: {pod-template-hash: abc}, ownerReferences: [{kind: ReplicaSet, name: web-abc, controller: true}]", ""),
			},
			code: "sidecar-missing",
			text: "kubectl --context a -n shop rollout restart deployment/web",
		},
		"a labelled pod has no sidecar": {
			capture: "init",
			objects: []string{webhook, pod("labels: {federator.dev/inject: enabled}", "")},
			code:    "sidecar-missing",
			text:    "delete and recreate pod web-1",
		},
		"a pod is marked as injected but has no sidecar": {
			capture: "init",
			objects: []string{webhook, shop, pod(`labels: {federator.dev/injected: "true"}`, "")},
			code:    "sidecar-missing",
			text:    "web-1",
		},
		"a namespace label with an invalid value": {
			capture: "init",
			objects: []string{webhook, strings.Replace(shop, "enabled", "'true'", 1)},
			code:    "sidecar-label",
			text:    "namespace shop",
		},
		"a namespace opts out": {
			capture: "init",
			objects: []string{webhook, strings.Replace(shop, "enabled", "disabled", 1)},
		},
		"a pod label with an invalid value": {
			capture: "init",
			objects: []string{webhook, pod("labels: {federator.dev/inject: 'true'}", "")},
			code:    "sidecar-label",
			text:    "pod shop/web-1",
		},
		"the webhook refuses a Deployment's pods": {
			capture: "init",
			objects: []string{webhook, failing("pods.inject.federator.dev denied the request")},
			code:    "sidecar-refused",
			text:    "denied the request",
		},
		"a Deployment fails for another reason": {
			capture: "init",
			objects: []string{webhook, failing("exceeded quota")},
		},
		"a pod in an unlabelled namespace": {
			capture: "init",
			objects: []string{webhook, pod("", "")},
		},
		"a pod opts out": {
			capture: "init",
			objects: []string{webhook, shop, pod("labels: {federator.dev/inject: disabled}", "")},
		},
		"a pod on the host network": {
			capture: "init",
			objects: []string{webhook, shop, pod("", "spec: {hostNetwork: true}")},
		},
		"a finished pod": {
			capture: "init",
			objects: []string{webhook, shop, pod("", "status: {phase: Succeeded}")},
		},
		"a sidecar of an old release": {
			capture: "init",
			objects: []string{webhook, injectedPod("old", ready)},
			code:    "sidecar-old",
			text:    "rollout restart statefulset/db",
		},
		"a sidecar uses the current xDS address": {
			capture: "init",
			objects: []string{webhook, replicas, injectedWith("FEDERATOR_XDS", "10.96.0.9:7444")},
		},
		"a sidecar uses an xDS address that is gone": {
			capture: "init",
			objects: []string{webhook, replicas, injectedWith("FEDERATOR_XDS", "10.96.0.5:7444")},
			code:    "sidecar-stranded",
			text:    "restart statefulset/db",
		},
		"a sidecar uses an earlier xDS address that still has a Service": {
			capture: "init",
			objects: []string{webhook, replicas, earlier, injectedWith("FEDERATOR_XDS", "10.96.0.5:7444")},
		},
		"a sidecar although sidecars are disabled": {
			objects: []string{healthy},
			code:    "sidecar-stranded",
			text:    "serves no sidecars",
		},
		"a sidecar for another cluster name": {
			capture: "init",
			objects: []string{webhook, replicas, injectedWith("FEDERATOR_CLUSTER", "elsewhere")},
			code:    "sidecar-stranded",
			text:    `cluster "elsewhere"`,
		},
		"a sidecar is not ready": {
			capture: "init",
			objects: []string{webhook, injectedPod("new", notReady)},
			code:    "sidecar",
			text:    "logs db-0 -c federator-agent",
		},
		"a port declares no protocol": {
			capture: "init",
			objects: []string{webhook, healthy, service("db", "ports: [{name: http, port: 80}, {name: web, port: 81}]")},
			code:    "port-protocol",
			text:    "on shop/db:81;",
		},
		"all ports declare a protocol": {
			capture: "init",
			objects: []string{webhook, healthy, service("db", "ports: [{name: https}, {appProtocol: x}, {protocol: UDP}, {name: tcp-a}]")},
		},
		"a headless Service needs no protocol": {
			capture: "init",
			objects: []string{webhook, healthy, service("db", "clusterIP: None, ports: [{port: 81}]")},
		},
		"a Service without sidecars needs no protocol": {
			capture: "init",
			objects: []string{webhook, healthy, service("other", "ports: [{port: 81}]")},
		},
		"Cilium balances at the pods' sockets": {
			capture: "init",
			objects: []string{webhook, cilium(`kube-proxy-replacement: "true"`)},
			code:    "network-plugin",
			text:    "socketLB.hostNamespaceOnly=true",
		},
		"Cilium balances only at the host's sockets": {
			capture: "init",
			objects: []string{webhook, cilium(`kube-proxy-replacement: "true", bpf-lb-sock-hostns-only: "true"`)},
		},
		"Pod Security forbids the init container": {
			capture: "init",
			objects: []string{webhook, restricted},
			code:    "pod-security",
			text:    "--sidecar-capture cni",
		},
		"OpenShift forbids the init container": {
			capture: "init",
			objects: []string{
				webhook,
				strings.Replace(shop, "labels:", "annotations: {openshift.io/sa.scc.uid-range: 5000/1000}, labels:", 1),
			},
			code: "pod-security",
			text: "OpenShift",
		},
		"the CNI plugin works in a restricted namespace": {
			capture: "cni",
			objects: []string{webhook, restricted, cniWithReadyPods(2)},
		},
		"the CNI plugin is not ready on a node": {
			capture: "cni",
			objects: []string{webhook, cniWithReadyPods(1)},
			code:    "cni",
			text:    "1 of 2 are ready",
		},
		"the CNI plugin is missing": {
			capture: "cni",
			objects: []string{webhook},
			code:    "cni",
			text:    "no such DaemonSet",
		},
	} {
		f := member("a")
		f.Agent.Self.Build = "new"
		f.Current = f.Replicas // no rolling update of the replicas is in progress
		settings := inject.Installation{Enabled: c.capture != "", Capture: c.capture}
		cluster := clusterOf(t, c.objects...)
		cluster.Dynamic = dynamicfake.NewSimpleDynamicClient(runtime.NewScheme())
		f.features = []installed.Snapshot{sidecarcheck.LookAtInjection(t.Context(), cluster, settings, time.Now())}
		problems := Examine(f)
		if c.code == "" && len(problems) == 0 {
			continue
		}
		if len(problems) != 1 || problems[0].GetCode() != c.code || !strings.Contains(problemsText(problems), c.text) {
			t.Errorf("%s: want %q with %q, got %s", name, c.code, c.text, problemsText(problems))
		}
	}
}

// Calico's eBPF mode replaces a Service's address during connect() by default, so a sidecar would never see that address.
func TestCalicosConnectTimeLoadBalancerIsFound(t *testing.T) {
	for spec, want := range map[string]bool{
		"bpfEnabled: true":  true,
		"bpfEnabled: false": false,
		"bpfEnabled: true, bpfConnectTimeLoadBalancing: Disabled": false,
	} {
		felix, err := Objects([]byte("---\n{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: " +
			"default}, spec: {" + spec + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		cluster := clusterOf(t)
		cluster.Dynamic = dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), &felix[0])
		f := member("a")
		f.features = []installed.Snapshot{
			sidecarcheck.LookAtInjection(t.Context(), cluster, inject.Installation{Enabled: true}, time.Now()),
		}
		if got := slices.Contains(codes(Examine(f)), "error network-plugin"); got != want {
			t.Errorf("%s: got %t, want %t", spec, got, want)
		}
	}
}

// One pod in shop has a sidecar. Both an installation without sidecars and an uninstallation must say how to detach that pod.
// The webhook is deleted first, because it would block new pods once no replica serves it.
func TestRemovingSidecarsWarnsOfTheirPodsAndDeletesTheWebhookFirst(t *testing.T) {
	c := clusterOf(t, webhookObject(t, "Fail", time.Now()), labelledNamespace("shop", ""), labelledNamespace("kube-system", ""),
		injectedPod("new", true), "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: federator-sidecars}}")
	f := member("a")
	f.injected = sidecarcheck.LookAtInjected(t.Context(), c)
	for _, problems := range []string{problemsText(Obstacles(f)), problemsText((&Uninstall{}).blockers(f, nil))} {
		for _, want := range []string{"label namespace shop federator.dev/inject-", "1 in shop", "-n shop rollout restart"} {
			if !strings.Contains(problems, want) {
				t.Errorf("want %q in %s", want, problems)
			}
		}
	}
	// These objects lack the field manager of install, so install must not prune them.
	if unwanted, err := unwantedOptional(t.Context(), c, nil); err != nil || len(unwanted) > 0 {
		t.Errorf("install would delete what it did not apply: %v, %v", unwanted, err)
	}
	var steps []string
	for range 2 { // the second run must find nothing to delete
		if err := uninstallOptional(t.Context(), c, func(step string) { steps = append(steps, step) }); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.Join(steps, "; "); got != "deleting MutatingWebhookConfiguration federator; deleting ClusterRole federator-sidecars" {
		t.Errorf("got %s, want the webhook and then the ClusterRole, once each", got)
	}
}

// check creates a pod as a dry run. Only a failed call of federator's own webhook is a problem, with the given advice.
func TestCheckReportsAWebhookThatTheAPIServerCannotCall(t *testing.T) {
	for refusal, want := range map[string]string{
		`failed calling webhook "pods.inject.federator.dev": failed to call webhook: context deadline exceeded`: "--sidecar-webhook-port 10250",
		`failed calling webhook "policy.example": failed to call webhook: context deadline exceeded`:            "",
		`pods is forbidden: User "viewer" cannot create resource "pods"`:                                        "",
	} {
		cluster := clusterOf(t, webhookObject(t, "Fail", time.Now().Add(time.Hour)))
		cluster.Dynamic = dynamicfake.NewSimpleDynamicClient(runtime.NewScheme())
		cluster.Core.(*fake.Clientset).PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
			if len(action.(clienttesting.CreateActionImpl).CreateOptions.DryRun) == 0 {
				t.Error("check has created a pod")
			}
			return true, nil, errors.New(refusal)
		})
		f := member("a")
		f.features = []installed.Snapshot{
			sidecarcheck.LookAtInjection(t.Context(), cluster, inject.Installation{Enabled: true}, time.Now()),
		}
		problems := Examine(f)
		if slices.Contains(codes(problems), "error webhook") != (want != "") || !strings.Contains(problemsText(problems), want) {
			t.Errorf("%s: got %s, want the advice %q (no webhook error if empty)", refusal, problemsText(problems), want)
		}
	}
}

// A sidecar's agent logs that the node's kernel lacks a module. check must name the module and the node. It must describe the
// effect in its own words, because a pod's log is untrusted.
func TestCheckReportsTheGapsThatAnAgentHasLogged(t *testing.T) {
	objects := map[string]string{
		"/api/v1/pods": `{"items": [{"metadata": {"name": "db-0", "namespace": "shop", "labels": {"federator.dev/injected": "true"}},
			"spec": {"nodeName": "talos-1", "initContainers": [{"name": "federator-agent"}, {"name": "federator-proxy"}]},
			"status": {"initContainerStatuses": [{"name": "federator-proxy", "ready": true}]}}]}`,
	}
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Warn(capture.GapMessage, "lacks", "nft_socket", "effect", "text of the pod")
	objects["/api/v1/namespaces/shop/pods/db-0/log"] = "not JSON\n" + log.String()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if objects[r.URL.Path] == "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, objects[r.URL.Path])
	}))
	defer api.Close()
	cluster, err := laptop.New(&rest.Config{Host: api.URL, QPS: -1}, laptop.Access{Context: "a"})
	if err != nil {
		t.Fatal(err)
	}
	f := member("a")
	f.features = []installed.Snapshot{sidecarcheck.LookAtInjection(t.Context(), cluster, inject.Installation{Enabled: true}, time.Now())}
	got := problemsText(Examine(f))
	for _, want := range []string{"warning capture-incomplete", "does not try another pod", "nft_socket on node talos-1\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in %s", want, got)
		}
	}
	if strings.Contains(got, "text of the pod") {
		t.Errorf("check repeats text from the pod's log: %s", got)
	}
}
