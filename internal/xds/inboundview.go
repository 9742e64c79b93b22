package xds

import (
	"net/netip"
	"reflect"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/locality"
)

// inboundView is the part of the view that servers depend on. The view's mutex guards it.
type inboundView struct {
	inbounds map[catalog.ServiceName]*inbound
}

func newInboundView() inboundView {
	return inboundView{inbounds: map[catalog.ServiceName]*inbound{}}
}

// addInboundNames adds the services that have or had a policy, even if they are not exported.
func (v *view) addInboundNames(names map[catalog.ServiceName]bool) {
	for name := range v.inbounds {
		names[name] = true
	}
	for written := range v.follower.Conditions().MTLS {
		if name, err := catalog.ParseServiceName(written); err == nil {
			names[name] = true
		}
	}
}

// updateInbound applies the current policy of a service, after the service itself was updated.
// It adds the topics that this affects to changed.
func (v *view) updateInbound(name catalog.ServiceName, in locality.Input, changed map[topic]bool) {
	var guard *inbound
	if policy := in.Conditions.MTLS[name.String()]; policy != nil {
		guard = newInbound(policy, in.Service, v.trustDomain)
	}
	if !reflect.DeepEqual(v.inbounds[name], guard) || guard != nil && changed[topic{configOf, name}] {
		changed[topic{aspect: anyInbound}] = true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	put(v.inbounds, name, guard)
}

// callers returns the callers that all policies of a server allow. It returns nil if no policy
// applies, and the server then uses plaintext.
func (v *view) callers(id string, at netip.AddrPort) (callers []string) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for _, in := range v.inbounds {
		if !in.concerns(id, at) {
			continue
		}
		if callers == nil {
			callers = everyWorkload(v.trustDomain)
		}
		callers = sortedOrDenyAll(intersectCallers(callers, in.callers), v.trustDomain)
	}
	return callers
}

// rejectsServer reports whether a server belongs to a service whose clients do not accept its
// identity. A service that is not exported at the moment rejects no server.
func (v *view) rejectsServer(id string, at netip.AddrPort) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for name, in := range v.inbounds {
		if s := v.services[name]; s != nil && in.concerns(id, at) && !slices.Contains(s.servers, id) {
			return true
		}
	}
	return false
}
