package sidecarxds

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// destinationStats is the name under which the clusters of all addresses share their statistics.
const destinationStats = "destination"

// noSuchPortTimeout limits each attempt to connect to a port that a Service does not declare. Most nodes drop these packets,
// and Envoy counts the connection only when it gives up.
const noSuchPortTimeout = time.Second

// destination is an address that the programs of a namespace dial.
type destination struct {
	source
	// name is that of the address's resources; see [ir.DestinationPrefix].
	name      string
	namespace string
	families  families
}

func (d destination) Topics() []ir.Topic {
	topics := []ir.Topic{{Aspect: ir.DestinationOf, Address: d.address().Addr()}, ir.EgressTopic(d.namespace), {Aspect: ir.AnyLocal}}
	if d.machine != nil { // for the defaults of egress
		topics = append(topics, ir.PodTopic(sidecar.EveryMachine()))
	}
	return topics
}

func (d destination) address() netip.AddrPort { return ir.ParseDestination(d.name) }

// egressFilters returns the filters that log the connections to an outside address which the egress rules deny, or
// would deny, or that look for an external service. It returns nil if there is nothing to do.
// Nodes, for example, can be inside the ranges of the pods.
func (d destination) egressFilters(v *ir.View) []*listenerv3.Filter {
	if filters, _ := d.externalFilters(v); filters != nil {
		return filters
	}
	switch egress := d.lookup(v).Egress(d.namespace); {
	case !d.address().IsValid():
		return nil
	case !egress.Enforced.Allows(d.address()):
		return envoy.NetworkFilters(deniedProxy(d.address().String()))
	case !egress.DryRun.Allows(d.address()):
		return envoy.NetworkFilters(dryRunProxy(d.outsideCluster(), d.address().String()))
	}
	return nil
}

func (d destination) outsideCluster() string { return outsideName + "/" + d.address().String() }

// resolve returns what the address is. The service is nil unless the address belongs to one of its TCP ports.
//
// A Service is [sidecar.Direct] while it has no ready pod. It keeps its listener and its clusters then, because
// requests and WebSockets may still be open.
func (d destination) resolve(v *ir.View, m *translate.Memo) (sidecar.Destination, *ir.Service, catalog.Port) {
	found := d.lookup(v).Destination(d.address(), d.namespace)
	if found.Service.Name == "" && sidecar.VirtualNetwork().Contains(d.address().Addr()) { // any new service may have this address
		m.Follow(ir.Topic{Aspect: ir.DestinationOf, Address: sidecar.VirtualNetwork().Addr()})
		found = d.lookup(v).Destination(d.address(), d.namespace)
	}
	if found.Service.Name == "" {
		return found, nil, catalog.Port{}
	}
	m.Follow(ir.Topic{Aspect: ir.ConfigOf, Service: found.Service})
	var s *ir.Service
	if found.Kind == sidecar.FederatedService {
		s = v.Service(found.Service)
	} else {
		s = v.Local.Service(found.Service, found.Consumer)
	}
	if s == nil {
		return found, nil, catalog.Port{}
	}
	port, ok := s.RoutedPort(ir.PortNumber(catalog.Port{Number: found.Port}), "tcp")
	if !ok {
		return found, nil, catalog.Port{}
	}
	return found, s, port
}

// destinationClustersBuilder builds the cluster of an address, and the clusters that it leads to.
type destinationClustersBuilder struct {
	destination
	zone, secrets string
	signals       bool
}

