package grpc

import (
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Translator configures the clients and servers of one gRPC library.
type Translator struct {
	// nodeJS acknowledges callers in routes and ignores them (grpc-js-xds 1.14).
	nodeJS bool
	// rust ignores priorities, and sends no load reports (tonic-xds 0.1).
	rust bool
	// java applies the limit of outlier detection to each priority.
	java bool
}

// New returns the translator for the library with a user agent.
func New(userAgent string) Translator {
	return Translator{
		nodeJS: strings.HasPrefix(userAgent, "gRPC Node"),
		rust:   strings.Contains(userAgent, "tonic-xds"),
		java:   strings.HasPrefix(userAgent, "gRPC Java"),
	}
}

func (t Translator) Traits() translate.Traits { return translate.Traits{ReportsLoad: !t.rust} }

func (Translator) MayLack(k translate.Kind, name string, latest *translate.Resource, _ translate.Gap) bool {
	return translate.MayLackService(k, name, latest)
}

func (t Translator) Builder(c translate.Client, k translate.Kind, name string) translate.Builder {
	switch {
	case k == translate.EDS:
		return translate.EndpointsFor(c, name, translate.EndpointsOptions{ReportsLoad: t.Traits().ReportsLoad, NoBackups: t.rust})
	case k == translate.CDS:
		service, _ := ir.ParseTarget(ir.BaseName(name), c.Zone)
		return translate.Shared(clusterBuilder{name: name, service: service, java: t.java})
	case strings.HasPrefix(name, ir.ServerPrefix):
		return t.server(c, k, name)
	case k == translate.LDS:
		service, port := ir.ParseTarget(name, c.Zone)
		return translate.Shared(clientBuilder{target: name, service: service, port: port, homeCluster: c.HomeCluster, region: c.Place.Region})
	}
	return nil
}

// clusterBuilder builds one cluster. gRPC also gets a cluster that no rule uses any more,
// because a single missing cluster stalls its whole channel.
type clusterBuilder struct {
	name    string
	service catalog.ServiceName
	java    bool
}

func (b clusterBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.ConfigOf, Service: b.service}}
}

func (b clusterBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	s := v.Service(b.service)
	if s == nil {
		return nil
	}
	spec, exists, hasPort := s.FindCluster(ir.BaseName(b.name))
	if !hasPort {
		return nil
	}
	c := grpcCluster(&s.Config, b.name, spec)
	keepLastEndpoint(c, spec, b.java)
	r := translate.EncodeCluster(&s.Config, c)
	r.Obsolete = !exists
	return []*translate.Resource{r}
}

// clientBuilder builds the listener of a channel, which contains its routes.
type clientBuilder struct {
	target  string
	service catalog.ServiceName
	port    string

	homeCluster, region string
}

func (b clientBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.ConfigOf, Service: b.service}}
}

func (b clientBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	s := v.Service(b.service)
	if s == nil {
		return nil
	}
	p, ok := s.RoutedPort(b.port, "grpc")
	if !ok {
		return nil
	}
	return []*translate.Resource{grpcClientListener(s.SeenFrom(b.region), b.target, p, b.homeCluster)}
}
