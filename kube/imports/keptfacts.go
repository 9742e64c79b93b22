package imports

import (
	"cmp"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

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
		annotations = map[string]string{keptname.Annotation: string(cmp.Or(in.publishedForm().Asked(), catalog.KeptOverflow))}
	}
	k := &in.kept
	k.service, k.podsService = in.Facts.Exported, in.Facts.Pods
	if _, asked := annotations[keptname.Annotation]; !asked && k.podsService == nil {
		return
	}
	k.ownSlices, k.podSlices, _ = keptname.Separate(w.own.exportedSlices(in.Name))
	if k.service != nil && k.service.Spec.Type != corev1.ServiceTypeExternalName {
		service := k.service
		if w.cfg.Kube.HasIPTargets(in.Name) {
			service = keptname.WithIPTargets(service)
		}
		k.Decision = keptname.Decide(annotations, service, k.podsService, k.ownSlices)
	}
	if k.Form.Asked() != catalog.KeptFull && k.podsService == nil {
		return
	}
	k.onDeadNodes = w.cfg.DeadNodes.Withdraws(in.Name)
	k.pods = map[netip.Addr]*discoveryv1.Endpoint{}
	w.own.addPods(k.pods, in.Name)
	if in.Service != nil {
		for target := range in.Service.Versions {
			w.own.addPods(k.pods, catalog.ServiceName(target.Service))
		}
	}
}

// queueKeptName queues the kept name that a Service or a slice of Kubernetes belongs to.
func (w *Writer) queueKeptName(object any) {
	var name catalog.ServiceName
	switch o := object.(type) {
	case cache.DeletedFinalStateUnknown:
		w.queueKeptName(o.Obj)
		return
	case *discoveryv1.EndpointSlice:
		name = catalog.ServiceName{Namespace: o.Namespace, Name: keptname.ServiceOf(o)}
	case *corev1.Service:
		name = catalog.ServiceName{Namespace: o.Namespace, Name: keptname.OwnerOf(o)}
	}
	x, err := w.objects.exports.ServiceExports(name.Namespace).Get(name.Name)
	exported, pods := w.objects.keptServices(name)
	if err == nil && x.Annotations[keptname.Annotation] != "" || pods != nil || keptname.IsHeld(exported) {
		w.Look(name)
	}
}

// keptServices returns a local Service and its pods Service, each of which may be nil. It reads the latter first, because that
// records the key only after the Service has got it.
func (v *objectCache) keptServices(name catalog.ServiceName) (exported, pods *corev1.Service) {
	if s, err := v.services.Services(name.Namespace).Get(keptname.PodsService(name.Name)); err == nil && keptname.OwnerOf(s) == name.Name {
		pods = s
	}
	exported, _ = v.services.Services(name.Namespace).Get(name.Name)
	return exported, pods
}

// exportedSlices returns the slices from which the endpoints of a local Service are exported.
func (o *ownPods) exportedSlices(name catalog.ServiceName) (own []*discoveryv1.EndpointSlice) {
	found, _ := o.slices.ByIndex(byOwnService, name.String()) // fails only for an unknown index
	for _, object := range found {
		own = append(own, object.(*discoveryv1.EndpointSlice))
	}
	return own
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
