package keeping

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/replica/v1alpha1"
)

func policiesOf(c *laptop.Cluster, namespace string) dynamic.ResourceInterface {
	return c.Dynamic.Resource(v1alpha1.GroupVersion().WithResource(v1alpha1.ResourceResolutionPolicies)).Namespace(namespace)
}

// SingleWriterPolicy returns the cluster's ResolutionPolicy for a Service, or a new one, with singleWriter set. It changes nothing.
func SingleWriterPolicy(ctx context.Context, c *laptop.Cluster, namespace, name string) (*unstructured.Unstructured, error) {
	list, err := policiesOf(c, namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("context %s: list the ResolutionPolicies of namespace %s: %w", c.Context, namespace, err)
	}
	policy := &unstructured.Unstructured{}
	spec := map[string]any{"service": name}
	policy.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ResolutionPolicy"))
	policy.SetNamespace(namespace)
	policy.SetName(name)
	for _, have := range list.Items {
		switch its, _, _ := unstructured.NestedMap(have.Object, "spec"); {
		case its["service"] == name:
			policy.SetName(have.GetName())
			spec = its
		case have.GetName() == name:
			return nil, fmt.Errorf("context %s: ResolutionPolicy %s/%s is that of another Service; rename it", c.Context, namespace, name)
		}
	}
	spec["singleWriter"] = true
	policy.Object["spec"] = spec
	return policy, nil
}

// SetSingleWriter applies the result of [SingleWriterPolicy].
func SetSingleWriter(ctx context.Context, c *laptop.Cluster, namespace, name string) error {
	policy, err := SingleWriterPolicy(ctx, c, namespace, name)
	if err != nil {
		return err
	}
	options := metav1.ApplyOptions{FieldManager: imports.FieldManager + "-cli", Force: true}
	if _, err := policiesOf(c, namespace).Apply(ctx, policy.GetName(), policy, options); err != nil {
		return fmt.Errorf("context %s: apply the ResolutionPolicy of %s/%s: %w", c.Context, namespace, name, err)
	}
	return nil
}
