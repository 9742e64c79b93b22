package imports

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	mcslisters "sigs.k8s.io/mcs-api/pkg/client/listers/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/keptname"
)

// byImport is the index of our objects by the service that they belong to.
const byImport = "federator-import"

// pendingWriteTTL is how long a write is remembered if the informers do not show it, which normally takes milliseconds. If they
// never show it, the API server was restored from a backup, and its state is authoritative.
const pendingWriteTTL = 30 * time.Second

// objectCache overlays the writer's recent writes on the informers' caches.
//
// client-go's MutationCache does not fit. It cannot hide an object that the writer has deleted
// while the informer still has it, so the deletion would be planned again. It does not tell
// when an unconfirmed write expires, which is when the service must be planned again. And its
// ByIndex scans all recent writes, of which there can be thousands, for every service.
//
// The cache also remembers what the API server refused to create, so that the next plan asks for something else.
type objectCache struct {
	imports          mcslisters.ServiceImportLister
	exports          mcslisters.ServiceExportLister
	services         corelisters.ServiceLister
	namespaces       corelisters.NamespaceLister
	namespacesSynced cache.InformerSynced
	importsSynced    cache.InformerSynced
	exportsSynced    cache.InformerSynced
	derivedSynced    cache.InformerSynced // Services and EndpointSlices
	slices           cache.Indexer
	owned            []cache.Indexer // the indexers of Services and EndpointSlices

	mu       sync.Mutex
	pending  map[catalog.ServiceName][]pendingWrite
	refusals map[catalog.ServiceName]refusals
	// gone holds the objects whose deletion the informers reported while a write for their service was in flight.
	gone map[catalog.ServiceName]map[types.UID]bool
}

// pendingWrite is a write that the informers have not shown yet. object is the API server's response,
// or nil after a deletion.
type pendingWrite struct {
	kind, name string
	uid        types.UID
	object     metav1.Object
	until      time.Time
}

// refusals records the names, IPs and IP family that the API server refused for a service.
type refusals struct {
	slices map[string]bool
	ips    bool
	family bool
}

func importIndexKeys(object any) ([]string, error) {
	if name, ok := serviceOf(object); ok {
		return []string{name.String()}, nil
	}
	return nil, nil
}

// serviceOf returns the service whose label the object has.
func serviceOf(object any) (catalog.ServiceName, bool) {
	if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = gone.Obj
	}
	o, ok := object.(metav1.Object)
	if !ok || o.GetLabels()[LabelImport] == "" {
		return catalog.ServiceName{}, false
	}
	return catalog.ServiceName{Namespace: o.GetNamespace(), Name: o.GetLabels()[LabelImport]}, true
}

// newObjectCache registers the writer's informers with a cluster.
func newObjectCache(c *kube.Cluster) (*objectCache, error) {
	core := c.CoreInformers.Core().V1()
	multi := c.MCSInformers.Multicluster().V1beta1()
	services := core.Services().Informer()
	endpoints := c.CoreInformers.Discovery().V1().EndpointSlices().Informer()
	for _, informer := range []cache.SharedIndexInformer{services, endpoints} {
		if err := informer.AddIndexers(cache.Indexers{byImport: importIndexKeys}); err != nil {
			return nil, err
		}
	}
	return &objectCache{
		importsSynced:    multi.ServiceImports().Informer().HasSynced,
		exportsSynced:    multi.ServiceExports().Informer().HasSynced,
		derivedSynced:    func() bool { return services.HasSynced() && endpoints.HasSynced() },
		imports:          multi.ServiceImports().Lister(),
		exports:          multi.ServiceExports().Lister(),
		services:         core.Services().Lister(),
		namespaces:       core.Namespaces().Lister(),
		namespacesSynced: core.Namespaces().Informer().HasSynced,
		slices:           endpoints.GetIndexer(), owned: []cache.Indexer{services.GetIndexer(), endpoints.GetIndexer()},
		pending: map[catalog.ServiceName][]pendingWrite{}, refusals: map[catalog.ServiceName]refusals{},
		gone: map[catalog.ServiceName]map[types.UID]bool{},
	}, nil
}

// names returns the services that have managed objects or an export.
func (v *objectCache) names() map[catalog.ServiceName]struct{} {
	out := map[catalog.ServiceName]struct{}{}
	imports, _ := v.imports.List(labels.Everything()) // a lister over a cache never fails
	for _, i := range imports {
		if isManaged(i, i.Name) {
			out[catalog.ServiceName{Namespace: i.Namespace, Name: i.Name}] = struct{}{}
		}
	}
	exports, _ := v.exports.List(labels.Everything())
	for _, x := range exports {
		out[catalog.ServiceName{Namespace: x.Namespace, Name: x.Name}] = struct{}{}
	}
	services, _ := v.services.List(labels.Everything())
	for _, s := range services {
		if owner := keptname.OwnerOf(s); owner != s.Name || keptname.IsHeld(s) {
			out[catalog.ServiceName{Namespace: s.Namespace, Name: owner}] = struct{}{}
		}
	}
	for _, indexer := range v.owned {
		for _, text := range indexer.ListIndexFuncValues(byImport) {
			if namespace, name, ok := strings.Cut(text, "/"); ok {
				out[catalog.ServiceName{Namespace: namespace, Name: name}] = struct{}{}
			}
		}
	}
	return out
}

