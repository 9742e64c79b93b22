package exports

import (
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/keptname"
)

// dirty is the set of services whose endpoints must be computed again. The informers' handlers add to it, and [Source.Run]
// takes from it. The order of events does not matter, because Run reads the informers' current caches.
type dirty struct {
	mu       sync.Mutex
	services map[catalog.ServiceName]struct{}
	nodes    bool // a node's zone or networks changed
	// wake has a capacity of one, so that marking never blocks.
	wake chan struct{}
}

func newDirty() *dirty {
	return &dirty{services: map[catalog.ServiceName]struct{}{}, wake: make(chan struct{}, 1)}
}

func (d *dirty) markService(name catalog.ServiceName) {
	d.mu.Lock()
	d.services[name] = struct{}{}
	d.mu.Unlock()
	wait.Wake(d.wake)
}

func (d *dirty) markNodes() {
	d.mu.Lock()
	d.nodes = true
	d.mu.Unlock()
	wait.Wake(d.wake)
}

func (d *dirty) take() (services map[catalog.ServiceName]struct{}, nodes bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	services, nodes = d.services, d.nodes
	d.services, d.nodes = map[catalog.ServiceName]struct{}{}, false
	return services, nodes
}

// serviceHandler returns a handler that marks the service of a ServiceExport or Service.
func (d *dirty) serviceHandler() cache.ResourceEventHandler {
	mark := func(object any) {
		if m, err := meta.Accessor(unwrapDeleted(object)); err == nil {
			d.markService(catalog.ServiceName{Namespace: m.GetNamespace(), Name: keptname.OwnerOf(m)})
		}
	}
	return cache.ResourceEventHandlerFuncs{
		AddFunc: mark, DeleteFunc: mark,
		UpdateFunc: func(_, next any) { mark(next) },
	}
}

// sliceHandler returns a handler that marks the service of an EndpointSlice. If the slice's label
// changes, it marks both services.
func (d *dirty) sliceHandler() cache.ResourceEventHandler {
	mark := func(object any) {
		if slice, ok := unwrapDeleted(object).(*discoveryv1.EndpointSlice); ok {
			if name, ok := serviceOf(slice); ok {
				d.markService(name)
			}
		}
	}
	return cache.ResourceEventHandlerFuncs{
		AddFunc: mark, DeleteFunc: mark,
		UpdateFunc: func(old, next any) { mark(old); mark(next) },
	}
}

// nodeHandler returns a handler that marks the nodes when a node's zone or networks change. It
// ignores the frequent status updates.
func (d *dirty) nodeHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(any) { d.markNodes() }, DeleteFunc: func(any) { d.markNodes() },
		UpdateFunc: func(old, next any) {
			a, okA := old.(*corev1.Node)
			b, okB := next.(*corev1.Node)
			if !okA || !okB || !topologyOf([]*corev1.Node{a}).equal(topologyOf([]*corev1.Node{b})) {
				d.markNodes()
			}
		},
	}
}

// unwrapDeleted returns the object, or its last known state if its deletion was missed.
func unwrapDeleted(object any) any {
	if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
		return gone.Obj
	}
	return object
}

func serviceOf(slice *discoveryv1.EndpointSlice) (catalog.ServiceName, bool) {
	name := keptname.ServiceOf(slice)
	return catalog.ServiceName{Namespace: slice.Namespace, Name: name}, name != ""
}
