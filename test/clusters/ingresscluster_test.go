//go:build e2e && linux

package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/install"
	"github.com/federator/federator/test/support/must"
)

// installIngress installs one replica with ingress.
func (f *federation) installIngress(t *testing.T, c *cluster) {
	t.Helper()
	_, err := f.federator(t.Context(), "install", "--context", c.context, "--trust-domain", trustDomain,
		"--recovery-key-file", t.TempDir()+"/recovery.key", "--replicas", "1", "--ingress", "--ingress-envoy-image", envoyImage)
	must.OK(t, err)
}

// installGatewayAPI applies the CRDs of a channel. They have the version of the conformance suite, which accepts no other.
func (c *cluster) installGatewayAPI(ctx context.Context, channel string) error {
	var module struct{ Dir string }
	out, err := exec.CommandContext(ctx, "go", "-C", root+"/test/conformance", "mod", "download", "-json", "sigs.k8s.io/gateway-api").Output()
	if err == nil {
		err = json.Unmarshal(out, &module)
	}
	if err != nil {
		return fmt.Errorf("download the Gateway API's module: %w", err)
	}
	files, err := filepath.Glob(filepath.Join(module.Dir, "config/crd", channel, gateway.GroupName+"_*s.yaml"))
	if err != nil {
		return err
	}
	var crds []*unstructured.Unstructured
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		objects, err := install.Objects(text)
		if err != nil {
			return err
		}
		if objects[0].GetKind() == "CustomResourceDefinition" {
			crds = append(crds, &objects[0])
		}
	}
	return c.apply(ctx, crds)
}

// useSmallGateways waits for the GatewayClass, and gives it parameters with which many Gateways fit on one small node.
func (c *cluster) useSmallGateways(t *testing.T) {
	t.Helper()
	space{t, c, namespace}.apply(`{apiVersion: v1, kind: ConfigMap, metadata: {name: small},
  data: {replicas: "1", concurrency: "1", drainSeconds: "1", cpuRequest: 10m, memoryRequest: 32Mi}}`)
	classes := c.dynamic.Resource(schema.GroupVersion(gateway.GroupVersion).WithResource("gatewayclasses"))
	patch := fmt.Appendf(nil, `{"spec":{"parametersRef":{"group":"","kind":"ConfigMap","namespace":%q,"name":"small"}}}`, namespace)
	eventually(t, 2*time.Minute, "the GatewayClass to be accepted", func(ctx context.Context) error {
		object, err := classes.Patch(ctx, ingress.ClassName, types.MergePatchType, patch, metav1.PatchOptions{})
		if err != nil {
			return err
		}
		var class gateway.GatewayClass
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &class)
		if err == nil && !meta.IsStatusConditionTrue(class.Status.Conditions, "Accepted") {
			err = fmt.Errorf("found %v", class.Status.Conditions)
		}
		return err
	})
}

// gatewayWith waits until a condition of a Gateway's latest generation has a reason, and returns the Gateway.
func (s space) gatewayWith(name string, condition gateway.GatewayConditionType, reason gateway.GatewayConditionReason) (g gateway.Gateway) {
	s.Helper()
	gateways := s.dynamic.Resource(schema.GroupVersion(gateway.GroupVersion).WithResource("gateways")).Namespace(s.namespace)
	eventually(s.T, 3*time.Minute, fmt.Sprintf("Gateway %s to have the reason %s", name, reason), func(ctx context.Context) error {
		object, err := gateways.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		g = gateway.Gateway{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &g); err != nil {
			return err
		}
		c := meta.FindStatusCondition(g.Status.Conditions, string(condition))
		if c == nil || c.Reason != string(reason) || c.ObservedGeneration != g.Generation {
			return fmt.Errorf("found %v", c)
		}
		return nil
	})
	return g
}

// programmed waits until a Gateway is programmed, and returns its address.
func (s space) programmed(name string) string {
	s.Helper()
	return s.gatewayWith(name, gateway.GatewayConditionProgrammed, gateway.GatewayReasonProgrammed).Status.Addresses[0].Value
}
