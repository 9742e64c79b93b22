package exports

import (
	"context"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// RoutesAnnotation, with the value "true" on a ServiceExport, lets the routes whose parent is the
// Service take effect. Without it they are assumed to belong to another mesh.
const RoutesAnnotation = "federator.dev/routes"

// checkRoutesAnnotation reports a value that would otherwise be ignored silently.
func checkRoutesAnnotation(export *mcs.ServiceExport, omitted *omissions) {
	if value, ok := export.Annotations[RoutesAnnotation]; ok && value != "true" && value != "false" {
		omitted.keys = append(omitted.keys, fmt.Sprintf(`routes (annotation %s is %.20q, expected "true" or "false")`, RoutesAnnotation, value))
	}
}

// backendSet holds the Services to which the cluster's routes send traffic. They are published even without a ServiceExport.
type backendSet struct {
	mu    sync.Mutex
	names map[catalog.ServiceName]struct{} // replaced as a whole, so readers need no copy
	// known is closed when names is first set. It is nil if the source does not wait for that.
	known chan struct{}
	once  sync.Once
}

func (b *backendSet) all() map[catalog.ServiceName]struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.names
}

// await waits until the backends are known. It returns false if ctx ends.
func (b *backendSet) await(ctx context.Context) bool {
	if b.known == nil {
		return true
	}
	select {
	case <-b.known:
		return true
	case <-ctx.Done():
		return false
	}
}

// SetBackends replaces the Services that are published as backends of routes. Those without a
// ServiceExport are marked as [catalog.EndpointSet.Unexported]. The caller must not modify names
// afterwards.
func (s *Source) SetBackends(names map[catalog.ServiceName]struct{}) {
	b := &s.backends
	b.mu.Lock()
	old := b.names
	b.names = names
	b.mu.Unlock()
	markMissing := func(from, in map[catalog.ServiceName]struct{}) {
		for name := range from {
			if _, ok := in[name]; !ok {
				s.dirty.markService(name)
			}
		}
	}
	markMissing(old, names)
	markMissing(names, old)
	if b.known != nil {
		b.once.Do(func() { close(b.known) })
	}
}

// Publishable reports whether a Service exists and can be published.
func (s *Source) Publishable(name catalog.ServiceName) bool {
	object, _, _ := s.objects.services.GetByKey(name.String())
	service, _ := object.(*corev1.Service)
	reason, _ := invalidReason(name, service)
	return reason == ""
}

// Export reports whether a Service has a ServiceExport, and whether that opts in to routes.
func (s *Source) Export(name catalog.ServiceName) (exported, optedIn bool) {
	object, _, _ := s.objects.exports.GetByKey(name.String())
	export, ok := object.(*mcs.ServiceExport)
	exported = ok && export.DeletionTimestamp == nil
	return exported, exported && optsIn(export)
}

// AnyOptedIn reports whether any ServiceExport opts in to routes.
func (s *Source) AnyOptedIn() bool { return slices.ContainsFunc(s.objects.exports.List(), optsIn) }

func optsIn(export any) bool {
	return export.(*mcs.ServiceExport).Annotations[RoutesAnnotation] == "true"
}

// ExportsCurrent reports whether the Services and ServiceExports have been listed, and can still be read.
func (s *Source) ExportsCurrent() bool {
	_, lacking := s.lacking("serviceexports")
	unsynced := func(c cache.DoneChecker) bool { return !cache.IsDone(c) }
	return lacking == nil && s.objects.exportsListed() && !slices.ContainsFunc(s.needed, unsynced)
}

// deriveBackend returns the set of a Service without a ServiceExport, if a route names the Service or if it is
// federator's own ([Options.Builtin]), and otherwise nil. derive needs an export, so it gets one without settings.
func (w *worker) deriveBackend(name catalog.ServiceName) *catalog.EndpointSet {
	if _, named := w.backends.all()[name]; !named && name != w.builtin {
		return nil
	}
	in := w.objectsOf(name, nil)
	if in.service == nil {
		return nil
	}
	in.export = &mcs.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name,
		CreationTimestamp: in.service.CreationTimestamp}}
	set, _ := derive(in)
	if set != nil {
		set.Unexported = name != w.builtin
		set.Properties = nil // properties are settings for a ServiceImport
	}
	return set
}
