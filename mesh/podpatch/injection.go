package podpatch

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/federator/federator/mesh/inject"
)

// Injection returns a strategic merge patch that gives the workload's pods the transparent sidecar. It takes
// the cluster's settings from the webhook, by creating a pod as a dry run.
func (w *Workload) Injection(ctx context.Context) (Object, error) {
	before := &corev1.Pod{ObjectMeta: w.template.ObjectMeta, Spec: w.template.Spec}
	if reason := inject.Skipped(before); reason != "" {
		return nil, fmt.Errorf("a pod of %s cannot have a sidecar, because %s", w, reason)
	}
	asking := w.template.DeepCopy()
	metav1.SetMetaDataLabel(&asking.ObjectMeta, inject.InjectLabel, inject.Enabled)
	admitted, err := w.tryPod(ctx, asking)
	if err != nil {
		return nil, fmt.Errorf("context %s: create a pod of %s as a dry run: %w", w.cluster.Context, w, err)
	}
	if !inject.Has(admitted) {
		return nil, fmt.Errorf("context %s injects no sidecars in the namespace %s; enable them with federator install --context %[1]s --sidecars",
			w.cluster.Context, w.Namespace)
	}
	settings := inject.SettingsOf(admitted)
	settings.Secret = rand.Text()
	after, err := inject.Pod(before, settings)
	if err != nil {
		return nil, err
	}
	for i, added := range after.Spec.InitContainers[:2] { // only the webhook knows the defaults and the limits of the namespace
		j := slices.IndexFunc(admitted.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == added.Name })
		after.Spec.InitContainers[i].Resources = admitted.Spec.InitContainers[j].Resources
	}
	template, err := templatePatch(before, after)
	o := w.object("apps/v1", w.Kind, w.Name)
	o["spec"] = Object{"template": template}
	return o, err
}

// templatePatch returns the difference between two pods in a form that both kubectl and Kustomize accept.
func templatePatch(before, after *corev1.Pod) (Object, error) {
	old, err := json.Marshal(before)
	if err != nil {
		return nil, err
	}
	changed, err := json.Marshal(after)
	if err != nil {
		return nil, err
	}
	text, err := strategicpatch.CreateTwoWayMergePatch(old, changed, corev1.Pod{})
	if err != nil {
		return nil, err
	}
	var patch Object
	if err := json.Unmarshal(text, &patch); err != nil {
		return nil, err
	}
	removeDirectives(patch)
	if spec, differs := patch["spec"].(Object); differs {
		spec["initContainers"] = inOrder(spec["initContainers"], after.Spec.InitContainers)
	}
	return patch, nil
}

// removeDirectives removes the keys that only kubectl understands.
func removeDirectives(value any) {
	switch v := value.(type) {
	case Object:
		maps.DeleteFunc(v, func(key string, _ any) bool {
			return strings.HasPrefix(key, "$setElementOrder/") || key == "$retainKeys"
		})
		for _, field := range v {
			removeDirectives(field)
		}
	case []any:
		for _, item := range v {
			removeDirectives(item)
		}
	}
}

// inOrder returns a patch for each container, if only its name. The order of a patch becomes that of the list.
func inOrder(changes any, containers []corev1.Container) (ordered []any) {
	patches, _ := changes.([]any)
	for _, c := range containers {
		var patch any = Object{"name": c.Name}
		if i := slices.IndexFunc(patches, func(p any) bool { return p.(Object)["name"] == c.Name }); i >= 0 {
			patch = patches[i]
		}
		ordered = append(ordered, patch)
	}
	return ordered
}