// facts returns the objects of one service. While namespaces are unreadable, a namespace is
// assumed to exist if it has managed objects, so that existing imports are still updated.
func (v *objectCache) facts(name catalog.ServiceName, now time.Time) Facts {
	var f Facts
	if ns, err := v.namespaces.Get(name.Namespace); err == nil {
		f.Namespace = ns.DeletionTimestamp == nil && ns.Status.Phase != corev1.NamespaceTerminating // it can take new objects
	}
	if i, err := v.imports.ServiceImports(name.Namespace).Get(name.Name); err == nil {
		f.Import = i
	}
	if x, err := v.exports.ServiceExports(name.Namespace).Get(name.Name); err == nil {
		f.Export = x
	}
	if s, err := v.services.Services(name.Namespace).Get(DerivedName(name)); err == nil {
		f.Service = s
	}
	f.Exported, f.Pods = v.keptServices(name)
	listed, _ := v.slices.ByIndex(byImport, name.String()) // fails only for an unknown index
	for _, o := range listed {
		if s := o.(*discoveryv1.EndpointSlice); s.Labels[discoveryv1.LabelManagedBy] == ManagedBy {
			f.Slices = append(f.Slices, s)
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.overlay(name, &f, now)
	f.Unread = !v.derivedSynced() // without Services and EndpointSlices, the import cannot be planned
	if !v.importsSynced() {
		f.ImportUnread = true
		f.Import = importFromService(name, f.Service) // a substitute, so that endpoints are still updated
	}
	hasObjects := f.Import != nil || f.Service != nil || len(f.Slices) > 0
	f.Namespace = f.Namespace || (!v.namespacesSynced() && hasObjects)
	f.Taken, f.IPsTaken, f.NoFamily = v.refusals[name].slices, v.refusals[name].ips, v.refusals[name].family
	slices.SortFunc(f.Slices, func(a, b *discoveryv1.EndpointSlice) int { return strings.Compare(a.Name, b.Name) })
	return f
}

// overlay applies the pending writes to f, and drops the writes that the informers have caught up with.
func (v *objectCache) overlay(name catalog.ServiceName, f *Facts, now time.Time) {
	kept := v.pending[name][:0]
	for _, write := range v.pending[name] {
		var caughtUp bool
		switch write.kind {
		case kindImport:
			f.Import, caughtUp = newerOf(&write, f.Import, now)
		case kindExport:
			f.Export, caughtUp = newerOf(&write, f.Export, now)
		case kindService:
			f.Service, caughtUp = newerOf(&write, f.Service, now)
		case kindKeptService:
			if write.name == name.Name {
				f.Exported, caughtUp = newerOf(&write, f.Exported, now)
			} else {
				f.Pods, caughtUp = newerOf(&write, f.Pods, now)
			}
		case kindSlice:
			at := slices.IndexFunc(f.Slices, func(s *discoveryv1.EndpointSlice) bool { return s.Name == write.name })
			var have, next *discoveryv1.EndpointSlice
			if at >= 0 {
				have = f.Slices[at]
			}
			next, caughtUp = newerOf(&write, have, now)
			if at >= 0 {
				f.Slices = slices.Delete(f.Slices, at, at+1)
			}
			if next != nil {
				f.Slices = append(f.Slices, next)
			}
		}
		if !caughtUp {
			kept = append(kept, write)
		}
	}
	v.pending[name] = kept
	if len(kept) == 0 {
		delete(v.pending, name)
	}
}

// newerOf returns the newer of the informer's object and a pending write, and whether the pending
// write can be dropped.
func newerOf[T interface {
	comparable
	metav1.Object
}](pending *pendingWrite, cached T, now time.Time) (T, bool) {
	var none T
	if now.After(pending.until) {
		return cached, true
	}
	written, _ := pending.object.(T)
	switch {
	case pending.object == nil: // the write was a deletion
		if cached == none || cached.GetUID() != pending.uid {
			return cached, true
		}
		return none, false
	case cached == none:
		return written, false
	}
	order, err := resourceversion.CompareResourceVersion(cached.GetResourceVersion(), written.GetResourceVersion())
	if err != nil || order >= 0 {
		return cached, true
	}
	return written, false
}

// sending must be called before a write for a service. Call the returned function after
// [objectCache.wrote], or after the write failed.
// In between, deletions are recorded, so that a late response cannot bring back an object that another client has deleted.
func (v *objectCache) sending(name catalog.ServiceName) (sent func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.gone[name] = map[types.UID]bool{}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.gone, name)
	}
}

