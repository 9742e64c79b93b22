package ir

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
)

// Topic is a part of the view that resources depend on. The zero topic never changes.
type Topic struct {
	Aspect  Aspect
	Service catalog.ServiceName
	Address netip.Addr
}

type Aspect int

const (
	EndpointsOf Aspect = iota + 1 // one service
	ConfigOf                      // one service
	AnyConfig                     // any service, in more than its weights
	AnyWeights
	AnyInbound
	AnyTelemetry   // the services with telemetry, their servers and their collectors
	exportOf       // the endpoints of one export of the gateways; see [ExportTopic]
	AnyExport      // the list of exports
	AnyGatewayPeer // the gateways of other networks
	AnyLane
	DestinationOf // one address
	PodOf         // one pod, whose name is in Service
	EgressOf      // one namespace, which is in Service
	AnyLocal      // everything in the cluster's directory
	ingressOf     // one Gateway; see [IngressTopic]
	keyPairOf     // one Secret; see [KeyPairTopic]
)

// View is the catalog as xDS needs it. One goroutine updates it. All streams read it, and compile
// the dormant services that they need.
type View struct {
	Catalog  *catalog.Catalog
	Follower *follow.Follower
	Gateways *GatewayView
	// Local is nil unless the replica serves sidecars.
	Local *LocalView
	// External has the external services of sidecars. It may be nil.
	External    *external.Directory
	TrustDomain string
	rebuildAt   map[catalog.ServiceName]time.Time // for the next step of a ramp, or when a policy expires

	mu        sync.RWMutex
	revisions uint64
	services  map[catalog.ServiceName]*Service
	dormant   map[catalog.ServiceName]dormantService // none of them is in services
	// shape counts the changes of more than weights, and reweighted has the services that have changed since the last.
	shape      uint64
	reweighted map[catalog.ServiceName]bool
	inboundView
}

func NewView(c *catalog.Catalog, trustDomain string) *View {
	return &View{
		Catalog: c, Follower: follow.New(c, follow.SameForClients), TrustDomain: trustDomain,
		rebuildAt: map[catalog.ServiceName]time.Time{}, services: map[catalog.ServiceName]*Service{}, inboundView: newInboundView(trustDomain),
		dormant: map[catalog.ServiceName]dormantService{}, Gateways: newGatewayView(c),
	}
}

// Take applies a change of the catalog. If all is true, the localities of clients may have changed.
func (v *View) Take(ch catalog.Changes, now time.Time) (changed map[Topic]bool, all bool) {
	names, all := v.Follower.Take(ch)
	if all {
		names = v.everyName()
	}
	changed = v.update(names, now)
	v.followDefaults(changed)
	v.Gateways.take(ch, changed)
	return changed, all
}

// everyName lists the services and policies that there are or were.
func (v *View) everyName() []catalog.ServiceName {
	names := map[catalog.ServiceName]bool{}
	v.mu.RLock()
	for name := range v.services {
		names[name] = true
	}
	for name := range v.dormant {
		names[name] = true
	}
	v.mu.RUnlock()
	for _, s := range v.Catalog.Services() {
		names[s.Name] = true
	}
	v.addInboundNames(names)
	return slices.Collect(maps.Keys(names))
}

// StepRamps rebuilds the services whose ramp has a step due, or whose policy has expired.
func (v *View) StepRamps(now time.Time) map[Topic]bool {
	var due []catalog.ServiceName
	for name, at := range v.rebuildAt {
		if !now.Before(at) {
			due = append(due, name)
		}
	}
	return v.update(due, now)
}

func (v *View) update(names []catalog.ServiceName, now time.Time) map[Topic]bool {
	changed := map[Topic]bool{}
	for _, name := range names {
		in, again := v.Follower.Input(name, now)
		again = wait.Earliest(again, v.updateService(name, in, now, changed))
		Put(v.rebuildAt, name, wait.Earliest(again, v.updateInbound(name, in, now, changed)))
	}
	return changed
}

// updateService stores the latest state of a service, and adds the topics that this affects to
// changed. It returns when a part of the service expires, or zero.
func (v *View) updateService(name catalog.ServiceName, in locality.Input, now time.Time, changed map[Topic]bool) (expires time.Time) {
	v.mu.Lock()
	dormant := v.keepDormant(name, in, changed)
	v.mu.Unlock()
	if dormant {
		return expires
	}
	var next *Service
	old := v.compile(name)
	if in.Service != nil {
		next = nextService(in, old, "", v.TrustDomain, now)
		expires = next.expires
	}
	sameShape := old != nil && next != nil && sameExceptWeights(old.Config, next.Config)
	changed[Topic{Aspect: EndpointsOf, Service: name}] = true
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case sameShape && maps.EqualFunc(old.shares, next.shares, slices.Equal):
		next.Revision = old.Revision
	case sameShape:
		v.reweigh(name, changed)
	case old != next:
		v.reshape(name, changed)
	}
	if next != nil && next.Revision == 0 {
		v.revisions++
		next.Revision = v.revisions
	}
	Put(v.services, name, next)
	return expires
}

// Put sets an entry of a map, or deletes it if the value is zero.
func Put[K, V comparable](m map[K]V, key K, value V) {
	var zero V
	if value == zero {
		delete(m, key)
	} else {
		m[key] = value
	}
}

// Service returns one service; nil if there is none.
func (v *View) Service(name catalog.ServiceName) *Service {
	v.mu.RLock()
	s := v.services[name]
	_, dormant := v.dormant[name]
	v.mu.RUnlock()
	if dormant {
		return v.compile(name)
	}
	return s
}

// Matching returns, in order, the services that are listed as NAMESPACE/NAME, NAMESPACE/* or *.
func (v *View) Matching(patterns []string) []*Service {
	listed := map[string]bool{}
	for _, p := range patterns {
		listed[p] = true
	}
	matches := func(name catalog.ServiceName) bool {
		return listed[Wildcard] || listed[name.Namespace+"/*"] || listed[name.String()]
	}
	v.mu.RLock()
	all, dormant := slices.Collect(maps.Values(v.services)), slices.Collect(maps.Keys(v.dormant))
	v.mu.RUnlock()
	all = slices.DeleteFunc(all, func(s *Service) bool { return !matches(s.Name) })
	for _, name := range dormant {
		if !matches(name) {
			continue
		}
		if s := v.compile(name); s != nil {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *Service) int { return a.Name.Compare(b.Name) })
	return all
}

// TCPTarget returns the service and port of NAME.NAMESPACE[:PORT] for TCP. The service is nil if there is none.
func (v *View) TCPTarget(target, zone string) (*Service, catalog.Port) {
	name, port := ParseTarget(target, zone)
	if s := v.Service(name); s != nil {
		if p, ok := s.RoutedPort(port, "tcp"); ok {
			return s, p
		}
	}
	return nil, catalog.Port{}
}
