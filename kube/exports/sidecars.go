package exports

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
)

// byAddress is the index of pods and EndpointSlices by "NAMESPACE/ADDRESS". It has the namespace, because a slice
// must not claim the sidecar of another namespace's pod.
const byAddress = "federator.dev/address"

// sidecars finds the exported endpoints whose pods have a transparent sidecar, so that their callers use mTLS.
type sidecars struct {
	of     func(*corev1.Pod) (has bool, excluded []uint16) // excluded are the ports that the sidecar does not capture
	pods   cache.Indexer
	listed cache.InformerSynced
}

func (s *Source) watchSidecars(o Options, endpointSlices cache.SharedIndexInformer) error {
	pods := o.Cluster.CoreInformers.Core().V1().Pods().Informer()
	for _, informer := range []cache.SharedIndexInformer{pods, endpointSlices} {
		if err := informer.AddIndexers(cache.Indexers{byAddress: indexAddresses}); err != nil {
			return err
		}
	}
	markServicesOf := func(pod any) {
		keys, _ := indexAddresses(unwrapDeleted(pod))
		for _, key := range keys {
			found, _ := s.objects.slices.ByIndex(byAddress, key) // fails only for an unknown index
			for _, slice := range found {
				s.dirty.sliceHandler().OnAdd(slice, false)
			}
		}
	}
	registration, err := pods.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: markServicesOf, DeleteFunc: markServicesOf,
		UpdateFunc: func(_, next any) { markServicesOf(next) },
	})
	if err != nil {
		return err
	}
	s.sidecars = &sidecars{of: o.Sidecars.Of, pods: pods.GetIndexer(), listed: pods.HasSynced}
	s.optional = append(s.optional, registration.HasSyncedChecker())
	return nil
}

func indexAddresses(object any) (keys []string, _ error) {
	add := func(namespace, written string) {
		if address, err := netip.ParseAddr(written); err == nil {
			keys = append(keys, namespace+"/"+address.String())
		}
	}
	switch o := object.(type) {
	case *corev1.Pod:
		for _, ip := range o.Status.PodIPs {
			add(o.Namespace, ip.IP)
		}
	case *discoveryv1.EndpointSlice:
		for _, e := range o.Endpoints {
			if len(e.Addresses) > 0 && o.Labels[discoveryv1.LabelManagedBy] != managedByUs {
				add(o.Namespace, e.Addresses[0])
			}
		}
	}
	return keys, nil
}

// marker returns a function that finds [catalog.Endpoint.Sidecar], the mark: the pod's service account if the pod has a sidecar that
// captures all of the endpoint's ports, and otherwise "". published is the service's published set, or nil.
//
// An endpoint whose pod is not known keeps its published mark. Its callers would otherwise fall back to plaintext
// while the pods cannot be listed, and between the deletion of a pod and that of its endpoint.
func (s *sidecars) marker(namespace string, published *catalog.EndpointSet) func(*catalog.Endpoint, *sliceEndpoint) string {
	publishedMarks := map[string]string{}
	if published != nil {
		for _, e := range published.Endpoints {
			publishedMarks[e.ID] = e.Sidecar
		}
	}
	return func(e *catalog.Endpoint, from *sliceEndpoint) string {
		pod := s.podOf(namespace, e.Address, from.pod)
		if pod == nil {
			// The pod is unknown if the slice has its UID, or if pods are not listed yet. Otherwise the address is not a pod's.
			if from.pod != "" || !s.listed() {
				return publishedMarks[e.ID]
			}
			return ""
		}
		captured, excluded := s.of(pod)
		for _, number := range from.listens.numbers {
			captured = captured && !slices.Contains(excluded, number)
		}
		if !captured {
			return ""
		}
		return pod.Spec.ServiceAccountName
	}
}

// podOf returns the pod with a UID, or else the newest pod that has an address and has not finished, or nil.
func (s *sidecars) podOf(namespace string, address netip.Addr, uid string) (newest *corev1.Pod) {
	found, _ := s.pods.ByIndex(byAddress, namespace+"/"+address.String()) // fails only for an unknown index
	for _, object := range found {
		pod := object.(*corev1.Pod)
		finished := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		switch {
		case string(pod.UID) == uid:
			return pod
		case !finished && (newest == nil || newest.CreationTimestamp.Before(&pod.CreationTimestamp)):
			newest = pod
		}
	}
	return newest
}
