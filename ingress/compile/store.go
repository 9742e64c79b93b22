package compile

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

// Config says which sources a [Store] has.
type Config struct {
	// Cluster is the Kubernetes cluster whose Gateways the replica serves, or empty if there is none.
	Cluster string
	// Imports returns a federated service, or nil; see [Store.RefreshImports]. A store with a cluster and without
	// Imports is not part of a replica, and is ready without the operators' objects.
	Imports func(traffic.Name) *Service
}

// Store holds the objects of a replica's sources, and what they compile to. It is safe for concurrent use.
type Store struct {
	config            Config
	cluster, operator *Source
	// sources has the operators' source first, because the cluster's reads its results.
	sources []*Source

	mu sync.Mutex
	// imports has the federated services that tasks have read.
	imports  map[traffic.Name]*Service
	watchers set[*watcher]
}

var _ ingress.Directory = (*Store)(nil)

// New returns an empty store.
func New(config Config) *Store {
	s := &Store{config: config, imports: map[traffic.Name]*Service{}}
	s.operator = newSource(s, "")
	s.sources = []*Source{s.operator}
	if config.Cluster != "" {
		s.cluster = newSource(s, config.Cluster)
		s.sources = append(s.sources, s.cluster)
		s.operator.loaded = config.Imports == nil
	}
	return s
}

// Cluster returns the source for the objects of Kubernetes, or nil without [Config.Cluster].
func (s *Store) Cluster() *Source { return s.cluster }

// Operator returns the source for the objects that operators apply.
func (s *Store) Operator() *Source { return s.operator }

// update makes a change. Until the store is ready, the work waits for a reader, so that loading takes one pass.
func (s *Store) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	if s.isReady() {
		s.pass()
	}
}

// lockUpToDate locks the store for a reader.
func (s *Store) lockUpToDate() {
	s.mu.Lock()
	if !s.isReady() {
		s.pass()
	}
}

func (s *Store) pass() {
	for _, source := range s.sources {
		source.pass()
	}
}

func (s *Store) isReady() bool { return s.operator.loaded && (s.cluster == nil || s.cluster.loaded) }

// RefreshImports reads some federated services again.
func (s *Store) RefreshImports(names ...traffic.Name) {
	s.update(func() { s.refreshImports(names) })
}

// RefreshAllImports reads all federated services again that objects refer to.
func (s *Store) RefreshAllImports() {
	s.update(func() { s.refreshImports(slices.Collect(maps.Keys(s.imports))) })
}

func (s *Store) refreshImports(names []traffic.Name) {
	for _, name := range names {
		key := Key{serviceImport, name}
		old, known := s.imports[name]
		inUse := known && slices.ContainsFunc(s.sources, func(source *Source) bool { return source.isRead(key) })
		if inUse && reflect.DeepEqual(old, s.config.Imports(name)) {
			continue
		}
		delete(s.imports, name)
		for _, source := range s.sources {
			source.touch(itself, key)
		}
	}
}

func (s *Store) imported(name traffic.Name) *Service {
	if _, known := s.imports[name]; !known && s.config.Imports != nil {
		s.imports[name] = s.config.Imports(name)
	}
	return s.imports[name]
}

// Ready implements [ingress.Directory].
func (s *Store) Ready() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isReady()
}

// WaitsForCluster reports whether the store is not ready only because its cluster has not been read.
func (s *Store) WaitsForCluster() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.operator.loaded && !s.isReady()
}

// Gateway implements [ingress.Directory]. An operator's Gateway hides the cluster's Gateway of the same name.
func (s *Store) Gateway(name traffic.Name) *ingress.Gateway {
	s.lockUpToDate()
	defer s.mu.Unlock()
	for _, source := range s.sources {
		if g := source.gateways[name]; g != nil {
			return g
		}
	}
	return nil
}

// Gateways implements [ingress.Directory].
func (s *Store) Gateways() []*ingress.Gateway {
	s.lockUpToDate()
	defer s.mu.Unlock()
	all := map[traffic.Name]*ingress.Gateway{}
	for _, source := range slices.Backward(s.sources) {
		maps.Copy(all, source.gateways)
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *ingress.Gateway) int { return a.Name.Compare(b.Name) })
}

// KeyPair implements [ingress.Directory].
func (s *Store) KeyPair(name traffic.Name) *ingress.KeyPair {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cluster == nil {
		return nil
	}
	if parsed := valueOf[secret](s.cluster.objects[Key{traffic.Secret, name}]); parsed != nil {
		return parsed.pair
	}
	return nil
}
