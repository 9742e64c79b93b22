//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/proxyrules"
	"github.com/federator/federator/test/support/requests"
)

// The Deployments of each cluster of a provider. All but plainCaller have sidecars.
const (
	webServer      = "web"
	plainCaller    = "plain"
	injectedCaller = "injected"
)

// portableDeployment is a Deployment as a user of OpenShift would write it, without a user ID.
const portableDeployment = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: %[1]s-%[2]s}, spec: {selector: {matchLabels: {app: %[1]s}}, template: {
  metadata: {labels: {app: %[1]s, %[3]s}},
  spec: {nodeSelector: {kubernetes.io/hostname: %[4]s}, terminationGracePeriodSeconds: 1, containers: [{name: app, image: %[5]q, args: [serve],
    readinessProbe: {httpGet: {path: /ready, port: %[6]d}, periodSeconds: 1, timeoutSeconds: 5}}]}}}}`

// startApplications runs and exports the Service web, whose port 80 leads to port 8080, and runs its callers. In a
// cluster with two nodes, the callers are on one and the server on the other.
func (h hosted) startApplications() {
	policy := filepath.Join(h.dir, "policy.yaml")
	must.OK(h.T, os.WriteFile(policy, []byte(requests.PolicyDocument("default", "{ramp: 1s}")), 0o600))
	h.command(h.clusters[0], "apply", "-f", policy)
	for _, c := range h.clusters {
		c.injectedSpace(h.T, h.namespace)
		nodes := c.real.NodeNames()
		deploy := func(name, labels, node string) {
			h.apply(c, fmt.Sprintf(portableDeployment, name, c.name, labels, node, controlplane.WorkloadImage, controlplane.WorkloadPort))
		}
		deploy(webServer, "", nodes[len(nodes)-1])
		deploy(injectedCaller, "", nodes[0])
		deploy(plainCaller, inject.InjectLabel+": "+inject.Disabled, nodes[0])
		h.apply(c, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {selector: {app: %[1]s}, ports: [{name: http, port: 80, targetPort: %d}]}}`,
			webServer, controlplane.WorkloadPort))
		h.succeeds("exported", "export "+webServer+" -n "+h.namespace+" --context "+c.context)
	}
	for _, c := range h.clusters {
		for _, name := range []string{webServer, plainCaller, injectedCaller} {
			pod := space{h.T, c, h.namespace}.ready(h.pod(c, name).Name)
			if inject.Has(pod) != (name != plainCaller) {
				h.Fatalf("pod %s has the wrong containers: it is %s", pod.Name, stateOf(pod))
			}
		}
	}
}

// pod returns the pod of one of these Deployments.
func (h hosted) pod(c *cluster, name string) (pod *corev1.Pod) {
	h.Helper()
	eventually(h.T, 2*time.Minute, "a pod of "+name+" in "+c.name, func(ctx context.Context) error {
		list, err := c.Core.CoreV1().Pods(h.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + name})
		if err != nil || len(list.Items) != 1 {
			return errors.Join(err, errors.New("want exactly one"))
		}
		pod = &list.Items[0]
		return nil
	})
	return pod
}

// callAndFailOver expects each cluster's callers to use its own server, and the other network while that is not ready.
func (h hosted) callAndFailOver() {
	for i, c := range h.clusters {
		other := h.clusters[1-i]
		h.answeredBy(c, c, plainCaller, injectedCaller)
		h.whileNotReady(c, func() {
			h.answeredBy(c, other, plainCaller, injectedCaller)
			h.proxiesLeadTo(c, other)
		})
		h.answeredBy(c, c, plainCaller, injectedCaller)
		h.proxiesLeadTo(c, c)
	}
}

// shareTrafficBetweenNetworks gives both clusters half of the traffic, so that an import would list a pod and a lane.
func (h hosted) shareTrafficBetweenNetworks() {
	policy := filepath.Join(h.dir, "weights.yaml")
	spec := fmt.Sprintf("{weights: [{place: %s, weight: 1}, {place: %s, weight: 1}]}", h.clusters[0].name, h.clusters[1].name)
	text := requests.PolicyDocument(h.namespace+"/"+webServer, spec)
	must.OK(h.T, os.WriteFile(policy, []byte(text), 0o600))
	h.command(h.clusters[0], "apply", "-f", policy)
	for _, c := range h.clusters {
		eventually(h.T, time.Minute, "the import in "+c.name+" to follow the weights", func(ctx context.Context) error {
			i, err := c.MCS.MulticlusterV1beta1().ServiceImports(h.namespace).Get(ctx, webServer, metav1.GetOptions{})
			if err == nil && !strings.Contains(i.Annotations[imports.AnnotationShares], `"wanted":50`) {
				err = fmt.Errorf("it has the shares %s", i.Annotations[imports.AnnotationShares])
			}
			return err
		})
		h.proxiesLeadTo(c, h.clusters...)
	}
	h.command(h.clusters[0], "delete", "policy", h.namespace+"/"+webServer)
}

