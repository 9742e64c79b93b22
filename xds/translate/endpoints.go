package translate

import (
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
)

// endpointsBuilder builds the endpoints of a cluster. A deleted cluster gets an empty list, because the
// state-of-the-world protocol cannot delete endpoints.
type endpointsBuilder struct {
	cluster string
	service catalog.ServiceName
	// local and consumer are set for a cluster of the [ir.LocalView].
	local    bool
	consumer string

	place       catalog.Locality
	homeCluster string
	signals     bool
	options     EndpointsOptions
}

// EndpointsOptions are what the endpoints depend on besides the client's locality.
type EndpointsOptions struct {
	ReportsLoad bool
	// NoBackups is for a client that ignores priorities, and would call backups too.
	NoBackups bool
	// Sidecar is for a client that uses mTLS to each endpoint with a sidecar, and knows the Services of its cluster.
	Sidecar bool
}

// EndpointsFor returns the builder of a cluster's endpoints, or nil if no service can have that cluster.
func EndpointsFor(c Client, cluster string, options EndpointsOptions) Builder {
	b := endpointsBuilder{cluster: cluster, place: c.Place, homeCluster: c.HomeCluster, signals: c.Signals, options: options}
	if options.Sidecar {
		b.service, b.consumer, b.local = ir.ParseLocalCluster(cluster)
	}
	if !b.local {
		b.service, _ = ir.ParseTarget(cluster, c.Zone)
	}
	if b.service.Name == "" {
		return nil
	}
	return Shared(b)
}

func (b endpointsBuilder) Topics() []ir.Topic {
	return []ir.Topic{{Aspect: ir.EndpointsOf, Service: b.service}}
}

func (b endpointsBuilder) Build(v *ir.View, _ *Memo) []*Resource {
	out := &endpointv3.ClusterLoadAssignment{ClusterName: b.cluster}
	s, exists, source := b.lookUp(v), false, b.cluster
	if s != nil {
		source = s.EndpointsName(b.cluster)
		_, exists = s.Clusters[source]
	}
	if exists {
		in := s.Input
		in.Client, in.Cluster, in.Reporting = b.place, b.homeCluster, b.options.ReportsLoad
		list := s.ListEndpoints(source, in, v.TrustDomain)
		out.Endpoints, out.Policy = list.Out, list.EnvoyPolicy()
		if b.options.Sidecar {
			list.MarkSidecars()
		}
		if b.local {
			v.Local.AddIPv4Fallbacks(out.Endpoints)
		}
		if b.options.Sidecar && b.signals {
			ir.NameEndpoints(out.Endpoints)
		}
		if s.Telemetry != nil || b.signals {
			ir.LabelEndpoints(out.Endpoints, s.Telemetry != nil, b.signals)
		}
	}
	if b.options.NoBackups {
		out.Endpoints = slices.DeleteFunc(out.Endpoints, func(l *endpointv3.LocalityLbEndpoints) bool { return l.GetPriority() > 0 })
	}
	r := Encode(b.cluster, out)
	r.Obsolete = !exists
	if exists {
		r.Split = s.SplitOf(source, b.place.Region)
	}
	if exists && s.MTLS.Covers(s.Clusters[source].Port) {
		r.Servers, r.HasVersions = s.Servers, len(s.Input.Service.Versions) > 0
	}
	if exists && b.options.Sidecar { // a new pod may have a new account
		r.Servers, r.HasVersions = s.SidecarServers(s.Clusters[source].Port), true
	}
	return []*Resource{r}
}

func (b endpointsBuilder) lookUp(v *ir.View) *ir.Service {
	switch {
	case b.local:
		return v.Local.Service(b.service, b.consumer)
	case b.options.Sidecar && strings.HasSuffix(b.cluster, ir.CollectorSuffix):
		return v.Collector(b.service)
	}
	return v.Service(b.service)
}

func EncodeCluster(o *ir.Config, c *clusterv3.Cluster) *Resource {
	r := Encode(c.GetName(), c)
	if r.MTLS = c.GetTransportSocket() != nil; r.MTLS {
		r.Servers = o.Servers
	}
	return r
}
