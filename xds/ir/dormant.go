package ir

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// dormantService is the input of a service that no client has asked for. Clients use a small part
// of a large catalog, so the view compiles the other services only on demand.
type dormantService struct {
	service    *catalog.Service
	conditions *catalog.Conditions
}

// canBeDormant reports whether a service compiles to the same result at any time and whatever its
// earlier states were, and whether no server's configuration depends on it.
func canBeDormant(in locality.Input) bool {
	if in.Service == nil || in.Service.Traffic != nil || in.Ramp != nil {
		return false
	}
	name := in.Service.Name
	return in.Conditions.MTLS[name.String()] == nil && len(in.Conditions.Access.For(traffic.Name(name))) == 0
}

// keepDormant stores the input of a service without compiling it, and reports whether that was
// possible. The caller holds the view's mutex.
func (v *View) keepDormant(name catalog.ServiceName, in locality.Input, changed map[Topic]bool) bool {
	if v.services[name] != nil || !canBeDormant(in) {
		return false
	}
	if _, known := v.dormant[name]; !known { // a client may be waiting for it
		changed[Topic{Aspect: EndpointsOf, Service: name}] = true
		v.reshape(name, changed)
	}
	v.dormant[name] = dormantService{in.Service, in.Conditions}
	return true
}

// compile returns a service, and compiles it first if it is dormant. It returns nil if there is no
// such service.
func (v *View) compile(name catalog.ServiceName) *Service {
	v.mu.Lock()
	defer v.mu.Unlock()
	if d, ok := v.dormant[name]; ok {
		s := newService(locality.Input{Service: d.service, Conditions: d.conditions}, "", v.TrustDomain, time.Now())
		v.revisions++
		s.Revision, v.services[name] = v.revisions, s
		delete(v.dormant, name)
	}
	return v.services[name]
}

// Ramp returns the ramp factors of a service without compiling it. A ramping service is never dormant.
func (v *View) Ramp(name catalog.ServiceName) locality.Factors {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if s := v.services[name]; s != nil {
		return s.Input.Ramp
	}
	return nil
}

// Compiled returns the number of services that are not dormant.
func (v *View) Compiled() int {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return len(v.services)
}
