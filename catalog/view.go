package catalog

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
)

// Reach is the reachability of another region from this replica.
type Reach uint8

// The states of a region as seen from here.
const (
	// Reachable means that the region's replicas answer.
	Reachable Reach = iota
	// Silent means that the region's replicas are unreachable, and its endpoints are still being probed. Nothing is withdrawn yet.
	Silent
	// ControlPlaneLost means that the region's replicas are unreachable, but its endpoints answer. The last known state is served,
	// marked stale.
	ControlPlaneLost
	// Out means that neither replicas nor endpoints answer. This replica sends no clients there.
	Out
)

var reachNames = [...]string{"reachable", "silent", "control-plane-lost", "out"}

// String returns the lower-case name of the state.
func (r Reach) String() string {
	if int(r) < len(reachNames) {
		return reachNames[r]
	}
	return "invalid"
}

// MarshalText writes the name of the state.
func (r Reach) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// Detour is the part of a region in the current detours. No detour leads to such a region. The zero value means no more than that:
// the region has not answered since another one fell silent.
type Detour struct {
	// Around is true if the region's traffic goes elsewhere. Only, if set, limits that to one service.
	Around bool
	Only   ServiceName
	// Flapping is true if the path to the region keeps failing. The detour then lasts while the region answers.
	Flapping bool
}

// Moves reports whether a service's traffic should leave the region.
func (d Detour) Moves(service ServiceName) bool {
	return d.Around && (d.Only == ServiceName{} || d.Only == service)
}

// Service is everything known of one service, merged over all clusters. Values are immutable; a change makes a new one.
type Service struct {
	Name     ServiceName
	Headless bool
	// Ports is the union over the exporting clusters, merged by name, then
	// protocol and number; the oldest export wins a conflict (KEP-1645).
	Ports []Port
	// Backends has one entry per exporting cluster, ordered by region and cluster.
	Backends []Backend
	// AffinitySeconds is that of the oldest export; 0 is no session affinity.
	AffinitySeconds uint32
	// Properties are those of the oldest export, without reserved keys. They may be nil.
	Properties *Properties
	// Conflicts describes each property on which clusters disagreed.
	Conflicts []Conflict
	// Traffic holds the routes and traffic policies in effect. It is nil if there are none.
	Traffic *traffic.Config
	// Versions holds the endpoints of every usable backend and mirror in Traffic, including those
	// of weight zero and the service itself. A version has no Traffic and no Versions of its own.
	Versions map[traffic.Target]*Service
	// Breakers holds the unexpired decisions of failover on errors, by client region.
	Breakers map[string]*BreakerDecision
	// Demand is what the regions have measured, in order of locality and version. It is measured only for a
	// service whose policy declares a capacity; see [Catalog.SetDemand].
	Demand []Demand
	// Evacuations are those that concern the service, in the order of [Catalog.ScopedEvacuations].
	Evacuations []*ActiveEvacuation
	// Holds delay the return of traffic to localities that have failed.
	Holds []Hold
	// Primary is nil unless the service has one writer.
	Primary *Primary
}

// Backend is one cluster's part of a service.
type Backend struct {
	Region string
	Set    *EndpointSet
	// Health is the effective health of each of Set.Endpoints. In rising precedence, it comes
	// from the source, the region's committed health, newer gossip and this replica's own
	// probes.
	Health []Health
	// Stale is set when the region or its source cannot confirm this state now.
	Stale bool
	// Lanes lead to the endpoints if the region is in another network ([Topology.Remote]). It is
	// nil until the first one is open.
	Lanes *SetLanes
	// Withheld are the endpoints in maintenance, which Set leaves out. Only the services that clients see have any.
	Withheld []Withheld
	Role     WriterRole

	reported  []Health // the health from the source if Health may differ from it, and otherwise nil
	unreached bool     // this replica has probed the endpoints, and none has accepted a connection
}

// LastKnown returns the backend with the health that its cluster last reported, if this replica cannot reach its endpoints at all. That
// may mean only that a firewall lets none but the clients through.
func (b Backend) LastKnown() (_ Backend, differs bool) {
	if !b.unreached || b.reported == nil {
		return b, false
	}
	b.Health = slices.Clone(b.reported)
	for i, h := range b.Health {
		if h == Unknown && b.IsPod(i) {
			b.Health[i] = Unhealthy
		}
	}
	return b, true
}

// Reported returns the health of endpoint i as its region has published it. Unlike in Health, this replica's probes do not
// override it, and a pod that is starting or stopping is [Unknown].
func (b *Backend) Reported(i int) Health {
	if i < len(b.reported) {
		return b.reported[i]
	}
	return b.HealthOf(i)
}

