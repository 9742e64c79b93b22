package xdsserver

import (
	"slices"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// While only the weights of splits change, an explicit Envoy keeps the routes of its HTTP port, and gets the weights that
// differ from them in [ir.WeightsLayer]. Any other change sends the latest routes, and directly after them an empty layer.
//
// The layer never comes first. An Envoy that reconnects would otherwise return to the weights in its old routes until it
// has the new ones.

// weightsLayer is a client's subscription to [ir.WeightsLayer]. The client's lock guards it.
type weightsLayer struct {
	wanted bool
	// exists is true if Envoy has any version of the layer, also from an earlier stream.
	exists bool
	// overrides apply to routes. due is true if they may differ from the version that was sent last.
	routes    *translate.Resource
	overrides map[string]uint32
	due       bool
	version   string
	// unanswered is the nonce of the last response until Envoy has replied, and then zero.
	unanswered uint64
}

// subscribeToWeights handles a request for runtime layers.
func (c *client) subscribeToWeights(r request) {
	l := &c.weights
	if r.nonce >= l.unanswered {
		l.unanswered = 0
	}
	if l.wanted || !slices.Contains(r.names, ir.WeightsLayer) {
		return
	}
	l.wanted = true
	l.exists = r.version != "" || r.versions[ir.WeightsLayer] != ""
	l.due = true
	c.inbox.wake()
}

// overrideWeights reports whether the layer can stand in for the latest routes of the HTTP port, and then updates it.
func (c *client) overrideWeights() bool {
	s := &c.subscriptions[translate.RDS]
	held := s.held[envoy.HTTPName].resource
	if !c.weights.wanted || held == nil || held.Splits == nil || s.refused[envoy.HTTPName] != "" {
		return false
	}
	if held.Splits.Builder != s.watched[envoy.HTTPName].builder { // the client's locality has changed
		return false
	}
	reweighted, ok := c.server.cache.reweighted(held.Splits.Shape)
	if !ok {
		return false
	}
	overrides, ok := held.Splits.Overrides(reweighted)
	if ok {
		c.weights.overrides = overrides
		c.weights.due = true
	}
	return ok
}

// reweighted is [ir.View.Reweighted] between two updates of the view.
func (c *cache) reweighted(shape uint64) (services []*ir.Service, ok bool) {
	c.updating.RLock()
	defer c.updating.RUnlock()
	return c.view.Reweighted(shape)
}

// weightResponses ends a round with the layer, unless the client has that already.
func (c *client) weightResponses() []response {
	l := &c.weights
	if held := c.subscriptions[translate.RDS].held[envoy.HTTPName].resource; held != l.routes {
		l.routes = held
		l.overrides = nil
		l.due = true
	}
	if !l.wanted || !l.due || l.exists && l.routes == nil { // an Envoy that starts asks for its routes after its layers
		return nil
	}
	l.due = false
	resource := encodeLayer(ir.WeightsLayer, l.overrides)
	if resource.Version == l.version {
		return nil
	}
	l.exists = true
	l.version = resource.Version
	l.unanswered = c.runtime.nonce.Add(1)
	return []response{{runtime: true, nonce: l.unanswered, resources: []*translate.Resource{resource}}}
}
