package imports

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// byPodsService is the index of Services by the Service that selects their pods; see [keptname.PodsAnnotation].
const byPodsService = "federator.dev/import-pods-service"

// separateSlices leaves only the import's own slices in the facts. All managed slices have the same label, so that the cache
// and every release find them.
func (in *Input) separateSlices() {
	var own []*discoveryv1.EndpointSlice
	for _, s := range in.Facts.Slices {
		switch {
		case isKeptSlice(s):
			in.kept.slices = append(in.kept.slices, s)
		case s.Labels[labelMeshCopy] != "":
			in.meshCopies = append(in.meshCopies, s)
		default:
			own = append(own, s)
		}
	}
	in.Facts.Slices = own
}

// readKeptName fills in the facts of a service's kept name, if its export asks for one.
func (w *Writer) readKeptName(in *Input) {
	var annotations map[string]string
	switch x := in.Facts.Export; {
	case x != nil && x.DeletionTimestamp == nil:
		annotations = x.Annotations
	case !w.objects.exportsSynced() && (in.publishedForm() != "" || len(in.kept.slices) > 0): // unreadable exports stay as they are
		annotations = map[string]string{keptname.Annotation: string(catalog.KeptOverflow)}
		if form := in.publishedForm(); form != "" {
			annotations[keptname.Annotation] = string(form)
		}
	}
	if _, asked := annotations[keptname.Annotation]; !asked {
		return
	}
	k := &in.kept
	k.service = w.own.localService(in.Name)
	if k.service == nil || k.service.Spec.Type == corev1.ServiceTypeExternalName {
		return
	}
	k.ownSlices = w.own.slicesOf(in.Name)
	k.Decision = keptname.Decide(annotations, k.service, k.ownSlices)
	if !k.ListsOwnPods {
		return
	}
	k.exported, k.read = w.own.backend(in.Name)
	k.pods = map[netip.Addr]*discoveryv1.Endpoint{}
	w.own.addPods(k.pods, in.Name)
	if in.Service != nil {
		for target := range in.Service.Versions {
			w.own.addPods(k.pods, catalog.ServiceName(target.Service))
		}
	}
}

// queueKeptName queues an exported Service that has changed, if it keeps its name.
func (w *Writer) queueKeptName(object any) {
	key, err := cache.DeletionHandlingObjectToName(object)
	if err != nil {
		return
	}
	x, err := w.objects.exports.ServiceExports(key.Namespace).Get(key.Name)
	if err == nil && x.Annotations[keptname.Annotation] != "" {
		w.Look(catalog.ServiceName{Namespace: key.Namespace, Name: key.Name})
	}
}

// localService returns a Service of the cluster, or nil.
func (o *ownPods) localService(name catalog.ServiceName) *corev1.Service {
	object, _, _ := o.services.GetByKey(name.String())
	service, _ := object.(*corev1.Service)
	return service
}

// slicesOf returns the slices of a local Service that federator did not write.
func (o *ownPods) slicesOf(name catalog.ServiceName) (own []*discoveryv1.EndpointSlice) {
	found, _ := o.slices.ByIndex(byOwnService, name.String()) // fails only for an unknown index
	for _, object := range found {
		own = append(own, object.(*discoveryv1.EndpointSlice))
	}
	return own
}

// exportedSlices returns the slices from which the endpoints of a local Service are exported.
func (o *ownPods) exportedSlices(name catalog.ServiceName) []*discoveryv1.EndpointSlice {
	own := o.slicesOf(name)
	if pods := keptname.PodsService(o.localService(name)); pods != "" {
		return slices.Concat(own, o.slicesOf(catalog.ServiceName{Namespace: name.Namespace, Name: pods}))
	}
	return own
}

// withBorrowers returns a local Service, and those that take their endpoints from it.
func (o *ownPods) withBorrowers(name catalog.ServiceName) []catalog.ServiceName {
	names := []catalog.ServiceName{name}
	found, _ := o.services.ByIndex(byPodsService, name.String()) // fails only for an unknown index
	for _, object := range found {
		names = append(names, catalog.ServiceName{Namespace: name.Namespace, Name: object.(*corev1.Service).Name})
	}
	return names
}

// addPods adds the entries of a local Service's pods. While an address passes to a new pod, the ready one has it.
func (o *ownPods) addPods(pods map[netip.Addr]*discoveryv1.Endpoint, name catalog.ServiceName) {
	for _, s := range o.exportedSlices(name) {
		for i := range s.Endpoints {
			e := &s.Endpoints[i]
			if address := addressOf(e); pods[address] == nil || value(e.Conditions.Ready) {
				pods[address] = e
			}
		}
	}
}

// backend returns what the cluster exports of a service according to the API server alone, and a backend with the pods that serve.
func (o *ownPods) backend(name catalog.ServiceName) (*catalog.EndpointSet, *catalog.Backend) {
	o.mu.Lock()
	defer o.mu.Unlock()
	read := o.set(name)
	if read == nil {
		return nil, nil
	}
	b := &catalog.Backend{Region: o.region, Set: new(*read)}
	b.Set.Endpoints = nil
	for _, e := range o.withOpenPorts(read) {
		if e.Health == catalog.Healthy || e.Health == catalog.Draining {
			b.Set.Endpoints = append(b.Set.Endpoints, e)
			b.Health = append(b.Health, e.Health)
		}
	}
	return read, b
}
