package keptname

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
)

// Kubernetes lists a Service's ready pods whatever a drill says. So while calls must leave those pods, federator holds the name:
//
//  1. It creates the pods Service, a headless copy, whose slices keep the pods known and exported.
//  2. It lists the right endpoints in slices of its own.
//  3. It adds [Key] to the selector, which then matches no pod, and Kubernetes empties its slices.
//
// It gives the name back in the reverse order. Each step waits until the slices show the one before, so no call fails.
const (
	// Key is the key that no pod has. As an annotation of the pods Service, it records for which moves the key was added.
	Key = "federator.dev/held"
	// PodsLabel, on the pods Service, names the Service of which it is a copy. Kubernetes copies it to the slices.
	PodsLabel = "federator.dev/pods-of"

	sliceController = "endpointslice-controller.k8s.io"
	keyManager      = "federator-key"
)

// IsHeld reports whether a Service, which may be nil, has the key.
func IsHeld(service *corev1.Service) bool { return service != nil && service.Spec.Selector[Key] != "" }

// WasHeld reports whether a pods Service, which may be nil, records that the key was added.
func WasHeld(pods *corev1.Service) bool { return pods != nil && pods.Annotations[Key] != "" }

// OwnSelector returns the selector that a Service has without the key. It is read-only.
func OwnSelector(service *corev1.Service) map[string]string {
	if !IsHeld(service) {
		return service.Spec.Selector
	}
	selector := maps.Clone(service.Spec.Selector)
	delete(selector, Key)
	return selector
}

// SelectsPods reports whether Kubernetes gives a Service endpoints while it is not held.
func SelectsPods(service *corev1.Service) bool { return len(OwnSelector(service)) > 0 }

// PodsService returns the name of a Service's pods Service.
func PodsService(name string) string {
	const suffix = "-federator-pods"
	if room := validation.DNS1035LabelMaxLength - len(suffix); len(name) > room {
		name = fmt.Sprintf("%.*s%08x", room-8, name, crc32.ChecksumIEEE([]byte(name)))
	}
	return name + suffix
}

// OwnerOf returns the name of an object, or for a pods Service that of the Service which it copies.
func OwnerOf(object metav1.Object) string {
	if owner := object.GetLabels()[PodsLabel]; owner != "" && PodsService(owner) == object.GetName() {
		return owner
	}
	return object.GetName()
}

// ServiceOf returns the name of the Service whose endpoints a slice lists, also through its pods Service.
func ServiceOf(s *discoveryv1.EndpointSlice) string {
	return OwnerOf(&metav1.ObjectMeta{Name: s.Labels[discoveryv1.LabelServiceName], Labels: s.Labels})
}

// Separate divides the slices of a Service into those of its pods Service, those that federator wrote, and the rest.
func Separate(all []*discoveryv1.EndpointSlice) (own, pods, written []*discoveryv1.EndpointSlice) {
	for _, s := range all {
		switch {
		case Wrote(s):
			written = append(written, s)
		case ServiceOf(s) != s.Labels[discoveryv1.LabelServiceName]:
			pods = append(pods, s)
		default:
			own = append(own, s)
		}
	}
	return own, pods, written
}

// Ready returns the ready addresses of some slices.
func Ready(all ...*discoveryv1.EndpointSlice) map[string]bool {
	ready := map[string]bool{}
	for _, s := range all {
		for _, e := range s.Endpoints {
			if len(e.Addresses) > 0 && (e.Conditions.Ready == nil || *e.Conditions.Ready) {
				ready[e.Addresses[0]] = true
			}
		}
	}
	return ready
}

// Covers reports whether some slices list every ready address of others as ready.
func Covers(some, others []*discoveryv1.EndpointSlice) bool {
	missing := Ready(others...)
	for address := range Ready(some...) {
		delete(missing, address)
	}
	return len(missing) == 0
}

// SetKey adds the key to a Service's selector, or removes it. It adds it only if the Service is unchanged.
//
// A selector has one owner as a whole, so the patch takes it from the tool that applied it. A server-side apply, as that of Helm 4,
// would then fail with a conflict. So a second patch gives up the ownership.
func SetKey(ctx context.Context, core kubernetes.Interface, service *corev1.Service, held bool) (*corev1.Service, error) {
	patch := func(kind types.PatchType, body string) (*corev1.Service, error) {
		options := metav1.PatchOptions{FieldManager: keyManager}
		return core.CoreV1().Services(service.Namespace).Patch(ctx, service.Name, kind, []byte(body), options)
	}
	body := fmt.Sprintf(`{"spec":{"selector":{%q:null}}}`, Key)
	if held {
		body = fmt.Sprintf(`{"metadata":{"resourceVersion":%q},"spec":{"selector":{%q:"true"}}}`, service.ResourceVersion, Key)
	}
	after, err := patch(types.MergePatchType, body)
	for attempt := 0; err == nil && attempt < 3; attempt++ {
		at := slices.IndexFunc(after.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == keyManager })
		if at < 0 || len(after.ManagedFields) == 1 { // the API server ignores an empty list
			break
		}
		const disown = `[{"op":"test","path":"/metadata/managedFields/%d/manager","value":%q},{"op":"remove","path":"/metadata/managedFields/%[1]d"}]`
		if after, err = patch(types.JSONPatchType, fmt.Sprintf(disown, at, keyManager)); !apierrors.IsInvalid(err) {
			break
		}
		after, err = patch(types.MergePatchType, "{}") // another write has moved the entry
	}
	return after, err
}
