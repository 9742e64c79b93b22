//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/sidecar/inject"
	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/test/controlplane"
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
	must.OK(h.T, os.WriteFile(policy, []byte("kind: Policy\nname: default\nspec: {ramp: 1s}\n"), 0o600))
	h.command(h.clusters[0], "policy", "apply", "-f", policy)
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
		h.whileNotReady(c, func() { h.answeredBy(c, other, plainCaller, injectedCaller) })
		h.answeredBy(c, c, plainCaller, injectedCaller)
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
