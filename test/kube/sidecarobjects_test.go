//go:build e2e && linux

package kube_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// The replica has only the permissions that the manifests grant.
func TestRoutesAndPoliciesOfOrdinaryServicesWithSidecarsEnabled(t *testing.T) {
	world := need(t, controlplane.Options{Clusters: []string{west}})
	s := &site{Cluster: world.Cluster(west), t: t, world: world, fleet: fleet.New(t, fleet.Program(t))}
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	must.OK(t, err)
	must.OK(t, installOwn(t.Context(), s.Cluster))
	must.OK(t, installDefinitions(t.Context(), s.Cluster, filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard"), resourceOf("HTTPRoute")))
	config, err := os.ReadFile(s.prepare())
	must.OK(t, err)
	s.kubectl("apply", "-f", "../../deploy/clusters/components/sidecars/rbac.yaml")
	s.fleet.Config = s.fleet.Write("sidecars.yaml", string(config)+"  sidecars: {enabled: true, image: none}\n")
	s.replica = s.fleet.Init(west)
	shop, bank := &fixture{t, &testbed{world: world}, "shop"}, &fixture{t, &testbed{world: world}, "bank"}

	route := func(parent, backends string) string {
		return fmt.Sprintf(`{parentRefs: [{group: "", kind: Service, %s}], rules: [{backendRefs: [%s]}]}`, parent, backends)
	}
	shop.write(west, "HTTPRoute", "web", route("name: web", "{name: web, port: 80}, {name: v2, port: 80, weight: 0}"))
	shop.reports(west, "HTTPRoute", "web", "Accepted=False NoMatchingParent")
	selecting := web()
	selecting.Selector = map[string]string{"app": "web"}
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "web"}, Spec: selecting}
	_, err = s.Clients.Core.CoreV1().Services("shop").Create(t.Context(), service, metav1.CreateOptions{})
	must.OK(t, err)
	shop.reports(west, "HTTPRoute", "web", "Accepted=True Accepted", "ResolvedRefs=False BackendNotFound")
	shop.put(west, "v2", web())
	shop.reports(west, "HTTPRoute", "web", "Accepted=True Accepted", "ResolvedRefs=True ResolvedRefs")
	bank.accepted(west, "HTTPRoute", "web", route("name: web, namespace: shop, port: 80", "{name: v2, namespace: shop, port: 80}"))

	const target = "targetRefs: [{kind: Service, name: v2}]"
	policies := map[string]string{
		"TrafficPolicy":   "{" + target + ", timeouts: {request: 1s}}",
		"TelemetryPolicy": "{" + target + ", accessLog: {}}",
		"AccessPolicy":    "{" + target + ", allow: [{callers: [bank/web]}]}",
		"MTLSPolicy":      "{}",
		"EgressPolicy":    `{allow: [{networks: [192.0.2.0/24, "2001:db8::1"], ports: [443]}, {externalServices: [v2]}]}`,
		"ExternalService": `{hosts: [api.example], ports: [{port: 80, protocol: HTTP, tls: {}}], timeouts: {request: 1s, connect: 1s}}`,
	}
	for kind, spec := range policies {
		shop.write(west, kind, "v2", spec)
	}
	for kind := range policies {
		shop.reports(west, kind, "v2", "Accepted=True Accepted")
	}
	for _, kind := range []string{"httproutes", "trafficpolicies", "telemetrypolicies", "accesspolicies"} {
		if out := s.replica.CLI("get", kind).OK(t).Out; strings.Contains(out, "shop/") {
			t.Errorf("an object has left the cluster:\n%s", out)
		}
	}

	for spec, says := range map[string]string{
		`{allow: [{networks: [example.org]}]}`:           "declare an ExternalService",
		`{allow: [{networks: [192.0.2.1/24]}]}`:          "host bits are zero",
		`{allow: [{networks: [192.0.2.1], ports: [0]}]}`: "greater than or equal to 1",
		`{allow: [{networks: [192.0.2.1], ports: []}]}`:  "at least 1 items",
		`{allow: [{ports: [443]}]}`:                      "either networks or externalServices",
	} {
		err := try(t.Context(), s.Cluster, "egresspolicies", "{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: p}, spec: "+spec+"}")
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want an error with %q", spec, err, says)
		}
	}
	for spec, says := range map[string]string{
		`{hosts: ["*.a.example"], ports: [{port: 80, protocol: HTTP}]}`:     "a wildcard requires",
		`{hosts: [a.example], ports: [{port: 80, protocol: TCP, tls: {}}]}`: "tls requires the protocol HTTP",
	} {
		object := "{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: p}, spec: " + spec + "}"
		if err := try(t.Context(), s.Cluster, "externalservices", object); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want an error with %q", spec, err, says)
		}
	}
	exportsTheSidecarOfAPod(s, shop)
	readsAnEgressGateway(s, shop)
}

