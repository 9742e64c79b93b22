package serverport

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
)

// regionOf returns the region of a server's cluster. A server in an unknown one belongs to the replica that it asks.
func regionOf(cond *catalog.Conditions, clusters ...string) string {
	if len(clusters) == 0 {
		return cond.Region
	}
	return cmp.Or(cond.ClusterRegion[clusters[0]], cond.Region)
}

// DefaultMTLS returns what the defaults say about a port of a service in a cluster.
func DefaultMTLS(cond *catalog.Conditions, service catalog.ServiceName, number uint16, cluster string) defaults.Decision {
	return cond.Defaults.MTLS(defaults.Port{Region: regionOf(cond, cluster), Cluster: cluster, Service: traffic.Name(service), Number: number})
}

// requireByDefault makes p strict if a default does so in one of the clusters that its server may belong to.
func (p *Port) requireByDefault(cond *catalog.Conditions, service catalog.ServiceName, number uint16, clusters ...string) {
	if len(clusters) == 0 {
		clusters = []string{""}
	}
	for _, cluster := range clusters {
		if d := DefaultMTLS(cond, service, number, cluster); d.Strict {
			p.requirements = append(p.requirements, requirement{service, &catalog.MTLS{Default: d.By}})
			return
		}
	}
}

// MTLSOf returns the policy that the clients of a federated service follow, or nil. Besides the service's own, it covers the
// ports at which defaults have made every endpoint a strict sidecar. gRPC and an explicit Envoy use mTLS for all endpoints or for
// none, so they can start only then.
func MTLSOf(cond *catalog.Conditions, s *catalog.Service) *catalog.MTLS {
	own := cond.MTLS[s.Name.String()]
	if !cond.Defaults.AnyStrict() {
		return own
	}
	policy := &catalog.MTLS{}
	if own != nil {
		*policy = *own
	}
	links := Links(s)
	var added []uint16
	for _, p := range s.Ports {
		if own.Covers(p) || policy.Redirect[p.Number] != 0 {
			continue
		}
		if by := strictSidecars(cond, links, p); by != (traffic.Origin{}) {
			added = append(added, p.Number)
			if own == nil {
				policy.Default = by
			}
		}
	}
	if added == nil {
		return own
	}
	policy.Ports = slices.Sorted(slices.Values(append(added, policy.Ports...)))
	return policy
}

// strictSidecars returns a default that makes the servers of a port strict, or zero unless all of them are strict sidecars.
func strictSidecars(cond *catalog.Conditions, links []Link, p catalog.Port) (by traffic.Origin) {
	for _, link := range links {
		if link.Port != p {
			continue
		}
		for pool := range link.Pools() {
			d := link.DefaultMTLS(cond, pool)
			if !d.Strict || slices.ContainsFunc(pool.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar == "" }) {
				return traffic.Origin{}
			}
			by = cmp.Or(by, d.By)
		}
	}
	return by
}

// DefaultMTLS returns what the defaults say about a pool at the end of the link, for the parent or for the version.
func (l Link) DefaultMTLS(cond *catalog.Conditions, pool Pool) defaults.Decision {
	own := DefaultMTLS(cond, l.Version.Name, l.VersionPort.Number, pool.Set.Cluster)
	if l.IsBackend() && l.Governs() && !own.Strict {
		return DefaultMTLS(cond, l.Parent.Name, l.Port.Number, pool.Set.Cluster)
	}
	return own
}

// StrictWithoutPolicy returns the default that makes the xDS server at an endpoint strict although the clients of the endpoint's service
// use plaintext, or zero. That service lists no identities, or is exempt and shares the server with one that is not.
func (f *Federation) StrictWithoutPolicy(e Endpoint) traffic.Origin {
	cond := f.Conditions
	if !cond.Defaults.AnyStrict() || e.Sidecar || !f.Running().Enforces(e) || cond.MTLS[e.Set.Service.String()].Covers(e.Port) {
		return traffic.Origin{}
	}
	for _, r := range f.index(e.Region).At(f.Running()[e.At], e.At).requirements {
		// The other requirements come from policies of services, whose effects SharedServers and RejectsDirectCalls report.
		if r.policy != cond.MTLS[r.service.String()] {
			return r.policy.Default
		}
	}
	return traffic.Origin{}
}

// applyDefaults completes the port of an xDS server. While the server is no endpoint of any service, it is treated like a port of
// a sidecar to which no service leads, so it is never open before its service exists.
func (x *Index) applyDefaults(p *Port, id string, at netip.AddrPort) (ofNamespace []*access.Object) {
	var listed, expected bool
	for name, s := range x.Services {
		for i := range s.groups {
			g := &s.groups[i]
			switch {
			case g.lists(id, at):
				listed = true
			case owner(name.Namespace).owns(id) && g.expects(id, at):
			default:
				continue
			}
			expected = true
			if !s.RequiresMTLS(id, at) {
				p.requireByDefault(x.Conditions, name, g.port.Number, x.clustersOf(s, id, at)...)
			}
		}
	}
	unnamed := catalog.ServiceName{Namespace: namespaceOf(id)}
	clusters := x.clustersOf(&Servers{}, id, at)
	if !expected {
		p.requireByDefault(x.Conditions, unnamed, at.Port(), clusters...)
	}
	scope := access.Scope{Service: traffic.Name(unnamed), Region: x.Region, Clusters: clusters}
	if listed || len(p.Scopes) > 0 || !x.Conditions.Access.HasDefault(scope) {
		return nil
	}
	p.Scopes = append(p.Scopes, scope)
	return x.Conditions.Access.For(scope.Service)
}