// HealthOf returns the effective health of endpoint i. That is the source's, if Health is too short to have it.
func (b *Backend) HealthOf(i int) Health {
	if i < len(b.Health) {
		return b.Health[i]
	}
	return b.Set.Endpoints[i].Health
}

// IsPod reports whether endpoint i comes from Kubernetes, so that its health is its own readiness and not the result of a check.
func (b *Backend) IsPod(i int) bool { return b.Set.isPod(i) }

func (s *EndpointSet) isPod(i int) bool { return cmp.Or(s.Endpoints[i].Origin, s.Source) == "kube" }

// The sources in which users list endpoints: the services file, and applied StaticServices.
const (
	SourceFile = "file"
	SourceAPI  = "api"
)

// HasDefaultCheck reports whether the set's own endpoints are listed without a health check. Its cluster then tries their first
// TCP port, or else their first UDP port, and believes the result once it has been a success.
func (s *EndpointSet) HasDefaultCheck() bool {
	canProbe := func(p Port) bool { return p.Protocol == TCP || p.Protocol == UDP }
	return s.Check == nil && (s.Source == SourceFile || s.Source == SourceAPI) && slices.ContainsFunc(s.Ports, canProbe)
}

// HasTCPPort reports whether a connection can probe the set's endpoints.
func (s *EndpointSet) HasTCPPort() bool {
	return slices.ContainsFunc(s.Ports, func(p Port) bool { return p.Protocol == TCP })
}

// Counts reports whether endpoint i is part of the capacity that its locality is expected to have. An endpoint that is
// draining is not, and neither is a pod that is starting or stopping, unless it stands for one that was lost.
func (b *Backend) Counts(i int) bool {
	switch b.HealthOf(i) {
	case Healthy, Degraded:
		return true
	case Draining:
		return false
	}
	return !b.IsPod(i) || b.Reported(i) != Unknown
}

// Closed reports whether the source forbids endpoint i to serve, as for a pod that is not
// ready or is terminating. In contrast, an endpoint that only fails health checks may still
// work, and serves as a last resort.
func (b *Backend) Closed(i int) bool {
	effective, fromSource := b.HealthOf(i), b.Reported(i)
	switch {
	case b.IsPod(i):
		return !effective.Available() && fromSource != Healthy
	case b.Set.Check != nil || b.Set.HasDefaultCheck(): // b.Health includes the results of health checks
		fromSource = b.Set.Endpoints[i].Health
	}
	if b.Set.Endpoints[i].Origin != "" && fromSource == Unknown { // a machine's program that accepts no connection
		fromSource = Unhealthy
	}
	return effective.closed() && fromSource.closed()
}

// Probed returns the backend as it is once this replica's own probes have found the given health of each endpoint.
func (b Backend) Probed(health []Health) Backend {
	reported := make([]Health, len(b.Set.Endpoints))
	for i := range reported {
		reported[i] = b.Reported(i)
	}
	b.Health = health
	b.reported = reported
	return b
}

// only returns the backend with the endpoints whose index keep accepts.
func (b Backend) only(keep func(i int) bool) Backend {
	reduced := b
	reduced.Set = new(*b.Set)
	reduced.Set.Endpoints, reduced.Health, reduced.reported = nil, nil, nil
	for i, e := range b.Set.Endpoints {
		if !keep(i) {
			continue
		}
		reduced.Set.Endpoints = append(reduced.Set.Endpoints, e)
		if i < len(b.Health) {
			reduced.Health = append(reduced.Health, b.Health[i])
		}
		if i < len(b.reported) {
			reduced.reported = append(reduced.reported, b.reported[i])
		}
	}
	return reduced
}

// Available reports whether an endpoint with this health can receive traffic outside panic mode.
func (h Health) Available() bool { return h == Healthy || h == Degraded }

func (h Health) closed() bool { return h == Unhealthy || h == Draining }

