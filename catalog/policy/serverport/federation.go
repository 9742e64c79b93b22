package serverport

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// Federation answers one command's questions about the servers of all regions. It is not safe for concurrent use.
type Federation struct {
	Services    []*catalog.Service
	Conditions  *catalog.Conditions
	TrustDomain string
	// Running returns the xDS servers of Region. Their services need not declare their identities. It is called only
	// where an identity matters, because it may ask other replicas.
	Region  string
	Running func() Running

	byPool    map[Pool]Port
	byNetwork map[string]map[catalog.ServiceName]*Servers
}

// index returns what the replicas of a region tell their xDS servers.
func (f *Federation) index(region string) *Index {
	network := f.Conditions.Topology.NetworkOf(region)
	all, known := f.byNetwork[network]
	if !known {
		all = map[catalog.ServiceName]*Servers{}
		for name, s := range f.withPolicies(f.Conditions.MTLS) {
			if servers := ServersOf(name, s, f.Conditions, f.TrustDomain, network); servers != nil {
				all[name] = servers
			}
		}
		if f.byNetwork == nil {
			f.byNetwork = map[string]map[catalog.ServiceName]*Servers{}
		}
		f.byNetwork[network] = all
	}
	return &Index{TrustDomain: f.TrustDomain, Region: region, Conditions: f.Conditions, Services: all}
}

// withPolicies returns the services by name, and nil for each service that a policy has outlived.
func (f *Federation) withPolicies(policies map[string]*catalog.MTLS) map[catalog.ServiceName]*catalog.Service {
	all := make(map[catalog.ServiceName]*catalog.Service, len(f.Services))
	for written := range policies {
		if name, err := catalog.ParseServiceName(written); err == nil {
			all[name] = nil
		}
	}
	for _, s := range f.Services {
		all[s.Name] = s
	}
	return all
}

// At returns the port of an endpoint without a sidecar: one for each identity with which its server may run.
func (f *Federation) At(e Endpoint) []Port {
	ids := e.Set.DeclaredSPIFFEIDs(f.TrustDomain)
	if len(ids) != 1 && (len(f.Conditions.MTLS) > 0 || f.Conditions.Defaults != nil) && e.Region == f.Region && f.Running().Enforces(e) {
		ids = []string{f.Running()[e.At]}
	}
	if len(ids) == 0 {
		unknown, _ := catalog.SPIFFEID(f.TrustDomain, e.Set.Service.Namespace+"/")
		ids = []string{unknown}
	}
	index := f.index(e.Region)
	return lists.Map(ids, func(id string) Port { return index.At(id, e.At) })
}

// OfPool returns the port of a pool's sidecars, as far as the federation knows the services that lead to them.
func (f *Federation) OfPool(pool Pool) Port {
	if port, known := f.byPool[pool]; known {
		return port
	}
	name := pool.Set.Service
	uses := []Use{{name, pool.Port}}
	for _, s := range f.Services {
		if s.Name.Namespace != name.Namespace {
			continue
		}
		for _, r := range RoutesToPods(s, pool.Set.Cluster) {
			if r.Backend == name && r.Port.Number == pool.Port.Number {
				uses = append(uses, r.From)
			}
		}
	}
	if f.byPool == nil {
		f.byPool = map[Pool]Port{}
	}
	f.byPool[pool] = OfSidecar(name.Namespace, pool.Port.Number, SortUses(uses), f.Conditions, f.TrustDomain, pool.Set.Cluster)
	return f.byPool[pool]
}

// IsBackendOf reports whether the routes of a parent lead to a service.
func (f *Federation) IsBackendOf(backend, parent catalog.ServiceName) bool {
	i := slices.IndexFunc(f.Services, func(s *catalog.Service) bool { return s.Name == parent })
	return i >= 0 && len(LinksTo(f.Services[i:i+1], backend)) > 0
}
