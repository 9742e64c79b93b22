package compile

import (
	"maps"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
)

// Source has the objects of one origin. The caller of a setter must not change the values afterwards.
type Source struct {
	store *Store
	// cluster is empty for the operators' source.
	cluster  string
	loaded   bool
	watchers set[*StatusWatcher]

	// The inputs.
	objects     map[Key]*object
	attachments index[Key, *object]

	// The state of the tasks.
	stale                       [numSteps]set[Key]
	readers                     index[topic, task]
	reads                       map[task][]topic
	wantedSecrets, staleSecrets set[traffic.Name]

	// The results of the steps, in their order.
	edgePolicies map[Key]*edgepolicy.Resolved
	frames       map[traffic.Name]*frame
	parents      map[Key]*parent
	routes       map[Key]*route
	budgets      map[string]*budget
	tables       map[listenerID]*table
	users        counts[Key, use]
	edgeNotes    counts[Key, string]
	secured      map[Key]map[use]*ingress.BackendTLS
	backendTLS   map[traffic.Name]map[ingress.BackendPort]*ingress.BackendTLS
	gateways     map[traffic.Name]*ingress.Gateway
	statuses     map[Key]*Status

	// overlaps are found when a report needs them, and forgotten when a route changes.
	overlaps map[traffic.Name]*overlaps
}

func newSource(store *Store, cluster string) *Source {
	return &Source{
		store:        store,
		cluster:      cluster,
		objects:      map[Key]*object{},
		attachments:  index[Key, *object]{},
		readers:      index[topic, task]{},
		reads:        map[task][]topic{},
		edgePolicies: map[Key]*edgepolicy.Resolved{},
		frames:       map[traffic.Name]*frame{},
		parents:      map[Key]*parent{},
		routes:       map[Key]*route{},
		budgets:      map[string]*budget{},
		tables:       map[listenerID]*table{},
		users:        counts[Key, use]{},
		edgeNotes:    counts[Key, string]{},
		secured:      map[Key]map[use]*ingress.BackendTLS{},
		backendTLS:   map[traffic.Name]map[ingress.BackendPort]*ingress.BackendTLS{},
		gateways:     map[traffic.Name]*ingress.Gateway{},
		statuses:     map[Key]*Status{},
	}
}

// onMachines reports whether the Gateways run on plain machines, which have certificates in files and no GatewayClass.
func (s *Source) onMachines() bool { return s.cluster == "" }

func (s *Source) origin(key Key) traffic.Origin {
	return traffic.Origin{Kind: key.Kind, Cluster: s.cluster, Namespace: key.Namespace, Name: key.Name.Name}
}

// put replaces an input, and marks the tasks that it affects. next is nil to remove it.
func (s *Source) put(key Key, next *object) {
	old := s.objects[key]
	if reflect.DeepEqual(old, next) {
		return
	}
	delete(s.objects, key)
	if old != nil {
		s.attach(old, false)
	}
	if next != nil {
		s.objects[key] = next
		s.attach(next, true)
	}
	s.touch(itself, key)
	switch key.Kind {
	case Gateway:
		s.mark(judgeListeners, key)
	case traffic.HTTPRoute, traffic.GRPCRoute, TLSRoute, TCPRoute:
		s.mark(planRoute, key)
	case EdgePolicy:
		s.mark(resolveEdgePolicy, key)
		s.mark(writeStatus, key)
	case GatewayClass, ListenerSet, BackendTLSPolicy, traffic.TrafficPolicy, operatorPolicy, traffic.TelemetryPolicy, operatorTelemetry:
		s.mark(writeStatus, key)
	}
}

func (s *Source) attach(o *object, present bool) {
	for _, target := range o.targets {
		s.attachments.link(target, o, present)
		s.touch(attached, target)
		switch o.key.Kind {
		case ListenerSet:
			s.mark(judgeListeners, target)
		case BackendTLSPolicy:
			s.mark(secureBackend, target)
		}
	}
}

// putValue sets an input that has no metadata. nil removes it.
func putValue[T any](s *Source, key Key, value *T) {
	if value == nil {
		s.put(key, nil)
	} else {
		s.put(key, &object{key: key, value: value})
	}
}

// Set adds or replaces a *GatewayClass, *Gateway, *ListenerSet, *HTTPRoute, *GRPCRoute, *TLSRoute, *TCPRoute,
// *ReferenceGrant or *BackendTLSPolicy of sigs.k8s.io/gateway-api/apis/v1, whichever controller it belongs to.
func (s *Source) Set(object metav1.Object) { s.Apply(Batch{Objects: []metav1.Object{object}}) }

