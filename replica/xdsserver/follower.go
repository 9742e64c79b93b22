package xdsserver

import (
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/ir"
)

// maxUpdateRounds limits how long clients wait for a catalog whose objects keep changing.
const maxUpdateRounds = 8

// follower brings the changes of the catalog and of the Gateways into a server.
//
// One change of the catalog can affect many services and Gateways, which are read one after the other while the
// catalog goes on. The clients must get all of such a change or nothing. So no build ends during an update, and an
// update goes on until no object has changed while it was reading.
type follower struct {
	server   *Server
	catalog  *catalog.Watch
	gateways ingress.Watcher // may be nil
	// left are the changes that arrived during the last update. The watch is still readable for them.
	left catalog.Changes
}

// update applies what has changed. gatewaysChanged is true if their watcher was readable.
func (f *follower) update(gatewaysChanged bool) {
	s := f.server
	s.cache.updating.Lock()
	defer s.cache.updating.Unlock()
	changes := f.catalog.Take()
	changes.All = changes.All || f.left.All
	changes.Conditions = changes.Conditions || f.left.Conditions
	changes.Services = append(changes.Services, f.left.Services...)
	for range maxUpdateRounds {
		s.take(changes)
		if f.gateways != nil && (changes.Conditions || gatewaysChanged) {
			f.updateGateways(changes.Conditions)
		}
		if changes = f.catalog.Take(); !changes.Conditions {
			break
		}
	}
	f.left = changes
}

func (f *follower) updateGateways(objectsChanged bool) {
	s := f.server
	if objectsChanged && s.SyncIngress != nil {
		s.SyncIngress()
	}
	changes := f.gateways.Take()
	for _, name := range changes.Gateways {
		s.gateways.pin(name)
	}
	s.cache.invalidate(ingressTopics(changes))
}

// pinnedGateways has each Gateway as it was at the last update of the view. The directory itself can be ahead of the
// view, and have routes to services that the view lacks.
type pinnedGateways struct {
	ingress.Directory
	mu     sync.Mutex
	pinned map[traffic.Name]*ingress.Gateway
}

func (p *pinnedGateways) pin(name traffic.Name) {
	g := p.Directory.Gateway(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	ir.Put(p.pinned, name, g)
}

// Gateway returns a new Gateway at once, because an Envoy that reconnects would otherwise lose its listeners.
func (p *pinnedGateways) Gateway(name traffic.Name) *ingress.Gateway {
	p.mu.Lock()
	g := p.pinned[name]
	p.mu.Unlock()
	if g == nil {
		return p.Directory.Gateway(name)
	}
	return g
}
