//go:build e2e && linux

package clusters

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/restmapper"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
)

// root is the checkout, from here.
const root = "../.."

// install installs federator in a cluster of [threeRegions]. eu-central gets sidecars, from the command install.
func (f *federation) install(ctx context.Context, c *cluster, without ...string) error {
	if c.name != "eu-central" {
		return c.install(ctx, without...)
	}
	_, err := f.federator(ctx, "install", "--context", c.context, "--region", c.name, "--sidecars", "--sidecar-envoy-image", envoyImage)
	return err
}

// install applies what deploy/clusters holds for a cluster. us-west also gets sidecars and ingress.
// It leaves out the Deployments that are named.
func (c *cluster) install(ctx context.Context, without ...string) error {
	overlay := "testdata/sidecars/" + c.name
	if c.name == "asia-east" {
		overlay = root + "/deploy/clusters/" + c.name
	}
	if c.name == "us-west" {
		if err := c.installGatewayAPI(ctx, "standard"); err != nil {
			return err
		}
	}
	for _, folder := range []string{root + "/deploy/clusters/crds", overlay} {
		objects, err := kustomize(ctx, folder)
		if err != nil {
			return err
		}
		objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
			return o.GetKind() == "Deployment" && slices.Contains(without, o.GetName())
		})
		if err := c.apply(ctx, objects); err != nil {
			return err
		}
	}
	return nil
}

// kustomize returns what it builds of a folder.
func kustomize(ctx context.Context, dir string) ([]*unstructured.Unstructured, error) {
	cmd := exec.CommandContext(ctx, "go", "run", "-modfile="+root+"/tools/go.mod", "sigs.k8s.io/kustomize/kustomize/v5", "build", dir)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("kustomize build %s: %w", dir, err)
	}
	out = bytes.ReplaceAll(out, []byte("federator.dev/federator:-set-your-image"), []byte(imageRepository+":dev"))
	var objects []*unstructured.Unstructured
	for part := range bytes.SplitSeq(out, []byte("\n---\n")) {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal(part, &o.Object); err != nil {
			return nil, fmt.Errorf("what kustomize built of %s: %w", dir, err)
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// apply applies objects server-side, and waits for what definitions define.
func (c *cluster) apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Core.Discovery()))
	for _, o := range objects {
		kind := o.GroupVersionKind()
		mapping, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
		if err != nil {
			return err
		}
		resource := c.dynamic.Resource(mapping.Resource)
		options := metav1.ApplyOptions{FieldManager: "federator-clusters", Force: true}
		if o.GetNamespace() != "" {
			_, err = resource.Namespace(o.GetNamespace()).Apply(ctx, o.GetName(), o, options)
		} else {
			_, err = resource.Apply(ctx, o.GetName(), o, options)
		}
		if err != nil {
			return fmt.Errorf("apply %s %s: %w", kind.Kind, o.GetName(), err)
		}
		if kind.Kind != "CustomResourceDefinition" {
			continue
		}
		err = controlplane.Until(ctx, time.Minute, o.GetName()+" to be established", func(ctx context.Context) error {
			now, err := resource.Get(ctx, o.GetName(), metav1.GetOptions{})
			if err != nil {
				return err
			}
			return controlplane.Established(now)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// letEnforcerEditWebhook removes the webhook's opt-out, which release 0.5.0 did not have, and waits until the cluster's
// admissions enforcer has edited it.
func (c *cluster) letEnforcerEditWebhook(t *testing.T) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}}}`, controlplane.EnforcerOptOut)
	eventually(t, time.Minute, "the admissions enforcer to edit the webhook", func(ctx context.Context) error {
		configurations := c.Core.AdmissionregistrationV1().MutatingWebhookConfigurations()
		found, err := configurations.Patch(ctx, inject.ConfigurationName, types.MergePatchType, patch, metav1.PatchOptions{})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(found.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == controlplane.AdmissionsEnforcer }) {
			return errors.New("it manages no field")
		}
		return nil
	})
}
