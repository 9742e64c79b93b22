package inject

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

// operation is one step of a JSON patch (RFC 6902).
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// jsonPatch returns the steps from a pod to the result of [Pod]. It touches only what changed, so that the fields
// of a newer Kubernetes, which this build cannot decode, stay in the pod.
func jsonPatch(before, after *corev1.Pod) []operation {
	var steps []operation
	if !maps.Equal(before.Labels, after.Labels) {
		steps = append(steps, operation{"add", "/metadata/labels", after.Labels})
	}
	if !maps.Equal(before.Annotations, after.Annotations) {
		steps = append(steps, operation{"add", "/metadata/annotations", after.Annotations})
	}
	return slices.Concat(steps,
		patchHandlers("/spec/containers", before.Spec.Containers, after.Spec.Containers),
		patchHandlers("/spec/initContainers", before.Spec.InitContainers, after.Spec.InitContainers),
		replaceInjected("/spec/initContainers", before.Spec.InitContainers, after.Spec.InitContainers, isInjectedContainer),
		replaceInjected("/spec/volumes", before.Spec.Volumes, after.Spec.Volumes, isInjectedVolume))
}

// patchHandlers changes the probes and hooks of the pod's own containers, at their old indexes.
func patchHandlers(list string, before, after []corev1.Container) (steps []operation) {
	after = slices.DeleteFunc(slices.Clone(after), isInjectedContainer)
	for i := range before {
		if isInjectedContainer(before[i]) {
			continue
		}
		changed := handlersOf(&after[0])
		after = after[1:]
		for j, h := range handlersOf(&before[i]) {
			was, is := h.get(), changed[j].get()
			if equality.Semantic.DeepEqual(was, is) {
				continue
			}
			at := fmt.Sprintf("%s/%d/%s/", list, i, h.field)
			oldField, _ := fieldOf(was)
			newField, value := fieldOf(is)
			steps = append(steps, operation{Op: "remove", Path: at + oldField}, operation{"add", at + newField, value})
		}
	}
	return steps
}

// fieldOf returns the field that a network handler has set.
func fieldOf(h corev1.ProbeHandler) (name string, value any) {
	switch {
	case h.HTTPGet != nil:
		return "httpGet", h.HTTPGet
	case h.TCPSocket != nil:
		return "tcpSocket", h.TCPSocket
	}
	return "grpc", h.GRPC
}

// replaceInjected removes the injected items of the old list, and adds those of the new one.
func replaceInjected[T any](list string, before, after []T, injected func(T) bool) (steps []operation) {
	switch {
	case equality.Semantic.DeepEqual(before, after):
		return nil
	case len(before) == 0:
		return []operation{{"add", list, after}}
	}
	for i, item := range slices.Backward(before) {
		if injected(item) {
			steps = append(steps, operation{Op: "remove", Path: fmt.Sprintf("%s/%d", list, i)})
		}
	}
	for i, item := range after {
		if injected(item) {
			steps = append(steps, operation{"add", fmt.Sprintf("%s/%d", list, i), item})
		}
	}
	return steps
}
