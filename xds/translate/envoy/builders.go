package envoy

import (
	"maps"
	"net/netip"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// instance is an Envoy during one build. It is made of the builder's fields and the view.
type instance struct {
	ir.Workload
	view         *ir.View
	proxy        *Proxy
	zone, region string
	signals      bool
	newChains    bool
}

func (a *instance) observer() Observer {
	return Observer{Identity: a.Identity, Region: a.region, Signals: a.signals, NewChains: a.newChains}
}

func revisionOf(s *ir.Service) uint64 { return s.Revision }

func configTopics(patterns []string) (topics []ir.Topic) {
	for _, p := range patterns {
		name, err := catalog.ParseServiceName(p)
		if err != nil { // it has a *
			return []ir.Topic{{Aspect: ir.AnyConfig}}
		}
		topics = append(topics, ir.Topic{Aspect: ir.ConfigOf, Service: name})
	}
	return topics
}

// clusterBuilder builds one cluster that an Envoy has named.
type clusterBuilder struct {
	name    string
	service catalog.ServiceName
	secrets string
	signals bool
}

func (b clusterBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.ConfigOf, Service: b.service}}
}

func (b clusterBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	s := v.Service(b.service)
	if s == nil {
		return nil
	}
	spec, exists := s.Clusters[b.name]
	if !exists {
		return nil
	}
	return []*translate.Resource{Observer{Signals: b.signals}.calledCluster(s, b.name, spec, b.secrets)}
}

func (a Observer) calledCluster(s *ir.Service, name string, spec ir.ClusterSpec, secrets string) *translate.Resource {
	c := envoyCluster(&s.Config, name, spec, secrets)
	a.GaugeBreaker(c, spec.Settings.CircuitBreaker)
	return translate.EncodeCluster(&s.Config, c)
}

// clustersBuilder builds all clusters. The collectors among them depend on the services that the Envoy serves.
type clustersBuilder struct {
	ports   translate.Frozen[Proxy]
	zone    string
	server  ir.Workload
	signals bool
}

func (b clustersBuilder) Topics() []ir.Topic {
	proxy := b.ports.Value()
	return append(configTopics(proxy.reached()), ir.Topic{Aspect: ir.AnyTelemetry})
}

func (b clustersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	a := &instance{Workload: b.server, view: v, proxy: new(b.ports.Value()), zone: b.zone}
	byService := translate.Reuse(m, v.Matching(a.proxy.reached()), revisionOf, func(s *ir.Service) (out []*translate.Resource) {
		for _, name := range slices.Sorted(maps.Keys(s.Clusters)) {
			if spec := s.Clusters[name]; spec.Clients&traffic.Envoy != 0 {
				out = append(out, Observer{Signals: b.signals}.calledCluster(s, name, spec, a.proxy.Secrets))
			}
		}
		return out
	})
	return append(slices.Concat(byService...), a.telemetryClusters()...)
}

// caller is what the routes to a service depend on.
type caller struct {
	zone, homeCluster, region string
	// lendsIdentity is true if other machines reach the Envoy's HTTP port.
	lendsIdentity bool
	signals       bool
}

// hosts returns the virtual hosts of a service.
func (c caller) hosts(s *ir.Service) []*routev3.VirtualHost {
	hosts := envoyHosts(s.SeenFrom(c.region), c.zone, c.homeCluster)
	if c.lendsIdentity && s.LimitsCallers {
		refuseSharedPort(&s.Config, hosts)
	}
	for _, host := range hosts {
		host.Metadata = Observer{Signals: c.signals}.TargetMetadata(s.Target())
	}
	return hosts
}

// routesBuilder builds the routes of the HTTP port.
type routesBuilder struct {
	ports  translate.Frozen[Proxy]
	caller caller
}

func (b routesBuilder) Topics() []ir.Topic {
	proxy := b.ports.Value()
	topics := configTopics(proxy.routed())
	if slices.Contains(topics, ir.Topic{Aspect: ir.AnyConfig}) {
		topics = append(topics, ir.Topic{Aspect: ir.AnyWeights})
	}
	return topics
}

