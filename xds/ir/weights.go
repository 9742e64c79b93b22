package ir

import (
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
)

// The weights of a split change at every step of a rollout. The view tells such a change from all others, so that
// an Envoy with many services needs neither its clusters compared nor its routes sent again.

// WeightsLayer is the runtime layer of an explicit Envoy that overrides the weights in the routes of its HTTP port.
const WeightsLayer = "federator.weights"

// sameExceptWeights reports whether two configurations differ at most in the sizes of their shares.
func sameExceptWeights(a, b Config) bool {
	sameClusters := func(x, y []share) bool {
		return slices.EqualFunc(x, y, func(x, y share) bool { return x.cluster == y.cluster })
	}
	if !maps.EqualFunc(a.shares, b.shares, sameClusters) {
		return false
	}
	a.shares = nil
	b.shares = nil
	return reflect.DeepEqual(&a, &b)
}

// reshape records that a service has changed in more than its weights. The caller holds the view's mutex.
func (v *View) reshape(name catalog.ServiceName, changed map[Topic]bool) {
	changed[Topic{Aspect: ConfigOf, Service: name}] = true
	changed[Topic{Aspect: AnyConfig}] = true
	v.shape++
	v.reweighted = nil
}

// reweigh records that only the weights of a service have changed. The caller holds the view's mutex.
func (v *View) reweigh(name catalog.ServiceName, changed map[Topic]bool) {
	changed[Topic{Aspect: ConfigOf, Service: name}] = true
	changed[Topic{Aspect: AnyWeights}] = true
	if v.reweighted == nil {
		v.reweighted = map[catalog.ServiceName]bool{}
	}
	v.reweighted[name] = true
}

// Shape returns a number that changes with every [AnyConfig].
func (v *View) Shape() uint64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.shape
}

// Reweighted returns the services whose weights have changed while the view has had a shape. ok is false if it no
// longer has that shape.
func (v *View) Reweighted(shape uint64) (services []*Service, ok bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if shape != v.shape {
		return nil, false
	}
	for name := range v.reweighted {
		services = append(services, v.services[name])
	}
	return services, true
}