// proxiesLeadTo applies the rules of the provider's proxies and of Envoy Gateway to a cluster's import. It waits until each
// finds a backend, and the servers of the given clusters answer at all of them.
func (h hosted) proxiesLeadTo(from *cluster, to ...*cluster) {
	h.Helper()
	caller := h.pod(from, plainCaller).Status.PodIP
	try := func(ctx context.Context, backends []netip.AddrPort) error {
		if len(backends) == 0 {
			return errors.New("it has no backend")
		}
		for _, backend := range backends {
			got, err := from.real.Fetch(ctx, caller, "http://"+backend.String())
			if !slices.ContainsFunc(to, func(c *cluster) bool { return strings.HasPrefix(got, webServer+"-"+c.name+"-") }) {
				return errors.Join(err, fmt.Errorf("its backend %s answered %q", backend, got))
			}
		}
		return nil
	}
	for _, rule := range append([]proxyrules.Rule{proxyrules.EnvoyGateway()}, h.providers[from].profile.OtherProxies...) {
		eventually(h.T, 30*time.Second, rule.Name+" to read the import in "+from.name, func(ctx context.Context) error {
			list, err := from.Core.DiscoveryV1().EndpointSlices(h.namespace).List(ctx, metav1.ListOptions{
				LabelSelector: imports.LabelImport + "=" + webServer,
			})
			if err != nil {
				return err
			}
			var all []*discoveryv1.EndpointSlice
			for i := range list.Items {
				all = append(all, &list.Items[i])
			}
			for _, backends := range rule.Backends(all, "http") {
				err = errors.Join(err, try(ctx, backends))
			}
			return err
		})
	}
}

// whileNotReady does something while the server of a cluster fails its readiness probe.
func (h hosted) whileNotReady(c *cluster, do func()) {
	// The pod is told through its own loopback, which stays open when its port requires mTLS.
	setReady := func(ready bool) {
		pod := h.pod(c, webServer)
		_, err := c.execIn(h.Context(), h.namespace, pod.Name, "app", "/program", "ready", fmt.Sprint(ready))
		must.OK(h.T, err)
	}
	setReady(false)
	do()
	setReady(true)
}

// answeredBy waits until many calls in a row, by the clusterset name, reach the server of a cluster.
func (h hosted) answeredBy(from, by *cluster, callers ...string) {
	h.Helper()
	for _, caller := range callers {
		address := h.pod(from, caller).Status.PodIP
		eventually(h.T, 2*time.Minute, fmt.Sprintf("the %s pod in %s to be answered by %s", caller, from.name, by.name), func(ctx context.Context) error {
			for range calls {
				got, err := from.real.Fetch(ctx, address, "http://"+h.name(webServer))
				if err != nil {
					return err
				}
				if !strings.HasPrefix(got, webServer+"-"+by.name+"-") {
					return fmt.Errorf("%s answered", got)
				}
			}
			return nil
		})
	}
}

// refused waits until a call by the clusterset name fails.
func (h hosted) refused(from *cluster, caller string) {
	h.Helper()
	address := h.pod(from, caller).Status.PodIP
	eventually(h.T, 2*time.Minute, fmt.Sprintf("a call of the %s pod in %s to fail", caller, from.name), func(ctx context.Context) error {
		if got, err := from.real.Fetch(ctx, address, "http://"+h.name(webServer)); err == nil {
			return fmt.Errorf("%s answered", got)
		}
		return nil
	})
}

// requireMTLS shows that the injected pods are captured: once the servers refuse plaintext, only mTLS explains an answer.
func (h hosted) requireMTLS() {
	h.command(h.clusters[0], "mtls", "require", h.namespace+"/"+webServer, "--force")
	for _, c := range h.clusters {
		h.refused(c, plainCaller)
	}
	for i, c := range h.clusters {
		h.whileNotReady(c, func() { h.answeredBy(c, h.clusters[1-i], injectedCaller) })
		h.answeredBy(c, c, injectedCaller)
	}
	h.command(h.clusters[0], "mtls", "delete", h.namespace+"/"+webServer)
}
