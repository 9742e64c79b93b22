package keptname

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/internal/wait"
)

// Name is a Service with the objects that decide where its name leads.
type Name struct {
	// Pods is the pods Service, or nil.
	Service, Pods *corev1.Service
	// The slices are those of [Separate].
	Own, PodSlices, Written []*discoveryv1.EndpointSlice
}

// IsChanged reports whether federator has added anything to the name.
func (n *Name) IsChanged() bool { return IsHeld(n.Service) || n.Pods != nil || len(n.Written) > 0 }

// List returns the names of a namespace, or of all namespaces if that is "".
func List(ctx context.Context, core kubernetes.Interface, namespace string) (names []Name, err error) {
	services, servicesErr := core.CoreV1().Services(namespace).List(ctx, metav1.ListOptions{})
	list, slicesErr := core.DiscoveryV1().EndpointSlices(namespace).List(ctx, metav1.ListOptions{})
	if err := errors.Join(servicesErr, slicesErr); err != nil {
		return nil, fmt.Errorf("list the Services and their EndpointSlices: %w", err)
	}
	slicesOf := map[[2]string][]*discoveryv1.EndpointSlice{}
	for _, s := range list.Items {
		key := [2]string{s.Namespace, ServiceOf(&s)}
		slicesOf[key] = append(slicesOf[key], &s)
	}
	podsOf := map[[2]string]*corev1.Service{}
	for _, s := range services.Items {
		if owner := OwnerOf(&s); owner != s.Name {
			podsOf[[2]string{s.Namespace, owner}] = &s
		}
	}
	for _, s := range services.Items {
		if key := [2]string{s.Namespace, s.Name}; OwnerOf(&s) == s.Name {
			n := Name{Service: &s, Pods: podsOf[key]}
			n.Own, n.PodSlices, n.Written = Separate(slicesOf[key])
			names = append(names, n)
		}
	}
	return names, nil
}

// RemoveKeys removes the key from each of the names that has it. Running replicas yield to that, as they do to a deployment tool.
func RemoveKeys(ctx context.Context, core kubernetes.Interface, names []Name) (err error) {
	for _, n := range names {
		if IsHeld(n.Service) {
			_, failure := SetKey(ctx, core, n.Service, false)
			err = errors.Join(err, ignoreGone(failure))
		}
	}
	return err
}

// GiveBack leaves all names to Kubernetes, for the time in which no replica follows them. It removes their keys. Once Kubernetes
// lists their pods again, it deletes what federator has added, because those addresses would pass to other pods later.
// With keepNeeded, a name without ready pods keeps the added endpoints. The names for which stays is true are left as they
// are, and stays may be nil. ctx must limit the wait.
func GiveBack(ctx context.Context, core kubernetes.Interface, keepNeeded bool, stays func(Name) bool) error {
	for {
		names, err := List(ctx, core, "")
		if stays != nil {
			names = slices.DeleteFunc(names, stays)
		}
		err = errors.Join(err, RemoveKeys(ctx, core, names))
		waiting := ""
		for _, n := range names {
			hasCurrentCopy := n.Pods != nil && maps.Equal(n.Pods.Spec.Selector, n.Service.Spec.Selector)
			if IsHeld(n.Service) || hasCurrentCopy && !Covers(n.Own, n.PodSlices) {
				waiting = n.Service.Namespace + "/" + n.Service.Name
			} else {
				err = errors.Join(err, n.deleteAdded(ctx, core, keepNeeded && len(Ready(n.Own...)) == 0))
			}
		}
		if err != nil || waiting == "" {
			return err
		}
		if !wait.For(ctx, 500*time.Millisecond) {
			return fmt.Errorf("the Service %s has its selector back, but Kubernetes has not listed its pods yet: %w", waiting, ctx.Err())
		}
	}
}

func (n *Name) deleteAdded(ctx context.Context, core kubernetes.Interface, keepSlices bool) (err error) {
	for _, s := range n.Written {
		if !keepSlices {
			err = errors.Join(err, ignoreGone(core.DiscoveryV1().EndpointSlices(s.Namespace).Delete(ctx, s.Name, metav1.DeleteOptions{})))
		}
	}
	if n.Pods != nil {
		err = errors.Join(err, ignoreGone(core.CoreV1().Services(n.Pods.Namespace).Delete(ctx, n.Pods.Name, metav1.DeleteOptions{})))
	}
	return err
}

func ignoreGone(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
