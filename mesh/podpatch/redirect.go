package podpatch

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/util/retry"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// pollInterval is the pause between two looks at the pods of a Service.
const pollInterval = time.Second

// redirect makes wanted the redirects of a Service. It uses an update, because server-side apply
// cannot give a field back: it would reset the targetPort to its default.
func (w *Workload) redirect(ctx context.Context, s *corev1.Service, wanted redirects, dryRun []string, progress func(string)) error {
	client := w.cluster.Core.CoreV1().Services(w.Namespace)
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		before, err := client.Get(ctx, s.Name, metav1.GetOptions{})
		if err != nil || maps.Equal(recorded(before), wanted) {
			return err
		}
		next := before.DeepCopy()
		setRedirects(next, wanted)
		if _, err := client.Update(ctx, next, metav1.UpdateOptions{FieldManager: FieldManager, DryRun: dryRun}); err != nil {
			return err
		}
		for i, p := range next.Spec.Ports {
			if old := before.Spec.Ports[i].TargetPort; old != p.TargetPort {
				progress(fmt.Sprintf("Service %s/%s: changed the targetPort of port %d from %s to %s; change it in your manifests too", w.Namespace, s.Name, p.Port, &old, &p.TargetPort))
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("context %s: change the targetPort of Service %s/%s: %w", w.cluster.Context, w.Namespace, s.Name, err)
	}
	return nil
}

// awaitEnvoys waits until every ready pod of a Service has an Envoy at the ports that the Service is
// to lead to. It returns the service accounts of the pods that belong to other workloads.
func (w *Workload) awaitEnvoys(ctx context.Context, r *routing, progress func(string)) ([]string, error) {
	unchanged := fmt.Sprintf("%s has its Envoy sidecar, but Service %s/%s still points directly to the program, so do not require mTLS yet", w, w.Namespace, r.service.Name)
	options := metav1.ListOptions{LabelSelector: labels.SelectorFromSet(keptname.OwnSelector(r.service)).String()}
	for waiting := ""; ; {
		list, err := w.cluster.Core.CoreV1().Pods(w.Namespace).List(ctx, options)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%s: the rollout has not finished; see kubectl --context %s -n %s rollout status %s/%s, and then run this command again",
				unchanged, w.cluster.Context, w.Namespace, strings.ToLower(w.Kind), w.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: list its pods: %w", unchanged, err)
		}
		old, foreign, accounts := w.sortPods(list.Items, r.wanted)
		switch {
		case len(foreign) > 0:
			return nil, fmt.Errorf("%s: it also selects pods of another workload that have no such Envoy (%s); run this command for that workload too, which then changes the Service", unchanged, brief.List(foreign, 3))
		case len(old) == 0:
			return accounts, nil
		}
		if now := fmt.Sprintf("waiting for %d pod(s) without Envoy to be replaced before Service %s/%s is changed", len(old), w.Namespace, r.service.Name); now != waiting {
			waiting = now
			progress(now)
		}
		wait.For(ctx, pollInterval)
	}
}

// sortPods names the ready pods that lack one of Envoy's ports: the workload's own, and those of
// other workloads. accounts are the service accounts of other workloads that have the ports.
func (w *Workload) sortPods(pods []corev1.Pod, wanted redirects) (old, foreign, accounts []string) {
	for i := range pods {
		p := &pods[i]
		served := strings.Split(p.Annotations[serveAnnotation], ",")
		lacks := false
		for _, r := range wanted {
			lacks = lacks || !slices.Contains(served, strconv.Itoa(int(r.To)))
		}
		switch own := w.selector.Matches(labels.Set(p.Labels)); {
		case p.DeletionTimestamp != nil:
		case !lacks && !own:
			accounts = append(accounts, p.Spec.ServiceAccountName)
		case !lacks || !laptop.Ready(p):
		case own:
			old = append(old, p.Name)
		default:
			foreign = append(foreign, p.Name)
		}
	}
	return old, foreign, accounts
}
