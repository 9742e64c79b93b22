// Package components reads the settings of the optional parts of an installation, and finds and deletes their objects.
package components

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Object is one that exists only for an optional part.
type Object struct {
	Kind, Name string
	metav1.Object
	delete func(context.Context, string, metav1.DeleteOptions) error
}

func (o Object) String() string { return o.Kind + " " + o.Name }

// IsWebhook reports whether the object is a webhook configuration, which must be deleted while replicas still serve it.
func (o Object) IsWebhook() bool { return o.Kind == "MutatingWebhookConfiguration" }

// Delete deletes the object, unless it is gone already.
func (o Object) Delete(ctx context.Context) error {
	if err := o.delete(ctx, o.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s: %w", o, err)
	}
	return nil
}

// getter reads one object.
type getter func(context.Context) (Object, error)

type typedClient[T metav1.Object] interface {
	Get(context.Context, string, metav1.GetOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}

// getterOf returns the getter of an object.
func getterOf[T metav1.Object](kind, name string, client typedClient[T]) getter {
	return func(ctx context.Context) (Object, error) {
		o, err := client.Get(ctx, name, metav1.GetOptions{})
		return Object{Kind: kind, Name: name, Object: o, delete: client.Delete}, err
	}
}

// existing returns the objects that exist. It skips those that the user may not read, because an installation
// without the optional part needs no such permission.
func existing(ctx context.Context, getters ...getter) ([]Object, error) {
	var found []Object
	for _, get := range getters {
		o, err := get(ctx)
		switch {
		case apierrors.IsNotFound(err) || apierrors.IsForbidden(err):
		case err != nil:
			return nil, fmt.Errorf("get %s: %w", o, err)
		case o.GetDeletionTimestamp() == nil:
			found = append(found, o)
		}
	}
	return found, nil
}

// variables returns the literal environment variables of a pod's containers.
func variables(pod *corev1.PodSpec) map[string]string {
	env := map[string]string{}
	for _, container := range pod.Containers {
		for _, variable := range container.Env {
			env[variable.Name] = variable.Value
		}
	}
	return env
}
