package catalog

import (
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// KindMTLS is the kind of an [MTLS] policy, which has the name of its service. It is separate
// from [Policy], so that changing regions or weights cannot disable mTLS by accident.
const KindMTLS ObjectKind = "mtls"

// MTLS says that xDS clients and servers of a service use mutual TLS.
type MTLS struct {
	// Ports are the service ports that speak TLS; none means all.
	Ports []uint16 `json:"ports,omitempty"`
	// Redirect sends the clients of a plaintext port to one of Ports.
	Redirect map[uint16]uint16 `json:"redirect,omitempty"`
	// Callers are the allowed clients; see [ValidateCaller]. An empty list allows every
	// workload of the trust domain.
	Callers []string `json:"callers,omitempty"`
	// Subsumed are callers of earlier versions of the policy that Callers now allows under a
	// wider entry. They grant nothing. Envoy needs them to keep their connections open.
	Subsumed []string `json:"subsumed,omitempty"`
	// Servers are the service's identities when the policy was written. They keep requiring
	// mTLS even if their source withdraws the service or its identities.
	Servers Servers `json:"servers,omitzero"`
	// Default is set if the service has no policy of its own, and this one follows from a default. It is not stored.
	Default traffic.Origin `json:"-"`
}

// Servers holds the SPIFFE IDs of a service's servers and the ports that they listen on. Both lists are sorted.
type Servers struct {
	Identities []string `json:"identities,omitempty"`
	Ports      []uint16 `json:"ports,omitempty"`
}

// ReadMTLS decodes the policy in an object. An unreadable policy denies all callers.
func ReadMTLS(o *Object) *MTLS {
	var m MTLS
	if json.Unmarshal(o.Spec, &m) != nil {
		return &MTLS{Callers: []string{"-/-"}} // matches no service account
	}
	return &m
}

// Covers reports whether a port of the service uses TLS. Without a policy, no port does.
func (m *MTLS) Covers(p Port) bool {
	return m != nil && p.Protocol == TCP && (len(m.Ports) == 0 || slices.Contains(m.Ports, p.Number))
}

// ServersOf returns m.Servers, extended by the identities and TLS ports that the service has now. The identities of sidecars
// are left out: a sidecar finds its policies through the services that select its pod.
func (m *MTLS) ServersOf(s *Service, trustDomain string) Servers {
	ids, ports := slices.Clone(m.Servers.Identities), slices.Clone(m.Servers.Ports)
	for _, b := range s.Backends {
		ids = append(ids, b.Set.DeclaredSPIFFEIDs(trustDomain)...)
		for _, p := range b.Set.Ports {
			if !m.Covers(p) {
				continue
			}
			if len(b.Set.Endpoints) == 0 {
				ports = append(ports, p.Number)
			}
			for i := range b.Set.Endpoints {
				ports = append(ports, b.Set.Endpoints[i].PortNumber(p))
			}
		}
	}
	slices.Sort(ids)
	slices.Sort(ports)
	return Servers{slices.Compact(ids), slices.Clone(slices.Compact(ports))}
}

// Lacking returns the clusters that export a TLS port but have no server identity, so that xDS clients cannot use them.
// A sidecar's identity exists only while its pod does. So if the service uses sidecars, clusters without endpoints are skipped.
func (m *MTLS) Lacking(s *Service, trustDomain string) (clusters []string) {
	for _, b := range s.Backends {
		if len(b.Set.Endpoints) == 0 && s.hasSidecars() {
			continue
		}
		if slices.ContainsFunc(b.Set.Ports, m.Covers) && len(b.Set.SPIFFEIDs(trustDomain)) == 0 {
			clusters = append(clusters, b.Set.Cluster)
		}
	}
	return clusters
}
