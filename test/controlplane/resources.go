package controlplane

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"

	"github.com/federator/federator/replica/v1alpha1"
)

// Resources is a typed client of one of federator's kinds, in one namespace.
type Resources[T any] struct {
	client dynamic.ResourceInterface
	kind   string
}

// ResolutionPolicies returns the administrator's client of that kind.
func (c *Cluster) ResolutionPolicies(namespace string) Resources[v1alpha1.ResolutionPolicy] {
	client := c.Dynamic.Resource(v1alpha1.GroupVersion().WithResource(v1alpha1.ResourceResolutionPolicies)).Namespace(namespace)
	return Resources[v1alpha1.ResolutionPolicy]{client, v1alpha1.KindResolutionPolicy}
}

// Drills returns the administrator's client of that kind.
func (c *Cluster) Drills(namespace string) Resources[v1alpha1.Drill] {
	client := c.Dynamic.Resource(v1alpha1.GroupVersion().WithResource(v1alpha1.ResourceDrills)).Namespace(namespace)
	return Resources[v1alpha1.Drill]{client, v1alpha1.KindDrill}
}

// Get reads an object.
func (r Resources[T]) Get(ctx context.Context, name string, options metav1.GetOptions) (*T, error) {
	return typed[T](r.client.Get(ctx, name, options))
}

// Create returns the object as the API server has stored it.
func (r Resources[T]) Create(ctx context.Context, object *T, options metav1.CreateOptions) (*T, error) {
	return typed[T](r.client.Create(ctx, r.untyped(object), options))
}

// Update returns the object as the API server has stored it.
func (r Resources[T]) Update(ctx context.Context, object *T, options metav1.UpdateOptions) (*T, error) {
	return typed[T](r.client.Update(ctx, r.untyped(object), options))
}

// UpdateStatus returns the object as the API server has stored it.
func (r Resources[T]) UpdateStatus(ctx context.Context, object *T, options metav1.UpdateOptions) (*T, error) {
	return typed[T](r.client.UpdateStatus(ctx, r.untyped(object), options))
}

// Delete deletes an object.
func (r Resources[T]) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	return r.client.Delete(ctx, name, options)
}

func (r Resources[T]) untyped(object *T) *unstructured.Unstructured {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // the types have only JSON values
	u := &unstructured.Unstructured{Object: fields}
	u.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(r.kind))
	return u
}

func typed[T any](u *unstructured.Unstructured, err error) (*T, error) {
	object := new(T)
	if err != nil {
		return object, err
	}
	return object, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, object)
}
