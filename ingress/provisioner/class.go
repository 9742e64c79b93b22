package provisioner

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
)

// ensureClass creates the GatewayClass [ingress.ClassName] if it is missing. The manifests cannot have it, because its
// CRD may come later. Its owner is the controller's ClusterRole, so that it goes with the installation.
func (c *Controller) ensureClass(ctx context.Context) error {
	key := compile.Key{Kind: compile.GatewayClass, Name: traffic.Name{Name: ingress.ClassName}}
	const resource = "gatewayclasses"
	if _, lacking := c.API.Lacking(resource); lacking != nil || c.feed.Object(key) != nil {
		return nil
	}
	role, err := c.Core.RbacV1().ClusterRoles().Get(ctx, ingress.ControllerRole, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("find the owner of GatewayClass %s: %w", ingress.ClassName, err)
	}
	class := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"controllerName": ingress.ControllerName}}}
	class.SetGroupVersionKind(schema.GroupVersion(gateway.GroupVersion).WithKind(string(key.Kind)))
	class.SetName(ingress.ClassName)
	class.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole", Name: role.Name, UID: role.UID}})
	options := metav1.CreateOptions{FieldManager: ingress.FieldManager}
	_, err = c.Dynamic.Resource(schema.GroupVersion(gateway.GroupVersion).WithResource(resource)).Create(ctx, class, options)
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("create GatewayClass %s: %w", ingress.ClassName, err)
	}
	return nil
}
