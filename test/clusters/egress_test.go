//go:build e2e

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// podsLeaveThroughAnEgressGateway calls a server on the node's own network, which is outside for a sidecar. Nothing keeps a pod from
// calling it directly, so each failure shows that the call has not.
func podsLeaveThroughAnEgressGateway(t *testing.T, f *federation, c *cluster) {
	requireWorld(t)
	outside := c.plainSpace(t, "partner")
	const pod = "{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {hostNetwork: %t, " +
		"containers: [{name: app, image: %q, imagePullPolicy: Never, args: [serve], readinessProbe: {httpGet: {path: /ready, port: %d}}}]}}"
	outside.apply(pod, "partner", true, controlplane.WorkloadImage, controlplane.WorkloadPort)
	partner := outside.ready("partner").Status.PodIP
	s := setup{c.injectedSpace(t, "leaving"), f}
	s.apply(pod, "caller", false, controlplane.WorkloadImage, controlplane.WorkloadPort)
	caller := s.ready("caller").Status.PodIP
	calls := func(what string, succeed bool) {
		t.Helper()
		eventually(t, 2*time.Minute, what, func(ctx context.Context) error {
			for range 5 {
				_, err := s.real.Fetch(ctx, caller, fmt.Sprintf("http://%s:%d/", partner, controlplane.WorkloadPort))
				if (err == nil) != succeed {
					return errors.Join(err, errors.New("a call had the other outcome"))
				}
			}
			return nil
		})
	}
	applyGateway := func(allowed string) {
		file := filepath.Join(t.TempDir(), "gateway.yaml")
		must.OK(t, os.WriteFile(file, fmt.Appendf(nil, "{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: exit}, spec: "+
			"{namespaces: [leaving], regions: [{name: us-west, exitAddresses: [%q]}], allowedNetworks: [%s]}}", partner, allowed), 0o600))
		s.expect("egressgateway/exit", "apply", "-f", file)
	}
	calls("direct calls to work", true)
	s.apply("{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: partner}, "+
		"spec: {hosts: [partner.example], networks: [%q], ports: [{port: %d, protocol: TCP}], via: exit}}", partner, controlplane.WorkloadPort)
	calls("calls to fail without a gateway", false)

	s.expect("applied Deployment "+gateway.Account, "install", "--egress-gateway", "--egress-replicas", "1", "--egress-envoy-image", envoyImage)
	s.expect("up to date", "install", "--dry-run")
	applyGateway(fmt.Sprintf("%q", partner))
	calls("calls to pass the gateway", true)
	// Sidecars try the only Envoy even before the kubelet has found it ready, and explain counts it only afterwards.
	eventually(t, time.Minute, "explain to name the exit", func(ctx context.Context) error {
		out, err := s.run(ctx, "explain", "leaving/caller", fmt.Sprint("partner.example:", controlplane.WorkloadPort))
		if !strings.Contains(out, "egressgateway/exit in us-west") {
			return errors.Join(err, errors.New(out))
		}
		return err
	})
	applyGateway("")
	calls("the gateway to refuse the node's private address", false)
	applyGateway(fmt.Sprintf("%q", partner))
	calls("calls to pass the gateway again", true)

	s.expect("deleted Deployment "+gateway.Account, "install", "--egress-gateway=false")
	calls("calls to fail without Envoys", false)
	if left, err := components.EgressObjects(t.Context(), s.Core, namespace); err != nil || len(left) > 0 {
		t.Errorf("these objects are left: %v, %v", left, err)
	}
	s.kubectl("-n", "leaving", "delete", "externalservice", "partner")
	s.expect("egressgateway/exit", "delete", "egressgateway", "exit")
}