// SetPolicy adds or replaces a TrafficPolicy, a TelemetryPolicy or an EdgePolicy, which may be invalid.
func (s *Source) SetPolicy(policy *traffic.Object) {
	s.Apply(Batch{Policies: []*traffic.Object{policy}})
}

// Delete removes what Set or SetPolicy has added.
func (s *Source) Delete(key Key) { s.Apply(Batch{Delete: []Key{key}}) }

// Batch has the arguments of several calls of [Source.Set], [Source.SetPolicy] and [Source.Delete].
type Batch struct {
	Objects  []metav1.Object
	Policies []*traffic.Object
	Delete   []Key
}

// Apply makes several changes at once, so that no reader sees a route without its policy.
func (s *Source) Apply(b Batch) {
	s.store.update(func() {
		for _, key := range b.Delete {
			s.put(key, nil)
			if shared, ok := s.inCluster(key); ok {
				s.store.cluster.put(shared, nil)
			}
		}
		for _, object := range b.Objects {
			o := s.newObject(object)
			s.put(o.key, o)
		}
		for _, policy := range b.Policies {
			o := newPolicy(policy.Kind, policy)
			s.put(o.key, o)
			if shared, ok := s.inCluster(o.key); ok {
				s.store.cluster.put(shared, newPolicy(shared.Kind, policy))
			}
		}
	})
}

// inCluster returns the key of an operator's policy in the cluster's source, or false if that does not get it.
func (s *Source) inCluster(key Key) (shared Key, ok bool) {
	switch key.Kind {
	case traffic.TrafficPolicy:
		shared = Key{operatorPolicy, key.Name}
	case traffic.TelemetryPolicy:
		shared = Key{operatorTelemetry, key.Name}
	}
	return shared, shared.Kind != "" && s.onMachines() && s.store.cluster != nil
}

// SetNamespace sets the labels of a namespace. nil removes them.
func (s *Source) SetNamespace(name string, labels map[string]string) {
	value := &labels
	if labels == nil {
		value = nil
	}
	s.store.update(func() { putValue(s, keyOf(namespace, "", name), value) })
}

// SetConfigMap sets the value of a ConfigMap's key ca.crt, which is empty if it lacks that key. nil removes the ConfigMap.
func (s *Source) SetConfigMap(name traffic.Name, authorities *string) {
	s.store.update(func() { putValue(s, Key{traffic.ConfigMap, name}, authorities) })
}

// SetSecret sets a Secret. nil removes it.
func (s *Source) SetSecret(name traffic.Name, next *Secret) {
	key, parsed := Key{traffic.Secret, name}, parseSecret(next)
	s.store.update(func() {
		old := valueOf[secret](s.objects[key])
		if old != nil && parsed != nil && reflect.DeepEqual(old.pair, parsed.pair) {
			parsed.pair = old.pair
		} else {
			s.store.notify(func(w *watcher) { w.keyPairs.add(name) })
		}
		if old.whyNoKeyPair() != parsed.whyNoKeyPair() {
			s.touch(result, key)
		}
		putValue(s, key, parsed)
	})
}

// SetService sets a Service of the cluster. nil removes it.
func (s *Source) SetService(name traffic.Name, value *Service) {
	s.store.update(func() { putValue(s, Key{service, name}, value) })
}

// SetDeployment says what became of the Envoys of a Gateway. nil means that nothing is known of them.
func (s *Source) SetDeployment(gateway traffic.Name, value *Deployment) {
	s.store.update(func() { putValue(s, Key{deployment, gateway}, value) })
}

// SetReady says that the source has set all of its objects once, with the Secrets that they refer to.
func (s *Source) SetReady() {
	s.store.update(func() {
		wasReady := s.store.isReady()
		s.store.pass()
		s.loaded = true
		if wasReady || !s.store.isReady() {
			return
		}
		for w := range s.store.watchers {
			w.start()
		}
		for _, source := range s.store.sources {
			for w := range source.watchers {
				w.start()
			}
		}
	})
}

// Secrets returns, in order, the Secrets that the objects refer to and may use. It also works before SetReady.
func (s *Source) Secrets() []traffic.Name {
	s.store.lockUpToDate()
	defer s.store.mu.Unlock()
	return slices.SortedFunc(maps.Keys(s.wantedSecrets), traffic.Name.Compare)
}

// Status returns the status of an object, or nil if this controller has nothing to say about it. Its old entries
// in the status of a route or a policy must then be removed.
func (s *Source) Status(key Key) *Status {
	s.store.lockUpToDate()
	defer s.store.mu.Unlock()
	return s.statuses[key]
}