// wrote records a successful write with the object that the API server returned, which is nil for a deletion.
func (v *objectCache) wrote(name catalog.ServiceName, w *Write, object metav1.Object, now time.Time) {
	e := pendingWrite{kind: kindOfObject(w.Object), name: w.Object.GetName(), uid: w.Object.GetUID(),
		object: object, until: now.Add(pendingWriteTTL)}
	v.mu.Lock()
	defer v.mu.Unlock()
	sameObject := func(o pendingWrite) bool { return o.kind == e.kind && o.name == e.name }
	v.pending[name] = append(slices.DeleteFunc(v.pending[name], sameObject), e)
	if object != nil && v.gone[name][object.GetUID()] {
		v.forget(name, object.GetUID())
	}
	if e.kind == kindService && w.Verb == Create {
		delete(v.refusals, name)
	}
}

// deleted drops the pending write of an object that another client deleted. The informer can
// report the deletion before the response to the write arrives.
func (v *objectCache) deleted(object any) {
	if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = gone.Obj
	}
	o, ok := object.(metav1.Object)
	if !ok {
		return
	}
	name, ok := serviceOf(o)
	if !ok { // an export, or an unmanaged object
		name = catalog.ServiceName{Namespace: o.GetNamespace(), Name: keptname.OwnerOf(o)}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.forget(name, o.GetUID())
	if gone := v.gone[name]; gone != nil {
		gone[o.GetUID()] = true
	}
}

func (v *objectCache) forget(name catalog.ServiceName, uid types.UID) {
	v.pending[name] = slices.DeleteFunc(v.pending[name], func(e pendingWrite) bool { return e.object != nil && e.object.GetUID() == uid })
	if len(v.pending[name]) == 0 {
		delete(v.pending, name)
	}
}

// pendingExpiry returns when the service's first pending write expires, or zero. The service must be
// planned again then, because no event will trigger that.
func (v *objectCache) pendingExpiry(name catalog.ServiceName) (due time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, e := range v.pending[name] {
		due = wait.Earliest(due, e.until.Add(time.Millisecond))
	}
	return due
}

// uid returns the UID of a service's ServiceImport or ServiceExport, or "".
func (v *objectCache) uid(kind string, name catalog.ServiceName) types.UID {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, e := range v.pending[name] {
		if e.kind == kind && e.object != nil {
			return e.object.GetUID()
		}
	}
	if i, err := v.imports.ServiceImports(name.Namespace).Get(name.Name); err == nil && kind == kindImport {
		return i.UID
	}
	if x, err := v.exports.ServiceExports(name.Namespace).Get(name.Name); err == nil && kind == kindExport {
		return x.UID
	}
	return ""
}

// dropPending drops all pending writes after an outage, because the store may have lost them. If it
// has not, the next writes carry an old resourceVersion and are safely rejected.
func (v *objectCache) dropPending() {
	v.mu.Lock()
	defer v.mu.Unlock()
	clear(v.pending)
}

// refused records a name, IP or IP family that the service cannot get.
// A rejected Service first gives up the IPs that it requested, and after another rejection its IP family.
func (v *objectCache) refused(name catalog.ServiceName, w *Write) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := v.refusals[name]
	switch o := w.Object.(type) {
	case *corev1.Service:
		if len(o.Spec.ClusterIPs) > 0 {
			t.ips = true
		} else {
			t.family = len(o.Spec.IPFamilies) > 0
		}
	case *discoveryv1.EndpointSlice:
		next := map[string]bool{o.Name: true} // a copy, because Facts share the old map
		if len(t.slices) < maxEndpoints {     // only a bound on memory; at the bound, the set starts again
			maps.Copy(next, t.slices)
		}
		t.slices = next
	}
	v.refusals[name] = t
}

// The kinds of the objects that are written, as they are named in metrics and Events.
const (
	kindImport  = mcsv1beta1.ServiceImportKindName
	kindExport  = mcsv1beta1.ServiceExportKindName
	kindService = "Service"
	kindSlice   = "EndpointSlice"
	kindLease   = "Lease"
	// kindKeptService is the Service of a kept name, or its pods Service.
	kindKeptService = "KeptService"
)

func kindOfObject(o metav1.Object) string {
	switch o.(type) {
	case *mcsv1beta1.ServiceImport:
		return kindImport
	case *mcsv1beta1.ServiceExport:
		return kindExport
	case *corev1.Service:
		if o.GetLabels()[LabelImport] == "" {
			return kindKeptService
		}
		return kindService
	}
	return kindSlice
}