func (b routesBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	proxy := b.ports.Value()
	routesOf := func(s *ir.Service) *serviceRoutes {
		hosts := b.caller.hosts(s)
		if proxy.observes(s) {
			viaObservedListener(&s.Config, hosts)
		}
		return encodeServiceRoutes(s.Name, hosts)
	}
	shape := v.Shape() // before the services, which must not be older
	byService := translate.Reuse(m, v.Matching(proxy.routed()), revisionOf, routesOf)
	parts := lists.Map(byService, func(part *serviceRoutes) *translate.Resource { return part.routes })
	r := translate.JoinRoutes(translate.EncodeRoutes(otherHosts()), parts)
	r.Splits = &translate.Splits{Builder: b, Shape: shape, Overrides: (&overrides{held: byService, translate: routesOf}).of}
	return []*translate.Resource{r}
}

// listenersBuilder builds all listeners.
type listenersBuilder struct {
	ports        translate.Frozen[Proxy]
	zone, region string
	server       ir.Workload
	signals      bool
	newChains    bool
}

func (b listenersBuilder) Topics() []ir.Topic {
	proxy := b.ports.Value()
	return append(configTopics(proxy.reached()), ir.Topic{Aspect: ir.AnyInbound})
}

func (b listenersBuilder) Build(v *ir.View, _ *translate.Memo) (out []*translate.Resource) {
	a := &instance{
		Workload:  b.server,
		view:      v,
		proxy:     new(b.ports.Value()),
		zone:      b.zone,
		region:    b.region,
		signals:   b.signals,
		newChains: b.newChains,
	}
	if a.proxy.Listen.IsValid() {
		out = append(out, a.httpListener())
		out = append(out, a.observedListeners()...)
	}
	for _, at := range InOrder(a.proxy.Forward) {
		out = append(out, a.forwardListener(at))
	}
	for _, at := range InOrder(a.proxy.Serve) {
		out = append(out, a.serveListeners(at)...)
	}
	return out
}

// forwardListener is the TCP port for one target. Its connections stay with the server that
// they first reached, so they are drained when a server is no longer accepted. If the target does
// not exist, Envoy keeps the port, so that no other program takes it, and closes new connections.
func (a *instance) forwardListener(at netip.AddrPort) *translate.Resource {
	name := ir.ForwardPrefix + at.String()
	s, p := a.view.TCPTarget(a.proxy.Forward[at], a.zone)
	if s == nil || s.LimitsCallers && lendsIdentity(at) {
		return envoyListener(name, at, translate.Chain(TCPProxy("unknown"), nil))
	}
	proxy := TCPProxy(s.Cluster(p))
	a.observer().CountConnections(proxy, s.Cluster(p), false)
	listener := SocketListener(name, at, translate.Chain(proxy, nil))
	a.logForwarded(listener, s, s.Cluster(p))
	r := translate.Encode(name, listener)
	r.Clusters = []string{s.Cluster(p)}
	return drainOnRevocation(r, s.AcceptedServers(p))
}

// serveListeners returns the listeners of a port that Envoy serves. The first one accepts the
// connections, and is drained when Envoy's own identity is removed from the service.
func (a *instance) serveListeners(at netip.AddrPort) []*translate.Resource {
	policy := ServedPolicy{Policy: a.view.PolicyOf(a.Identity, a.EndpointAt(at), false)}
	policy.enforce(a.view.CallerLimits(a.Identity, a.EndpointAt(at)))
	policy.telemetry = a.serverTelemetry(at)
	if a.signals {
		policy.tappedAs = a.EndpointAt(at)
	}
	listeners := ServedPort{At: at}.Listeners(a.proxy.Secrets, policy, a.view.TrustDomain)
	public := drainOnRevocation(listeners[0], a.view.OwnIdentity(a.Workload, at))
	public.Serves, public.MTLS = at.String(), policy.Callers != nil
	return listeners
}
