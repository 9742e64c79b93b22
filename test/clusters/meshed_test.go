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
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// meshed is a shop whose pods have nothing but what "federator mesh" adds. In each cluster frontend
// calls checkout by proxyless gRPC, and web calls itself by HTTP from Envoy to Envoy. Both
// services require mTLS.
type meshed struct {
	*shop
	services []string
	clients  []client
}

// client calls five times a second, one call at a time.
type client struct {
	kind string
	in   *cluster
	// calls returns for each call so far the cluster that answered, or "failed: " and why.
	calls func() []string
}

const servedAt = 9000

func newMeshed(t *testing.T, f *federation, namespace string) *meshed {
	controlplane.NeedPodCertificates(t)
	m := &meshed{shop: newShop(t, f, namespace), services: []string{"checkout"}}
	for _, c := range m.clusters {
		m.deploy(c, "checkout", controlplane.ExampleImage, "serve", fmt.Sprint(":", servedAt))
		m.deploy(c, "frontend", controlplane.ExampleImage, "call", "xds:///checkout."+namespace)
		m.offer(c, "checkout", servedAt)
	}
	// What is printed for one cluster is applied in the others.
	printed := filepath.Join(m.dir, namespace+".yaml")
	must.OK(t, os.WriteFile(printed, []byte(m.mesh(m.clusters[0], "checkout")), 0o600))
	m.mesh(m.clusters[0], "checkout", "--apply")
	for _, c := range m.clusters[1:] {
		m.kubectl(c, "apply", "--server-side", "--field-manager", "federator-mesh", "-f", printed)
	}
	m.require("checkout", "frontend")
	for i, c := range m.clusters {
		m.mesh(c, "frontend", "--apply", "--language", []string{"go", "java", "go"}[i]) // by the relay
		m.pods(c, "checkout", 1)
		m.pods(c, "frontend", 1)
	}
	m.addEnvoys()
	for _, c := range m.clusters {
		m.clients = append(m.clients, m.grpcClient(c))
	}
	m.reach(own())
	return m
}

func (m *meshed) addEnvoys() {
	m.services = append(m.services, "web")
	for _, c := range m.clusters {
		m.deploy(c, "web", controlplane.WorkloadImage, "serve")
		m.offer(c, "web", controlplane.WorkloadPort) // mesh points it at Envoy
		m.mesh(c, "web", "--apply", "--envoy", "--image", envoyImage, "--serve", fmt.Sprintf("0.0.0.0:%d=%d", servedAt, controlplane.WorkloadPort), "--forward", "8000=web."+m.namespace)
		m.pods(c, "web", 1)
	}
	m.require("web", "web")
	for _, c := range m.clusters {
		m.clients = append(m.clients, m.envoyClient(c))
	}
}

// deploy makes a Deployment without pods, which knows nothing of federator.
func (m *meshed) deploy(c *cluster, name, image string, args ...string) {
	m.apply(c, fmt.Sprintf(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: %s}}`, name))
	m.apply(c, fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: %[1]s}, spec: {replicas: 0, selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}},
  spec: {serviceAccountName: %[1]s, hostname: %s, terminationGracePeriodSeconds: 1, securityContext: {runAsUser: 1000}, containers: [{name: app, image: %q, args: ["%s"]}]}}}}`, name, c.name, image, strings.Join(args, `", "`)))
}

func (m *meshed) offer(c *cluster, name string, targetPort int) {
	m.apply(c, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {selector: {app: %[1]s}, ports: [{port: 80, targetPort: %d}]}}`, name, targetPort))
	m.export(c, name)
	if c == m.clusters[0] {
		m.apply(c, fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: %[1]s}, spec: {service: %[1]s, regionOrder: [asia-east, eu-central, us-west], ramp: 1s}}`, name))
	}
}

func (m *meshed) mesh(c *cluster, name string, flags ...string) string {
	m.Helper()
	return m.command(c, append([]string{"mesh", name, "-n", m.namespace}, flags...)...)
}

func (m *meshed) require(service, caller string) {
	m.command(m.clusters[0], "mtls", "require", m.namespace+"/"+service, "--allow", m.namespace+"/"+caller)
}

func (m *meshed) kubectl(c *cluster, args ...string) string {
	m.Helper()
	out, err := m.world.Kubectl(m.Context(), c.name, append([]string{"-n", m.namespace}, args...)...)
	must.OK(m.T, err)
	return out
}

