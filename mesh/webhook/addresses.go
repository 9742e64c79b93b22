package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/inject"
)

// An injected pod dials the cluster IP that the replicas' Service had when the pod was created. That Service gets another
// address whenever it is created again: after helm uninstall, or after sidecars were disabled. Neither the pod's environment
// nor Envoy's bootstrap can change, so the replicas bring the earlier address back, as a second Service with the same
// selector. That also works for the pods of earlier releases, and for pods with their own DNS settings.
//
// Every replica does this. The names are deterministic, so the replicas agree without a leader.

const (
	// maxEarlierAddresses limits the Services that pods can cause.
	maxEarlierAddresses = 16
	// reviewEvery is how often the pods are listed while an earlier address is in use or cannot be restored.
	reviewEvery = time.Minute
)

// KeepEarlierAddresses serves the addresses that running pods dial, until ctx ends. It lists the pods only at the start,
// after a change of the Services, and while some pod dials an earlier address.
func (w *Server) KeepEarlierAddresses(ctx context.Context) error {
	var reviewed string
	var next time.Time
	for {
		current, err := w.Services.Services(w.Namespace).Get(inject.ServiceName)
		earlier, _ := w.Services.Services(w.Namespace).List(labels.SelectorFromSet(labels.Set{inject.EarlierAddressLabel: "true"}))
		if err == nil && (uidsOf(current, earlier) != reviewed || !next.IsZero() && time.Now().After(next)) {
			inUse, err := w.restoreAddresses(ctx, current, earlier)
			if err != nil && ctx.Err() == nil {
				w.Log.Warn("some sidecars may not reach the replicas; federator check lists the pods to replace", "error", err)
			}
			reviewed = uidsOf(current, earlier)
			next = time.Time{}
			if inUse || err != nil {
				next = time.Now().Add(reviewEvery)
			}
		}
		if !wait.For(ctx, refreshEvery) {
			return nil
		}
	}
}

func uidsOf(current *corev1.Service, earlier []*corev1.Service) string {
	uids := []string{string(current.UID)}
	for _, s := range earlier {
		uids = append(uids, string(s.UID))
	}
	slices.Sort(uids)
	return strings.Join(uids, " ")
}

// restoreAddresses creates a Service for each earlier address that a pod dials, and deletes the others. It reports
// whether any pod dials one.
func (w *Server) restoreAddresses(ctx context.Context, current *corev1.Service, earlier []*corev1.Service) (inUse bool, err error) {
	dialed, err := w.dialedAddresses(ctx, current.Spec.ClusterIP)
	if err != nil {
		return false, fmt.Errorf("list the pods with a sidecar: %w", err)
	}
	client := w.Core.CoreV1().Services(w.Namespace)
	var errs []error
	for _, s := range earlier {
		if slices.Contains(dialed, s.Spec.ClusterIP) {
			continue
		}
		err := client.Delete(ctx, s.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(s.UID))})
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) { // another replica was faster
			errs = append(errs, fmt.Errorf("delete the unused Service %s: %w", s.Name, err))
		}
	}
	for _, address := range dialed {
		if slices.ContainsFunc(earlier, func(s *corev1.Service) bool { return s.Spec.ClusterIP == address }) {
			continue
		}
		wanted := serviceAt(address, current)
		if _, err := client.Create(ctx, wanted, metav1.CreateOptions{}); err == nil {
			w.Log.Info("restored an earlier address of the replicas, which running sidecars dial", "service", wanted.Name)
		} else if _, missing := w.Services.Services(w.Namespace).Get(wanted.Name); missing != nil && !apierrors.IsAlreadyExists(err) {
			errs = append(errs, fmt.Errorf("restore the earlier address %s: %w", address, err))
		}
	}
	return len(dialed) > 0, errors.Join(errs...)
}

// dialedAddresses returns the addresses other than the current one that the running sidecars of this cluster dial. The
// informer's pods lack their environment, so it asks the API server.
func (w *Server) dialedAddresses(ctx context.Context, current string) (dialed []string, err error) {
	for options := (metav1.ListOptions{LabelSelector: inject.InjectedLabel, Limit: 250}); ; {
		list, err := w.Core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, options)
		if err != nil {
			return nil, err
		}
		for i := range list.Items {
			pod := &list.Items[i]
			settings := inject.SettingsOf(pod)
			xds, err := netip.ParseAddrPort(settings.XDS)
			running := inject.Has(pod) && pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed
			ours := settings.TrustDomain == w.TrustDomain && settings.Region == w.Region && settings.Cluster == w.Cluster
			address := xds.Addr().String()
			if err == nil && running && ours && address != current && !slices.Contains(dialed, address) && len(dialed) < maxEarlierAddresses {
				dialed = append(dialed, address)
			}
		}
		if options.Continue = list.Continue; list.Continue == "" {
			return dialed, nil
		}
	}
}

// serviceAt returns a copy of the replicas' Service with another address. It is deleted together with the original.
func serviceAt(address string, original *corev1.Service) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Name:            original.Name + "-" + strings.Trim(strings.NewReplacer(".", "-", ":", "-").Replace(address), "-"),
			Labels:          map[string]string{inject.EarlierAddressLabel: "true"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: original.Name, UID: original.UID}},
		},
		Spec: corev1.ServiceSpec{ClusterIP: address, Selector: original.Spec.Selector, Ports: original.Spec.Ports},
	}
}
