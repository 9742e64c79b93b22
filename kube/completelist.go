package kube

import (
	"errors"
	"time"

	"k8s.io/client-go/tools/cache"
)

// UninstalledAfter is how long a kind must be missing before its objects count as deleted.
// An API server that is starting may not serve it yet.
const UninstalledAfter = time.Minute

// Link has the methods of [Cluster] that report on the connection to the API server.
type Link interface {
	State() (since time.Time, err error)
	Lacking(resource string) (since time.Time, err error)
}

// CompleteList returns the objects of an informer, and whether the list is complete. Only an object that a complete list lacks may
// be deleted from the federation. No list is complete during an outage, and a kind whose CRD is uninstalled has no objects.
func CompleteList[T any](link Link, resource string, synced bool, cached func() []T) (objects []T, complete bool) {
	_, outage := link.State()
	since, lacking := link.Lacking(resource)
	if errors.Is(lacking, ErrNotInstalled) && time.Since(since) > UninstalledAfter {
		return nil, outage == nil
	}
	return cached(), synced && outage == nil && lacking == nil
}

// OnChange returns a handler that calls fn for every event.
func OnChange(fn func()) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{AddFunc: func(any) { fn() }, UpdateFunc: func(any, any) { fn() }, DeleteFunc: func(any) { fn() }}
}

// WriteResult returns the label with which metrics count a write.
func WriteResult(err error) string {
	if err != nil {
		return "failed"
	}
	return "ok"
}
