//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

func TestInjectedPodsUseMTLSAndFollowARoute(t *testing.T) {
	f := needWorld(t)
	s, west, central := newShop(t, f, "injected"), f.cluster("us-west"), f.cluster("eu-central")
	here := west.injectedSpace(t, s.namespace)
	central.injectedSpace(t, s.namespace)
	t.Cleanup(func() { // before the namespaces are deleted
		must.OK(t, f.each(context.Background(), s.clear))
	})
	s.open(west, "web", 1)
	s.open(central, "web-v2", 1)
	client := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "client"}, Spec: controlplane.SteadyWorkloadSpec()}
	_, err := west.Core.CoreV1().Pods(s.namespace).Create(t.Context(), client, metav1.CreateOptions{})
	must.OK(t, err)
	if client = here.ready("client"); !inject.Has(client) {
		t.Fatalf("the client has no sidecar: it is %s", stateOf(client))
	}
	answers := func(url, pod string) {
		t.Helper()
		eventually(t, time.Minute, url+" to be answered by "+pod, func(ctx context.Context) error {
			found, err := controlplane.Fetch(ctx, client.Status.PodIP, url)
			if err == nil && !strings.HasPrefix(found, pod) {
				err = fmt.Errorf("found %q", found)
			}
			return err
		})
	}
	run := func(args ...string) error {
		_, err := f.federator(context.Background(), append(args, "--context", west.context)...)
		return err
	}
	local, federated, canary := "http://web."+s.namespace, "http://"+s.address(west, "web"), "http://"+s.address(west, "web-v2")
	answers(local, "web-us-west-")

	// A caller without a sidecar is served until the ports are strict. After that, only mTLS can explain an answer.
	for service, url := range map[string]string{"web": local, "web-v2": canary} {
		eventually(t, time.Minute, "a plaintext call of "+service, func(ctx context.Context) error { return west.expect(ctx, url, service) })
		must.OK(t, run("mtls", "require", s.namespace+"/"+service, "--force"))
		t.Cleanup(func() { must.OK(t, run("mtls", "delete", s.namespace+"/"+service)) })
		eventually(t, time.Minute, "plaintext to be refused by "+service, func(ctx context.Context) error {
			if _, err := west.fetch(ctx, url); err == nil {
				return errors.New("it is answered")
			}
			return nil
		})
	}
	answers(local, "web-us-west-")
	answers(federated, "web-us-west-")

	route := filepath.Join(t.TempDir(), "route.yaml")
	must.OK(t, os.WriteFile(route, fmt.Appendf(nil, `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web, namespace: %s}
spec:
  parentRefs: [{group: "", kind: Service, name: web}]
  rules:
    - matches: [{queryParams: [{name: version, value: "2"}]}]
      backendRefs: [{name: web-v2, port: 80}]
    - backendRefs: [{name: web, port: 80}]
`, s.namespace), 0o600))
	must.OK(t, run("apply", "-f", route))
	t.Cleanup(func() { must.OK(t, run("delete", "httproute", s.namespace+"/web")) })
	answers(federated+"/?version=2", "web-v2-eu-central-")
	answers(federated, "web-us-west-")

	// Load reports have no latencies, so these have come through the pod's agent.
	eventually(t, time.Minute, "the latencies of the client's calls", func(ctx context.Context) error {
		top, err := f.federator(ctx, "top", s.namespace+"/web", "--once", "--window", "5m", "--context", west.context)
		if err == nil && !regexp.MustCompile(`\d(ms|µs)`).MatchString(top) {
			err = fmt.Errorf("found\n%s", top)
		}
		return err
	})
}
