package envoy

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Translator configures an Envoy with the ports of a [Proxy].
type Translator struct {
	proxy *Proxy
	// ports is the proxy, for builders.
	ports translate.Frozen[Proxy]
	// printed is false for a hand-written bootstrap.
	printed bool
}

// New returns the translator for the value of [ir.MetadataKey] in a node, which may be nil.
func New(metadata *structpb.Value) (*Translator, error) {
	proxy, err := readProxy(metadata)
	if err != nil {
		return nil, err
	}
	return &Translator{proxy: proxy, ports: translate.Freeze(*proxy), printed: metadata != nil}, nil
}

func (t *Translator) Traits() translate.Traits {
	return translate.Traits{
		Wildcards:    true,
		PushClusters: t.printed,
		ReportsLoad:  t.printed,
		TCPTargets:   slices.Collect(maps.Values(t.proxy.Forward)),
		Ports:        len(t.proxy.Forward) + len(t.proxy.Serve),
	}
}

func (*Translator) MayLack(k translate.Kind, name string, latest *translate.Resource, gap translate.Gap) bool {
	switch {
	case translate.MayLackService(k, name, latest):
		return true
	case k == translate.LDS && strings.HasPrefix(name, ir.ForwardPrefix):
		return len(latest.Clusters) == 0 && gap.Clusters
	}
	return k == translate.RDS && name == HTTPName && gap.Clusters // one route configuration has all services
}

func (t *Translator) Builder(c translate.Client, k translate.Kind, name string) translate.Builder {
	calling := caller{
		zone:          c.Zone,
		homeCluster:   c.HomeCluster,
		region:        c.Place.Region,
		lendsIdentity: lendsIdentity(t.proxy.Listen),
		signals:       c.Signals,
	}
	var server ir.Workload // Envoys that serve no port share more
	if len(t.proxy.Serve) > 0 {
		server = c.AsServer()
	}
	switch {
	case k == translate.EDS:
		return translate.EndpointsFor(c, name, translate.EndpointsOptions{ReportsLoad: t.printed})
	case k == translate.CDS && name == ir.Wildcard:
		return translate.Shared(clustersBuilder{ports: t.ports, zone: c.Zone, server: server, signals: c.Signals})
	case k == translate.CDS:
		service, _ := ir.ParseTarget(name, c.Zone)
		return translate.Shared(clusterBuilder{name: name, service: service, secrets: t.proxy.Secrets, signals: c.Signals})
	case k == translate.LDS && name == ir.Wildcard:
		server.Identity = c.Identity // which its access logs name
		return translate.Shared(listenersBuilder{
			ports:     t.ports,
			zone:      c.Zone,
			region:    c.Place.Region,
			server:    server,
			signals:   c.Signals,
			newChains: c.NewChains,
		})
	case k == translate.RDS && name == HTTPName:
		return translate.Shared(routesBuilder{ports: t.ports, caller: calling})
	case k == translate.RDS && IsObserved(name):
		service, _ := ir.ParseTarget(strings.TrimPrefix(name, ir.ObservedPrefix), c.Zone)
		return translate.Shared(observedRoutesBuilder{name: name, service: service, caller: calling})
	case k == translate.RDS && strings.HasPrefix(name, ir.ServerPrefix):
		at, _ := netip.ParseAddrPort(strings.TrimPrefix(name, ir.ServerPrefix))
		if _, served := t.proxy.Serve[at]; served {
			return translate.Shared(servedRoutesBuilder{name: name, at: at, server: server})
		}
	}
	return nil
}
