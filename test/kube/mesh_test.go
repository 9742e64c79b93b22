//go:build e2e && linux

package kube_test

import (
	"context"
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/podpatch"
	"github.com/federator/federator/test/support/must"
)

// servedShop has no pods of its own making: the test creates those that the Services select.
const servedShop = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 0, selector: {matchLabels: {app: api, track: stable}}, template: {metadata: {labels: {app: api, track: stable}},
  spec: {serviceAccountName: web, initContainers: [{name: migrate, image: none}], containers: [{name: app, image: none, ports: [{name: http, containerPort: 8080}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{name: a, port: 80, targetPort: http}, {name: b, port: 8080}, {name: metrics, port: 9090}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: ingress}, spec: {selector: {app: api}, ports: [{port: 80, targetPort: 8080}]}}
---
{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: api}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: defaults}, spec: {limits: [{type: Container, default: {cpu: 1, memory: 1Gi}, max: {memory: 1Gi}}]}}
`

// meshedAPI is the Deployment of servedShop.
type meshedAPI struct {
	*site
	cluster *laptop.Cluster
}

// meshPointsServicesAtEnvoy does what "mesh --envoy --serve 0.0.0.0:8443=8080" does, and undoes it.
func meshPointsServicesAtEnvoy(s *site) {
	cluster, err := laptop.New(s.Config, laptop.Access{Context: s.Name})
	must.OK(s.t, err)
	m := meshedAPI{s, cluster}
	manifest := s.fleet.Write("served.yaml", "---\n"+servedShop)
	s.kubectl("-n", "shop", "apply", "--server-side", "-f", manifest)
	before := m.get("deployment/api", "{.spec.template}")
	const untouched, changed = "http 8080 9090 8080", "8443 8443 9090 8080"

	m.fails(m.apply("2Gi", nil), "would be refused")
	m.expect("deployment/api", "{.spec.template}", before)

	m.readyPod("canary", "canary")
	m.fails(m.apply("", nil), "another workload")
	m.targets(untouched)
	m.expect("serviceexport/api", `{.metadata.annotations.federator\.dev/identities}`, "")
	s.kubectl("-n", "shop", "delete", "pod", "canary")

	m.readyPod("old", "stable")
	waited := false
	must.OK(s.t, m.apply("", func() {
		m.targets(untouched)
		s.kubectl("-n", "shop", "delete", "pod", "old")
		waited = true
	}))
	if !waited {
		s.t.Error("expected mesh to wait for the pod without Envoy")
	}
	m.targets(changed)
	m.expect("serviceexport/api", `{.metadata.annotations.federator\.dev/identities}`, "web")
	m.expect("deployment/api", "{.metadata.generation} {.spec.template.spec.initContainers[*].name}", "2 federator migrate")
	m.expect("deployment/api", "{.spec.template.spec.initContainers[0].resources.requests.cpu}", "250m") // Guaranteed by the LimitRange

	// The owner can still delete the init container.
	without := strings.Replace(strings.Split(servedShop, "---")[0], "initContainers: [{name: migrate, image: none}], ", "", 1)
	s.kubectl("-n", "shop", "apply", "--server-side", "-f", s.fleet.Write("without.yaml", "---\n"+without))
	m.expect("deployment/api", "{.spec.template.spec.initContainers[*].name}", "federator")

	_, err = m.workload().Remove(s.t.Context(), func(string) {})
	must.OK(s.t, err)
	m.targets(untouched)
	s.kubectl("-n", "shop", "apply", "--server-side", "-f", manifest) // without a conflict
	m.expect("deployment/api", "{.spec.template}", before)
	s.kubectl("-n", "shop", "delete", "-f", manifest)
}

func (m meshedAPI) workload() *podpatch.Workload {
	w, err := podpatch.Named("shop", "api")
	must.OK(m.t, err)
	must.OK(m.t, w.Read(m.t.Context(), m.cluster))
	return w
}

// apply calls waiting when it waits for old pods.
func (m meshedAPI) apply(memory string, waiting func()) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	w, a := m.workload(), &podpatch.Addition{Image: "envoy", Serve: map[netip.AddrPort]netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:8443"): netip.MustParseAddrPort("127.0.0.1:8080")}}
	if memory != "" {
		a.Resources = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}
	}
	plan, err := w.Plan(ctx, a)
	must.OK(m.t, err)
	if len(plan.Offers) != 1 || plan.Offers[0].Ports != "80,8080" {
		m.t.Errorf("expected mTLS to be offered for the ports that lead to Envoy, found %+v", plan.Offers)
	}
	_, err = w.Apply(ctx, plan, func(line string) {
		if strings.HasPrefix(line, "waiting") && waiting != nil {
			waiting()
		}
	})
	return err
}

func (m meshedAPI) readyPod(name, track string) {
	pods := m.Clients.Core.CoreV1().Pods("shop")
	_, err := pods.Create(m.t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": "api", "track": track}},
		Spec:       corev1.PodSpec{ServiceAccountName: "web", SchedulerName: "none", Containers: []corev1.Container{{Name: "app", Image: "none"}}},
	}, metav1.CreateOptions{})
	must.OK(m.t, err)
	m.kubectl("-n", "shop", "patch", "pod", name, "--subresource", "status", "-p", `{"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`)
}

func (m meshedAPI) get(object, path string) string {
	return m.kubectl("-n", "shop", "get", object, "-o", "jsonpath="+path)
}

func (m meshedAPI) expect(object, path, want string) {
	m.t.Helper()
	if found := m.get(object, path); found != want {
		m.t.Errorf("%s %s: expected %q, found %q", object, path, want, found)
	}
}

// targets checks the target ports of the exported Service, and then of the other one.
func (m meshedAPI) targets(want string) {
	m.t.Helper()
	if found := m.kubectl("-n", "shop", "get", "service", "api", "ingress", "-o", "jsonpath={.items[*].spec.ports[*].targetPort}"); found != want {
		m.t.Errorf("expected the target ports %s, found %s", want, found)
	}
}

func (m meshedAPI) fails(err error, want string) {
	m.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		m.t.Errorf("expected an error with %q, found %v", want, err)
	}
}