func readsAnEgressGateway(s *site, shop *fixture) {
	file := func(address string) string {
		return s.fleet.Write("gateway.yaml", "apiVersion: federator.dev/v1alpha1\nkind: EgressGateway\nmetadata: {name: partners}\n"+
			"spec: {namespaces: [shop], regions: [{name: "+west+", exitAddresses: ["+address+"]}]}")
	}
	hasReason := func(reason string) {
		s.t.Helper()
		s.kubectl("wait", "egressgateway/partners", "--timeout", soon.String(), "--for", `jsonpath={.status.conditions[0].reason}=`+reason)
	}
	shop.write(west, "ExternalService", "bank", "{hosts: [bank.example], ports: [{port: 443, protocol: TLS}], via: partners}")
	shop.reports(west, "ExternalService", "bank", "Accepted=False RefNotPermitted")
	s.kubectl("apply", "-f", file("203.0.113.7"))
	hasReason("Accepted")
	shop.reports(west, "ExternalService", "bank", "Accepted=True Accepted")
	if out := s.replica.CLI("egress", "addresses", "partners").OK(s.t).Out; out != "203.0.113.7\n" {
		s.t.Errorf("got the exit addresses %q", out)
	}

	s.kubectl("apply", "-f", file("nowhere"))
	hasReason("UnsupportedValue")
	s.kubectl("apply", "-f", file("203.0.113.7"))
	s.replica.CLI("apply", "-f", file("203.0.113.8")).OK(s.t)
	hasReason("Conflicted")
	s.replica.CLI("delete", "egressgateway", "partners").OK(s.t)
	hasReason("Accepted")
	s.kubectl("delete", "egressgateway", "partners")
	shop.reports(west, "ExternalService", "bank", "Accepted=False RefNotPermitted")
}

func exportsTheSidecarOfAPod(s *site, shop *fixture) {
	pods := s.Clients.Core.CoreV1().Pods("shop")
	s.kubectl("create", "-f", s.fleet.Write("node.yaml", "apiVersion: v1\nkind: Node\nmetadata: {name: one}"))
	pod, err := pods.Create(s.t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "web-0", Labels: map[string]string{"app": "web", inject.InjectedLabel: "true"}},
		Spec: corev1.PodSpec{
			ServiceAccountName: "web",
			NodeName:           "one",
			Tolerations:        []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			InitContainers:     []corev1.Container{{Name: inject.AgentContainer, Image: "none"}, {Name: inject.ProxyContainer, Image: "none"}},
			Containers:         []corev1.Container{{Name: "web", Image: "none"}},
		},
	}, metav1.CreateOptions{})
	must.OK(s.t, err)
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "10.0.0.1"}
	_, err = pods.UpdateStatus(s.t.Context(), pod, metav1.UpdateOptions{})
	must.OK(s.t, err)
	shop.export(west, "web")
	await.Until(shop, soon, "the export to be published", func() error {
		if out := s.replica.CLI("resolve", "shop/web", "-o", "json").Out; !strings.Contains(out, pod.Status.PodIP) {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
	// The export names no identities, so only the sidecar of its endpoint can offer mTLS.
	shop.write(west, "MTLSPolicy", "web", "{}")
	await.Until(shop, soon, "the federation to require mTLS", func() error {
		if status := fmt.Sprint(shop.get(west, "MTLSPolicy", "web").Object["status"]); !strings.Contains(status, "required in all regions") {
			return fmt.Errorf("found %s", status)
		}
		return nil
	})
}
