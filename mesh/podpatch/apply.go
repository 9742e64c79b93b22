package podpatch

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// Apply applies a plan after a dry run of all of it, and reports whether the pods are replaced.
//
// A Service never leads to a port that a ready pod lacks: redirects that end are undone before the
// pods are replaced, and new ones are made afterwards. ctx bounds the wait for that. An export offers
// mTLS only once its Service leads to Envoy.
func (w *Workload) Apply(ctx context.Context, p *Plan, progress func(string)) (changed bool, err error) {
	if err := w.dryRun(ctx, p); err != nil {
		return false, err
	}
	for _, r := range p.routings {
		if err := w.redirect(ctx, r.service, r.kept(), nil, progress); err != nil {
			return false, err
		}
	}
	var result *unstructured.Unstructured
	for _, o := range []Object{p.ConfigMap, p.Workload, releasingInitContainers(p.Workload)} {
		if result, err = w.apply(ctx, o, nil); err != nil {
			return false, err
		}
	}
	changed = result.GetGeneration() != w.generation
	others := map[string][]string{} // the service accounts of other workloads, by Service
	for _, r := range p.routings {
		if maps.Equal(r.wanted, r.kept()) {
			continue
		}
		if others[r.service.Name], err = w.awaitEnvoys(ctx, r, progress); err != nil {
			return changed, err
		}
		if err := w.redirect(ctx, r.service, r.wanted, nil, progress); err != nil {
			return changed, err
		}
	}
	for _, o := range p.Offers {
		if _, err := w.apply(ctx, w.offer(o.export, others[o.export.Name]...), nil); err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// dryRun submits the whole plan as a dry run.
func (w *Workload) dryRun(ctx context.Context, p *Plan) error {
	dryRun := []string{metav1.DryRunAll}
	for _, o := range p.Objects() {
		if o["kind"] == "Service" {
			continue
		}
		result, err := w.apply(ctx, o, dryRun)
		if err != nil {
			return err
		}
		if result.GetKind() != w.Kind {
			continue
		}
		template, err := templateOf(result)
		if err != nil || !keepsSources(&template.Spec) {
			return cmp.Or(err, w.unsupported())
		}
		if err := w.checkAdmission(ctx, &template); err != nil {
			return err
		}
	}
	for _, r := range p.routings {
		if err := w.redirect(ctx, r.service, r.wanted, dryRun, func(string) {}); err != nil {
			return err
		}
	}
	return nil
}

// keepsSources reports whether the API server kept the projected sources. If a feature gate is
// off, it silently empties them and accepts the rest.
func keepsSources(pod *corev1.PodSpec) bool {
	return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
		return v.Name == ownName && v.Projected != nil && !slices.Contains(v.Projected.Sources, corev1.VolumeProjection{})
	})
}

// releasingInitContainers returns the patch without the workload's own init containers, which it
// names only to come before them. Applying this keeps the order and gives up the share in their
// ownership, so that their owner can still delete them.
func releasingInitContainers(patch Object) Object {
	template := maps.Clone(patch["spec"].(Object)["template"].(Object))
	pod := maps.Clone(template["spec"].(Object))
	if containers, ok := pod["initContainers"].([]Object); ok {
		pod["initContainers"] = containers[:1]
	}
	template["spec"] = pod
	patch = maps.Clone(patch)
	patch["spec"] = Object{"template": template}
	return patch
}

// Remove reverts Apply, and reports whether the workload changed. It first points the Services
// back at the program. It keeps the ConfigMap and the exports' identities, which the old pods
// need until they are replaced.
func (w *Workload) Remove(ctx context.Context, progress func(string)) (changed bool, err error) {
	services, err := w.services(ctx, false)
	for i := 0; err == nil && i < len(services); i++ {
		err = w.redirect(ctx, &services[i], nil, nil, progress)
		if ports := w.strandedPorts(&services[i]); len(ports) > 0 {
			progress(fmt.Sprintf("note: port %s of Service %s/%s was pointed at Envoy by hand; change its targetPort to the program's port, or calls will fail", numbers(ports), w.Namespace, services[i].Name))
		}
	}
	if err != nil {
		return false, err
	}
	result, err := w.apply(ctx, w.object("apps/v1", w.Kind, w.Name), nil)
	return err == nil && result.GetGeneration() != w.generation, err
}

func (w *Workload) apply(ctx context.Context, o Object, dryRun []string) (*unstructured.Unstructured, error) {
	text, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	head := &unstructured.Unstructured{Object: o}
	// Force only the export's annotation. The patch already includes the accounts that others
	// listed.
	options := metav1.PatchOptions{FieldManager: FieldManager, DryRun: dryRun, Force: new(head.GetKind() == "ServiceExport")}
	result, err := w.client(head.GetAPIVersion(), head.GetKind()).Patch(ctx, head.GetName(), types.ApplyPatchType, text, options)
	if apierrors.IsConflict(err) {
		err = fmt.Errorf("%w; another field manager owns this field: run the command without --apply, and merge the printed patch into your manifest", err)
	}
	if err != nil {
		return nil, fmt.Errorf("context %s: %s %s/%s: %w", w.cluster.Context, head.GetKind(), w.Namespace, head.GetName(), err)
	}
	return result, nil
}
