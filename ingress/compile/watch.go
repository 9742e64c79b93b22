package compile

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/wait"
)

type watcher struct {
	store              *Store
	wake               chan struct{}
	gateways, keyPairs set[traffic.Name]
}

// Watch implements [ingress.Directory]. Its first changes, once the store is ready, name every Gateway.
func (s *Store) Watch() ingress.Watcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &watcher{store: s, wake: make(chan struct{}, 1)}
	s.watchers.add(w)
	if s.isReady() {
		w.start()
	}
	return w
}

func (w *watcher) start() {
	for _, source := range w.store.sources {
		for name := range source.gateways {
			w.gateways.add(name)
		}
	}
	wait.Wake(w.wake)
}

func (s *Store) notify(note func(*watcher)) {
	if !s.isReady() {
		return
	}
	for w := range s.watchers {
		note(w)
		wait.Wake(w.wake)
	}
}

func (w *watcher) Changed() <-chan struct{} { return w.wake }

func (w *watcher) Take() ingress.Changes {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	return ingress.Changes{Gateways: slices.Collect(maps.Keys(w.gateways.take())), KeyPairs: slices.Collect(maps.Keys(w.keyPairs.take()))}
}

func (w *watcher) Close() {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	delete(w.store.watchers, w)
}

// StatusWatcher collects the changes of a [Source] for one reader.
type StatusWatcher struct {
	source  *Source
	wake    chan struct{}
	objects set[Key]
}

// Watch returns a new watcher. Its first changes, once the store is ready, name every object that has a status.
func (s *Source) Watch() *StatusWatcher {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	w := &StatusWatcher{source: s, wake: make(chan struct{}, 1)}
	s.watchers.add(w)
	if s.store.isReady() {
		w.start()
	}
	return w
}

func (w *StatusWatcher) start() {
	for key := range w.source.statuses {
		w.addObject(key)
	}
	wait.Wake(w.wake)
}

func (w *StatusWatcher) addObject(key Key) {
	if key.Kind != operatorPolicy && key.Kind != operatorTelemetry {
		w.objects.add(key)
	}
}

func (s *Source) notify(note func(*StatusWatcher)) {
	if !s.store.isReady() {
		return
	}
	for w := range s.watchers {
		note(w)
		wait.Wake(w.wake)
	}
}

// Changed is readable when Take has something to return, or [Source.Secrets] has changed.
func (w *StatusWatcher) Changed() <-chan struct{} { return w.wake }

// Take returns the objects whose [Source.Status] may have changed since its last call.
func (w *StatusWatcher) Take() []Key {
	w.source.store.mu.Lock()
	defer w.source.store.mu.Unlock()
	return slices.Collect(maps.Keys(w.objects.take()))
}

// Close ends the watch.
func (w *StatusWatcher) Close() {
	w.source.store.mu.Lock()
	defer w.source.store.mu.Unlock()
	delete(w.source.watchers, w)
}