func (b destinationClustersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	found, s, port := b.resolve(v, m)
	hasListener := s != nil && envoy.Observer{}.DialedFilters(s, port, b.name) != nil
	if found.Kind == sidecar.Outside && b.egressFilters(v) != nil {
		return b.checkedOutside(v)
	}
	// The target is for the connections that no listener of the service counts. The virtual address of a service that has
	// vanished keeps it, because programs still dial that.
	target := translate.Remember(m, func(last *corev3.Metadata) *corev3.Metadata {
		switch {
		case s != nil:
			return envoy.Observer{Signals: b.signals}.TargetMetadata(s.Cluster(port))
		case found.Kind == sidecar.FederatedService:
			return last
		}
		return nil
	})
	lacksPort := found.NoSuchPort || found.Kind == sidecar.FederatedService && v.Service(found.Service) != nil
	if s == nil && lacksPort && b.signals {
		target = envoy.UnknownPortMetadata(found.Service, found.Port)
	}
	if s == nil || found.Kind == sidecar.Direct && !hasListener {
		return []*translate.Resource{b.withoutService(v, found, target)}
	}
	var out []*translate.Resource
	var names []string
	order := []string{s.Cluster(port)}
	for _, name := range slices.Sorted(maps.Keys(s.Clusters)) {
		if spec := s.Clusters[name]; spec.Port == port && spec.Clients&traffic.Envoy != 0 {
			c := withSmallBuffers(envoy.SidecarCluster(&s.Config, name, spec, b.secrets))
			if s.CarriesHTTP(port) {
				envoy.Observer{Signals: b.signals}.GaugeBreaker(c, spec.Settings.CircuitBreaker)
			} else if b.signals {
				c.AltStatName = name + ir.TCPStatisticsSuffix
			}
			r := translate.Encode(name, c)
			r.Servers = s.SidecarServers(port)
			r.MTLS = len(r.Servers) > 0
			out, names = append(out, r), append(names, name)
			// A second cluster would double the limits of a circuit breaker.
			if r.MTLS && !s.CarriesHTTP(port) && name == s.Cluster(port) && spec.Settings.CircuitBreaker == nil {
				patient := translate.Encode(name+ir.PatientSuffix, envoy.PatientCopy(c))
				patient.Servers, patient.MTLS = r.Servers, true
				out, names = append(out, patient), append(names, patient.Name)
				order = append(slices.Repeat(order, quickTurns), patient.Name)
			}
		}
	}
	if hasListener && !s.CarriesHTTP(port) { // also without a patient copy, because a new filter chain closes connections
		c := aliasOf(envoy.AttemptsCluster(s.Cluster(port)), order...)
		c.AltStatName = destinationStats
		attempts := translate.Encode(c.GetName(), c)
		attempts.Clusters = slices.Compact(slices.Clone(order))
		out, names = append(out, attempts), append(names, attempts.Name)
	}
	out = append(out, envoy.SidecarCollector(v, m, s, b.zone, b.secrets)...)
	if found.Kind == sidecar.Direct {
		return append(out, b.withoutService(v, found, target))
	}
	c := aliasOf(b.name, order...)
	c.Metadata = target
	if hasListener {
		c = envoy.WithSmallBuffer(envoy.InternalCluster(b.name))
	}
	if b.signals {
		c.Metadata = envoy.WithDialedTarget(c.GetMetadata(), s.Cluster(port))
	}
	c.AltStatName = destinationStats
	own := translate.Encode(b.name, c)
	own.Clusters, own.HasListener, own.HasRoutes = names, hasListener, s.CarriesHTTP(port)
	return append(out, own)
}

// withoutService returns the cluster of a pod, of an unknown address, or of a service that does not exist.
func (b destinationClustersBuilder) withoutService(v *ir.View, found sidecar.Destination, target *corev3.Metadata) *translate.Resource {
	if found.Kind != sidecar.Direct && found.Kind != sidecar.Outside { // a cluster without endpoints closes the connection
		c := translate.StaticCluster(b.name)
		c.Metadata = target
		c.AltStatName = destinationStats
		return translate.Encode(b.name, c)
	}
	c := withSmallBuffers(passThrough(b.name, destinationStats))
	c.Metadata = target
	if found.NoSuchPort && b.signals {
		c.ConnectTimeout = durationpb.New(noSuchPortTimeout)
	}
	if found.Kind == sidecar.Direct && b.machine == nil && v.Local.Directory.IPv4Of(b.address().Addr()).IsValid() {
		leadTo(c, b.address())
		v.Local.AddIPv4Fallbacks(c.GetLoadAssignment().GetEndpoints())
	}
	var servers []string
	for _, written := range found.Servers {
		id, _ := catalog.SPIFFEID(v.TrustDomain, written)
		servers = append(servers, id)
	}
	if servers != nil {
		envoy.LeadToSidecars(c, b.secrets, servers)
		c.ConnectTimeout = durationpb.New(envoy.HandshakeTimeout)
		envoy.BePatient(c)
	}
	r := translate.Encode(b.name, c)
	r.MTLS = servers != nil
	r.Servers = servers
	return r
}