// Conditions are the inputs of a resolution other than the service itself. Values are immutable.
type Conditions struct {
	// Region is the replica's own region.
	Region string
	// Isolated means that all other regions are unreachable, so the fault is probably local.
	Isolated bool
	// Reach has an entry for every known region, RTT for every measured one.
	Reach map[string]Reach
	RTT   map[string]time.Duration
	// Detours is nil unless a region has fallen silent while it was in use, and has no verdict yet, or the path to it flaps.
	Detours map[string]Detour
	// Distances are the round-trip times from each region to the others, as the
	// regions publish them; see [Conditions.DistancesFrom].
	Distances map[string]map[string]time.Duration
	// Policies by name ("default" or "namespace/name"), with the fields that they inherit.
	Policies persistent.Map[Policy]
	// PolicyOrigins holds the origin of each policy that comes from a cluster.
	PolicyOrigins persistent.Map[PolicyOrigin]
	// Spreads has the distinct values of [Policy.SpreadWithin], in order. Without any, only the order
	// of the round-trip times matters.
	Spreads []time.Duration
	// MTLS has the mTLS policies by "namespace/name".
	MTLS map[string]*MTLS
	// Access has the access policies in effect. The pointer changes only when they do.
	Access *access.Set
	// Defaults has the policies for namespaces and for the federation. The pointer changes only when they do.
	Defaults *defaults.Set
	// Drills that take traffic away now, in the order of [DrillInForce.Compare].
	Drills []DrillInForce
	// Faults are those that drills inject now into the requests of this region's xDS clients.
	Faults map[ServiceName]*traffic.Fault
	// CutOff is the running drill of kind [DrillIsolate] that cuts the replica's own
	// region off from the others, "" if there is none.
	CutOff string
	// Localities lists every place where an endpoint or a replica is, in order.
	Localities []Locality
	// Prefixes places clients by source address; the longest match wins. It and Networks leave out the
	// clusters in other networks ([Topology.Remote]), whose addresses mean nothing here.
	Prefixes map[netip.Prefix]Locality
	// Networks are the client networks that each cluster announces. Clusters with separate pod
	// networks can announce the same prefix. Prefixes then holds only one of them, preferably
	// that of the local region.
	Networks map[string][]ClientPrefix
	// Topology has the named networks and their gateways. It is nil if there are none.
	Topology *Topology
	// ClusterRegion maps each cluster to its region. Lookups of headless names use it to find out which clusters exist.
	ClusterRegion map[string]string
}

// Policy returns the policy in force for a service: its own, or the default, or
// the zero Policy. The second result is the policy's name, "" if none applies.
func (c *Conditions) Policy(name ServiceName) (Policy, string) {
	own := name.String()
	if p, ok := c.Policies.Lookup(own); ok {
		return p, own
	}
	if p, ok := c.Policies.Lookup(DefaultPolicy); ok {
		return p, DefaultPolicy
	}
	return Policy{}, ""
}

// WithPolicy returns those of some services whose policy passes a test, which the zero Policy must fail. Usually few policies pass
// it, and this is then much faster than calling [Conditions.Policy] for each service.
func (c *Conditions) WithPolicy(services []*Service, passes func(Policy) bool) []*Service {
	byDefault := passes(c.Policies.Get(DefaultPolicy))
	exceptions := map[ServiceName]bool{}
	for written, p := range c.Policies.All() {
		if passes(p) != byDefault {
			namespace, name, _ := strings.Cut(written, "/")
			exceptions[ServiceName{namespace, name}] = true
		}
	}
	if !byDefault && len(exceptions) == 0 {
		return nil
	}
	return lists.Filter(services, func(s *Service) bool { return exceptions[s.Name] != byDefault })
}

// Place returns a client's locality by the longest prefix that contains its address, and that prefix, which is invalid if none
// matches. cluster is the replica's own cluster, which wins among equal prefixes. inside is true if the prefix is that cluster's.
func (c *Conditions) Place(client netip.Addr, cluster string) (at Locality, network netip.Prefix, inside bool) {
	client = client.Unmap().WithZone("")
	for prefix, there := range c.Prefixes {
		if prefix.Contains(client) && prefix.Bits() > network.Bits() {
			at, network = there, prefix
		}
	}
	for _, own := range c.Networks[cluster] {
		if own.Prefix.Contains(client) && own.Prefix.Bits() >= network.Bits() {
			at, network, inside = Locality{Region: c.Region, Zone: own.Zone}, own.Prefix, true
		}
	}
	return at, network, inside
}

// Regions returns the names of all known regions in order.
func (c *Conditions) Regions() []string { return slices.Sorted(maps.Keys(c.Reach)) }

// WithWithheld yields the endpoints with their health, and then those in maintenance.
func (b *Backend) WithWithheld() iter.Seq2[*Endpoint, Health] {
	return func(yield func(*Endpoint, Health) bool) {
		for i := range b.Set.Endpoints {
			if !yield(&b.Set.Endpoints[i], b.HealthOf(i)) {
				return
			}
		}
		for _, w := range b.Withheld {
			if !yield(w.Endpoint, w.Health) {
				return
			}
		}
	}
}
