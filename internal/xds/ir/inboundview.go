package ir

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/locality"
)

// inboundView is the part of the view that servers depend on. The view's mutex guards it.
type inboundView struct {
	inbounds map[catalog.ServiceName]*inbound
	// observed has the services with telemetry. Each has an inbound.
	observed map[catalog.ServiceName]*traffic.TelemetrySettings
	// conditions say which cluster a server belongs to.
	conditions *catalog.Conditions
}

func newInboundView() inboundView {
	return inboundView{inbounds: map[catalog.ServiceName]*inbound{}, observed: map[catalog.ServiceName]*traffic.TelemetrySettings{}, conditions: &catalog.Conditions{}}
}

// addInboundNames adds the services that have or had a policy, even if they are not exported.
func (v *View) addInboundNames(names map[catalog.ServiceName]bool) {
	for name := range v.inbounds {
		names[name] = true
	}
	for written := range v.Follower.Conditions().MTLS {
		if name, err := catalog.ParseServiceName(written); err == nil {
			names[name] = true
		}
	}
}

// updateInbound applies the current policy of a service, after the service itself was updated.
// It adds the topics that this affects to changed, and returns when to call it again, or zero.
func (v *View) updateInbound(name catalog.ServiceName, in locality.Input, now time.Time, changed map[Topic]bool) (again time.Time) {
	var guard *inbound
	mtls, policies := in.Conditions.MTLS[name.String()], in.Conditions.Access.For(traffic.Name(name))
	var telemetry *traffic.TelemetrySettings
	if in.Service != nil {
		telemetry = telemetryOf(in.Service.Traffic)
	}
	if mtls != nil || telemetry != nil || len(policies) > 0 && in.Service != nil {
		guard = newInbound(mtls, in.Service, in.Conditions.Topology, v.TrustDomain)
		guard.policies, again = policies, guard.keepFormerGroups(v.inbounds[name], name, mtls, now)
	}
	if !reflect.DeepEqual(v.inbounds[name], guard) || in.Conditions.Access != nil && in.Conditions != v.conditions || guard != nil && changed[Topic{Aspect: ConfigOf, Service: name}] {
		changed[Topic{Aspect: AnyInbound}] = true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	Put(v.inbounds, name, guard)
	v.updateObserved(name, telemetry, changed)
	v.conditions = in.Conditions
	return again
}

// ServerPolicy is what one port of a server enforces.
type ServerPolicy struct {
	// Callers are those that mTLS admits. They are nil on a plaintext port.
	Callers []string
	// Table also has the effect of the access policies. It is never empty.
	Table access.Table
	// Governed is true if an access policy applies, even as a dry run.
	Governed bool
	// DeclaredHTTP is true if all governed services declare that the port carries HTTP.
	DeclaredHTTP bool
}

func NewServerPolicy(set *access.Set, server access.Server) ServerPolicy {
	p := ServerPolicy{Callers: server.Callers, Table: set.Compile(server), Governed: set.Governs(server)}
	p.DeclaredHTTP = !slices.ContainsFunc(server.Scopes, func(s access.Scope) bool { return s.Port.Protocol != access.HTTP })
	switch {
	case len(p.Table) > 0:
	case server.Callers == nil:
		p.Table = access.Table{{Grant: access.Grant{Denied: true}}}
	default:
		p.Table = access.Table{{Caller: SortedOrDenyAll(nil, server.TrustDomain)[0]}}
	}
	return p
}

// PolicyOf returns what all policies of a server allow together.
func (v *View) PolicyOf(id string, at netip.AddrPort, grpc bool) ServerPolicy {
	set, server := v.describeServer(id, at)
	server.GRPC = grpc
	return NewServerPolicy(set, server)
}

// describeServer reads the mTLS and access policies of a server at the same moment. It takes the
// latter from the inbounds, because the conditions are newer than those during an update.
func (v *View) describeServer(id string, at netip.AddrPort) (*access.Set, access.Server) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	server, objects := access.Server{TrustDomain: v.TrustDomain, Callers: v.callers(id, at)}, map[traffic.Origin]*access.Object{}
	for name, in := range v.inbounds {
		if len(in.policies) == 0 {
			continue
		}
		ports, listing := in.portsOf(id, at)
		for _, p := range ports {
			server.Scopes = append(server.Scopes, access.Scope{Service: traffic.Name(name), Port: p, Clusters: serverClusters(v.conditions, listing, at.Addr())})
			for _, o := range in.policies {
				objects[o.Origin] = o
			}
		}
	}
	slices.SortStableFunc(server.Scopes, func(a, b access.Scope) int { return a.Service.Compare(b.Service) })
	return access.NewSet(slices.Collect(maps.Values(objects))), server
}

// serverClusters returns the clusters that a server may belong to: those that list it as an endpoint,
// or else those whose networks contain it, or else all of this region. Clusters can use the same
// addresses, and a server connects to the replicas of its own region, so local ones take precedence.
func serverClusters(cond *catalog.Conditions, listing []string, address netip.Addr) []string {
	remote := func(cluster string) bool { return cond.ClusterRegion[cluster] != cond.Region }
	candidates := slices.Clone(listing)
	for cluster, networks := range cond.Networks {
		if len(listing) == 0 && slices.ContainsFunc(networks, func(n catalog.ClientPrefix) bool { return n.Prefix.Contains(address) }) {
			candidates = append(candidates, cluster)
		}
	}
	if len(candidates) == 0 {
		candidates = slices.Collect(maps.Keys(cond.ClusterRegion))
	}
	slices.Sort(candidates)
	if local := slices.DeleteFunc(slices.Clone(candidates), remote); len(local) > 0 {
		return local
	}
	return candidates
}

// callers returns the callers that all mTLS policies of a server allow. It returns nil if none
// applies, and the server then uses plaintext. The caller holds the view's mutex.
func (v *View) callers(id string, at netip.AddrPort) (callers []string) {
	for _, in := range v.inbounds {
		if !in.requiresMTLS(id, at) {
			continue
		}
		if callers == nil {
			callers = EveryWorkload(v.TrustDomain)
		}
		callers = SortedOrDenyAll(intersectCallers(callers, in.callers), v.TrustDomain)
	}
	return callers
}

// RejectsServer reports whether a server belongs to a service whose clients do not accept its
// identity. A service that is not exported at the moment rejects no server.
func (v *View) RejectsServer(id string, at netip.AddrPort) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for name, in := range v.inbounds {
		if s := v.services[name]; s != nil && in.requiresMTLS(id, at) && !slices.Contains(s.Servers, id) {
			return true
		}
	}
	return false
}