func (m *meshed) pods(c *cluster, deployment string, n int) {
	_, err := c.Core.AppsV1().Deployments(m.namespace).Patch(m.Context(), deployment, "application/merge-patch+json", fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, n), metav1.PatchOptions{})
	must.OK(m.T, err)
}

// running waits for the one pod of a Deployment.
func (m *meshed) running(c *cluster, deployment string) (name, address string) {
	m.Helper()
	eventually(m.T, 3*time.Minute, deployment+" in "+c.name+" to run", func(ctx context.Context) error {
		found, err := c.Core.CoreV1().Pods(m.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + deployment})
		if err != nil || len(found.Items) != 1 {
			return errors.Join(errors.New("expected one pod"), err)
		}
		p := found.Items[0]
		name, address = p.Name, p.Status.PodIP
		if len(p.Status.ContainerStatuses) == 0 || !p.Status.ContainerStatuses[0].Ready {
			return fmt.Errorf("found %+v", p.Status)
		}
		return nil
	})
	return name, address
}

// grpcClient reads the log of the cluster's frontend.
func (m *meshed) grpcClient(c *cluster) client {
	pod, _ := m.running(c, "frontend")
	return m.grpcPod(c, m.namespace, pod, "app")
}

func (m *meshed) grpcPod(c *cluster, namespace, pod, container string) client {
	return client{"gRPC", c, func() (calls []string) {
		var output string
		m.until(c, "the log of "+pod, func(ctx context.Context) (err error) {
			output, err = c.containerLog(ctx, namespace, pod, container, 100_000)
			return err
		})
		for line := range strings.Lines(output) {
			at, _ := netip.ParseAddrPort(strings.TrimSuffix(line, " as "+m.spiffeID()+"\n"))
			if i := slices.IndexFunc(m.clusters, func(c *cluster) bool { return c.real.Pods().Contains(at.Addr()) }); i >= 0 {
				line = m.clusters[i].name
			}
			calls = append(calls, line)
		}
		return calls
	}}
}

// envoyClient has the cluster's web call until the test ends.
func (m *meshed) envoyClient(c *cluster) client {
	_, address := m.running(c, "web")
	var mu sync.Mutex
	var calls []string
	var calling sync.WaitGroup
	m.Cleanup(calling.Wait)
	calling.Go(func() {
		for wait.For(m.Context(), 200*time.Millisecond) {
			by, err := controlplane.Fetch(m.Context(), address, "http://127.0.0.1:8000")
			if err != nil {
				by = "failed: " + err.Error()
			}
			mu.Lock()
			calls = append(calls, by)
			mu.Unlock()
		}
	})
	return client{"Envoy", c, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(calls)
	}}
}

// reach waits until the last calls of each cluster's clients (key) went to a cluster (value).
func (m *meshed) reach(want map[string]string) {
	m.Helper()
	for _, c := range m.clients {
		m.reaches(c, want[c.in.name])
	}
}

func (m *meshed) reaches(c client, want string) {
	m.Helper()
	const inARow = 10
	eventually(m.T, 3*time.Minute, fmt.Sprintf("%s in %s to call %s", c.kind, c.in.name, want), func(context.Context) error {
		calls := c.calls()
		if last := calls[max(0, len(calls)-inARow):]; !slices.Equal(last, slices.Repeat([]string{want}, inARow)) {
			return fmt.Errorf("found %q", slices.Compact(last))
		}
		return nil
	})
}

// losing does something while at most so many calls of each client fail.
func (m *meshed) losing(most int, what string, do func()) {
	m.Helper()
	var before []int
	for _, c := range m.clients {
		before = append(before, len(c.calls()))
	}
	do()
	all, lost := 0, 0
	for i, c := range m.clients {
		calls := c.calls()[before[i]:]
		all += len(calls)
		failed := slices.DeleteFunc(calls, func(by string) bool { return !strings.HasPrefix(by, "failed") })
		lost += len(failed)
		if len(failed) > most {
			m.Errorf("%s: %s in %s: expected at most %d failed calls, found %q", what, c.kind, c.in.name, most, failed)
		}
	}
	m.Logf("%s: %d calls, %d failed", what, all, lost)
}
