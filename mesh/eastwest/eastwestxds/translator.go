package eastwestxds

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Translator configures one gateway.
type Translator struct{ Host Host }

// Host is all that the resources of a gateway depend on.
type Host struct {
	Address     netip.Addr
	Secrets     string
	AdminPort   uint16
	MetricsFrom MetricsReaders
}

// New returns the translator for a gateway.
func New(g *Node) Translator {
	return Translator{Host: Host{Address: g.Address, Secrets: g.Secrets, AdminPort: g.AdminPort, MetricsFrom: g.MetricsFrom}}
}

func (Translator) Traits() translate.Traits {
	return translate.Traits{Wildcards: true, PushClusters: true}
}

func (Translator) MayLack(k translate.Kind, name string, latest *translate.Resource, gap translate.Gap) bool {
	toMissing := func(cluster string) bool {
		region, isTunnel := strings.CutPrefix(cluster, TunnelClusterPrefix)
		region, _, _ = strings.Cut(region, "/")
		return isTunnel && (region == "" || slices.Contains(gap.Regions, region))
	}
	switch k {
	case translate.CDS:
		return toMissing(name)
	case translate.LDS:
		outbound := strings.HasPrefix(name, lanePrefix) || strings.HasPrefix(name, relayPrefix)
		return outbound && (latest == nil || slices.ContainsFunc(latest.Clusters, toMissing))
	}
	return k == translate.RDS // these name the gateways of all other networks
}

func (t Translator) Builder(c translate.Client, k translate.Kind, name string) translate.Builder {
	switch {
	case k == translate.CDS && name == ir.Wildcard:
		return translate.Shared(clustersBuilder{host: t.Host})
	case k == translate.EDS:
		return translate.Shared(exportBuilder{name: name, host: t.Host})
	case k == translate.LDS && name == ir.Wildcard:
		return translate.Shared(listenersBuilder{host: t.Host, configured: c.Configured})
	case k == translate.RDS && (name == TunnelName || name == ProbeName):
		return translate.Shared(routesBuilder{name: name})
	}
	return nil
}

// clustersBuilder builds the clusters of all exports and of all other networks.
type clustersBuilder struct{ host Host }

func (clustersBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.AnyExport}, {Aspect: ir.AnyGatewayPeer}}
}

func (b clustersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	names := append(v.Gateways.Authorities(), announcingClusters(v.Gateways.AuthoritiesWithSidecars())...)
	out := translate.Reuse(m, names, translate.Itself, func(name string) *translate.Resource {
		return translate.Encode(name, exportCluster(name))
	})
	peers, _ := v.Gateways.Current()
	for _, region := range slices.Sorted(maps.Keys(peers.Remote)) {
		out = append(out, RegionClusters(b.host, region, peers.Remote[region], v.TrustDomain)...)
	}
	return out
}

// announcingClusters returns the sorted names of the second clusters of some exports.
func announcingClusters(authorities []string) (names []string) {
	names = lists.Map(authorities, func(authority string) string { return authority + announcingSuffix })
	slices.Sort(names)
	return names
}

// exportBuilder builds the endpoints of one cluster of an export.
type exportBuilder struct {
	name string
	host Host
}

func (b exportBuilder) authority() string { return strings.TrimSuffix(b.name, announcingSuffix) }

func (b exportBuilder) Topics() []ir.Topic {
	return []ir.Topic{ir.ExportTopic(b.authority()), {Aspect: ir.AnyLane}}
}

func (b exportBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	out := &endpointv3.ClusterLoadAssignment{ClusterName: b.name}
	e := v.Gateways.Export(b.authority())
	if e.Users > 0 {
		_, lanes := v.Gateways.Current()
		out.Endpoints = exportEndpoints(e, func(at netip.AddrPort) bool { return lanes.Forbids(b.host.Address, b.host.AdminPort, at) })
	}
	r := translate.Encode(b.name, out)
	r.Obsolete = e.Users == 0
	return []*translate.Resource{r}
}

// listenersBuilder builds all listeners. The status listener is added when the gateway has accepted the rest.
type listenersBuilder struct {
	host       Host
	configured bool
}

func (listenersBuilder) Topics() []ir.Topic { return []ir.Topic{{Aspect: ir.AnyLane}} }

func (b listenersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	_, lanes := v.Gateways.Current()
	listening := lanes.Listening()
	ofLanes := translate.Reuse(m, listening, translate.Itself, func(lane ir.LaneSpec) *translate.Resource {
		l := laneListener(b.host, lane)
		r := translate.Encode(l.GetName(), l)
		r.Clusters = []string{TunnelClusterPrefix + lane.Region}
		return r
	})
	out := append(relayListeners(b.host, listening), ofLanes...)
	out = append(out, translate.Encode(TunnelName, tunnelListener(b.host, v.TrustDomain)), translate.Encode(ProbeName, probeListener(b.host, v.TrustDomain)))
	if b.configured {
		status := StatusListener(netip.AddrPortFrom(b.host.Address, catalog.GatewayStatusPort), b.host.MetricsFrom)
		out = append(out, translate.Encode(StatusName, status))
	}
	return out
}

// routesBuilder builds the routes of the tunnel port or of the probe port.
type routesBuilder struct{ name string }

func (routesBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.AnyGatewayPeer}, {Aspect: ir.AnyExport}}
}

func (b routesBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	peers, _ := v.Gateways.Current()
	if b.name == TunnelName {
		withSidecars := v.Gateways.AuthoritiesWithSidecars()
		r := translate.Encode(b.name, tunnelRoutes(peers, withSidecars, v.TrustDomain))
		r.Clusters = announcingClusters(withSidecars)
		return []*translate.Resource{r}
	}
	return []*translate.Resource{translate.EncodeRoutes(probeRoutes(peers))}
}
