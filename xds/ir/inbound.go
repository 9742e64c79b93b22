package ir

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// inboundView is the part of the view that servers depend on. The view's mutex guards it.
type inboundView struct {
	servers serverport.Index
	// inputs has the input of each service in servers, unless a part of it expires. Only updates use it, without the mutex.
	inputs map[catalog.ServiceName]serversInput
	// observed has the services with telemetry.
	observed map[catalog.ServiceName]*traffic.TelemetrySettings
}

func newInboundView(trustDomain string) inboundView {
	return inboundView{
		servers: serverport.Index{
			TrustDomain: trustDomain,
			Conditions:  &catalog.Conditions{},
			Services:    map[catalog.ServiceName]*serverport.Servers{},
		},
		inputs:   map[catalog.ServiceName]serversInput{},
		observed: map[catalog.ServiceName]*traffic.TelemetrySettings{},
	}
}

// addInboundNames adds the services that have or had a policy, even if they are not exported.
func (v *View) addInboundNames(names map[catalog.ServiceName]bool) {
	for name := range v.servers.Services {
		names[name] = true
	}
	for written := range v.Follower.Conditions().MTLS {
		if name, err := catalog.ParseServiceName(written); err == nil {
			names[name] = true
		}
	}
}

// followDefaults applies the defaults to the servers of a federation without any service, for which [View.updateInbound] is not called.
func (v *View) followDefaults(changed map[Topic]bool) {
	cond := v.Follower.Conditions()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.servers.Conditions.Defaults != cond.Defaults {
		v.servers.Conditions = cond
		v.servers.Region = cond.Region
		changed[Topic{Aspect: AnyInbound}] = true
	}
}

// updateInbound applies the current policy of a service, after the service itself was updated.
// It adds the topics that this affects to changed, and returns when to call it again, or zero.
func (v *View) updateInbound(name catalog.ServiceName, in locality.Input, now time.Time, changed map[Topic]bool) (again time.Time) {
	previous := v.servers.Services[name]
	next := previous
	input := serversInput{service: in.Service, conditions: in.Conditions}
	if !v.inputs[name].givesSameServers(input) {
		next = serverport.ServersOf(name, in.Service, in.Conditions, v.TrustDomain, in.Conditions.Topology.Network())
		if next != nil {
			again = next.KeepFormer(previous, name, now, RemovalTimeout)
		}
	}
	if next == nil || !again.IsZero() {
		input = serversInput{}
	}
	Put(v.inputs, name, input)
	isReconfigured := next != nil && changed[Topic{Aspect: ConfigOf, Service: name}]
	if !reflect.DeepEqual(previous, next) || isReconfigured || affectsEveryServer(v.servers.Conditions, in.Conditions) {
		changed[Topic{Aspect: AnyInbound}] = true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	Put(v.servers.Services, name, next)
	v.updateObserved(name, next.Telemetry(), changed)
	v.servers.Conditions = in.Conditions
	v.servers.Region = in.Conditions.Region
	return again
}

// affectsEveryServer reports whether something has changed that also governs the servers which no service lists: the defaults,
// the access policies, or the clusters by which those select servers.
func affectsEveryServer(before, after *catalog.Conditions) bool {
	if before == after || before.Defaults != after.Defaults || before.Access != after.Access {
		return before != after
	}
	sameClusters := maps.Equal(before.ClusterRegion, after.ClusterRegion) && maps.EqualFunc(before.Networks, after.Networks, slices.Equal)
	return !sameClusters && (after.Access != nil || after.Defaults != nil)
}

// serversInput is what [serverport.ServersOf] was called with.
type serversInput struct {
	service    *catalog.Service
	conditions *catalog.Conditions
}

// givesSameServers recognizes a change that only affects health, or which regions are reachable. The loss of a region updates
// every service, and clients cannot fail over until that is done.
func (a serversInput) givesSameServers(b serversInput) bool {
	if a.service == nil || b.service == nil || len(b.service.Versions) > 0 { // the backends of routes are not compared
		return false
	}
	x, y := a.conditions, b.conditions
	name := a.service.Name.String()
	if x.Access != y.Access || x.Defaults != y.Defaults || x.MTLS[name] != y.MTLS[name] {
		return false
	}
	sameBackend := func(old, next catalog.Backend) bool { // health does not decide which servers a policy governs
		return old.Set == next.Set && x.Topology.Remote(old.Region) == y.Topology.Remote(next.Region)
	}
	old, next := *a.service, *b.service
	old.Backends, next.Backends = nil, nil
	return slices.EqualFunc(a.service.Backends, b.service.Backends, sameBackend) && reflect.DeepEqual(&old, &next)
}

// PolicyOf returns what all policies of a server allow together.
func (v *View) PolicyOf(id string, at netip.AddrPort, grpc bool) serverport.Policy {
	v.mu.RLock()
	port := v.servers.At(id, at)
	v.mu.RUnlock()
	port.GRPC = grpc
	return port.Policy()
}

// RejectsServer reports whether a server belongs to a service whose clients do not accept its
// identity. A service that is not exported at the moment rejects no server.
func (v *View) RejectsServer(id string, at netip.AddrPort) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for name, servers := range v.servers.Services {
		if s := v.services[name]; s != nil && servers.RequiresMTLS(id, at) && !slices.Contains(s.Servers, id) {
			return true
		}
	}
	return false
}

// Workload is a client that may be a server.
type Workload struct {
	Identity string
	// Address is where it connects from.
	Address netip.Addr
}

// EndpointAt returns the address at which other workloads reach one of its listeners.
func (w Workload) EndpointAt(at netip.AddrPort) netip.AddrPort {
	ip := at.Addr().Unmap()
	if !ip.IsValid() || ip.IsUnspecified() {
		ip = w.Address
	}
	return netip.AddrPortFrom(ip, at.Port())
}

// OwnIdentity is an entry for the allowed list of a server's listener. It is missing while the
// server's identity is not among those of its service, so that the removal drains the server.
func (v *View) OwnIdentity(w Workload, at netip.AddrPort) []string {
	if v.RejectsServer(w.Identity, w.EndpointAt(at)) {
		return nil
	}
	return []string{"self"}
}