// checkedOutside returns the clusters that lead to the listener with the [destination.egressFilters], and on from there.
func (b destinationClustersBuilder) checkedOutside(v *ir.View) []*translate.Resource {
	toListener := envoy.InternalCluster(b.name)
	onward := withSmallBuffers(passThrough(b.outsideCluster(), destinationStats))
	toListener.AltStatName = destinationStats
	leadTo(onward, b.address())
	// The listener sees each attempt to connect to it, so a denial is counted before it.
	filters, clusters := b.externalFilters(v)
	if rules := b.lookup(v).Egress(b.namespace).Enforced; filters == nil && !rules.Allows(b.address()) {
		toListener.Metadata = envoy.Observer{Signals: b.signals}.TargetMetadata(ir.EgressTarget(b.namespace, rules.Policies))
	}
	own := translate.Encode(b.name, toListener)
	own.HasListener = true
	own.Clusters = clusters
	return []*translate.Resource{translate.Encode(onward.GetName(), onward), own}
}

// leadTo gives a cluster of [originalDestination] a fixed address instead.
func leadTo(c *clusterv3.Cluster, at netip.AddrPort) {
	c.ClusterDiscoveryType = nil
	c.LbPolicy = clusterv3.Cluster_ROUND_ROBIN
	c.CleanupInterval = nil
	c.LoadAssignment = translate.StaticCluster(c.GetName(), at.String()).GetLoadAssignment()
}

// quickTurns is how often the cluster of a service comes before its patient copy. Envoy passes the share of a cluster's ejected
// endpoints on to the next cluster. With these repetitions, that is the patient one only if nine of ten endpoints are ejected.
const quickTurns = 8

// aliasOf returns a cluster that has the endpoints of others, in their order of priority. Load reports name those.
func aliasOf(name string, others ...string) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name:                 name,
		LbPolicy:             clusterv3.Cluster_CLUSTER_PROVIDED,
		CircuitBreakers:      translate.NoBreakers(),
		ClusterDiscoveryType: translate.AggregateOf(others...),
	}
}

// destinationListenerBuilder builds the internal listener of an address, if it needs one.
type destinationListenerBuilder struct {
	destination
	observer envoy.Observer
}

func (b destinationListenerBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	var filters []*listenerv3.Filter
	switch found, s, port := b.resolve(v, m); {
	case s != nil:
		filters = b.observer.DialedFilters(s, port, b.name)
	case found.Kind == sidecar.Outside:
		filters = b.egressFilters(v)
	}
	if filters == nil {
		return nil
	}
	l := envoy.InternalListener(b.name, []*listenerv3.FilterChain{{Name: outboundName, Filters: filters}})
	l.StatPrefix = destinationStats
	l.TrafficDirection = corev3.TrafficDirection_OUTBOUND
	return []*translate.Resource{translate.Encode(b.name, envoy.LimitListenerBuffers(l, envoy.LocalWindow))}
}

// destinationRoutesBuilder builds the routes of that listener. They outlive it, for the connections that are draining.
type destinationRoutesBuilder struct {
	destination
	region, zone, cluster string
}

func (b destinationRoutesBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	_, s, port := b.resolve(v, m)
	if s == nil {
		return nil
	}
	zone := b.zone
	if s.IsLocal() {
		zone = "cluster.local"
	}
	routes := envoy.Observer{Region: b.region}.DialedRoutes(s, port, b.name, zone, b.cluster)
	return []*translate.Resource{translate.EncodeRoutes(envoy.KeepBodies(routes))}
}
