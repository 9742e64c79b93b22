package ir

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// DestinationPrefix starts the names of a sidecar's resources for an address that its program dials.
const DestinationPrefix = "dst/"

func IsDestination(name string) bool { return strings.HasPrefix(name, DestinationPrefix) }

// ParseDestination returns the address in a name. It is invalid if there is none.
func ParseDestination(name string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(strings.TrimPrefix(name, DestinationPrefix))
	return at
}

// CarriesHTTP reports whether a sidecar reads the requests to a port. It never guesses: the port is declared
// to carry HTTP, or it declares nothing and a route applies to it.
func (o *Config) CarriesHTTP(p catalog.Port) bool {
	if declared := access.ProtocolOf(p.Name, p.AppProtocol); declared != access.Undeclared {
		return declared == access.HTTP
	}
	return slices.ContainsFunc(o.Rules[traffic.Envoy], func(r Rule) bool { return r.Port == p.Number })
}

// IsLocal reports whether the service belongs to a [LocalView].
func (o *Config) IsLocal() bool { return o.scope != "" }

// SidecarServers returns all identities that a sidecar accepts from the servers of a port. It is never nil.
func (o *Config) SidecarServers(p catalog.Port) []string {
	ids := append([]string{}, o.Sidecars...)
	if o.MTLS.Covers(p) {
		ids = append(ids, o.Servers...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// sidecarIdentities returns the SPIFFE IDs of the sidecars of a service and of its versions.
func sidecarIdentities(s *catalog.Service, trustDomain string) (ids []string) {
	for _, version := range withVersions(s) {
		for _, b := range version.Backends {
			previous := ""
			for i := range b.Set.Endpoints {
				if account := b.Set.Endpoints[i].Sidecar; account != "" && account != previous {
					id, _ := catalog.SPIFFEID(trustDomain, b.Set.Service.Namespace+"/"+account)
					ids, previous = append(ids, id), account
				}
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// hasEndpointWithoutSidecar looks at a service and at its versions.
func hasEndpointWithoutSidecar(s *catalog.Service) bool {
	for _, version := range withVersions(s) {
		for _, b := range version.Backends {
			if slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar == "" }) {
				return true
			}
		}
	}
	return false
}

// noteSidecar records whether an endpoint has a sidecar, for each address that leads to it. Endpoints can share a lane.
func (l *PriorityList) noteSidecar(e *locality.Endpoint, targets []netip.AddrPort) {
	for _, address := range targets {
		switch {
		case e.Endpoint.Sidecar == "":
			delete(l.sidecars, address)
		case l.listed[address] == nil:
			if l.sidecars == nil {
				l.sidecars = map[netip.AddrPort]bool{}
			}
			l.sidecars[address] = true
		}
	}
}

// HasSidecar is the metadata by which a cluster selects mTLS for an endpoint.
func HasSidecar() *structpb.Struct { return StringStruct(map[string]string{"sidecar": "true"}) }

// MarkSidecars gives [HasSidecar] to the listed endpoints that have one.
func (l *PriorityList) MarkSidecars() {
	mark := HasSidecar()
	for _, group := range l.Out {
		for _, e := range group.GetLbEndpoints() {
			socket := e.GetEndpoint().GetAddress().GetSocketAddress()
			ip, _ := netip.ParseAddr(socket.GetAddress())
			if !l.sidecars[netip.AddrPortFrom(ip, uint16(socket.GetPortValue()))] {
				continue
			}
			if e.Metadata == nil {
				e.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{}}
			}
			e.Metadata.FilterMetadata["envoy.transport_socket_match"] = mark
		}
	}
}

// withVersions returns the existing versions of a service, and then the service.
func withVersions(s *catalog.Service) []*catalog.Service {
	isMissing := func(version *catalog.Service) bool { return version == nil }
	return append(slices.DeleteFunc(slices.Collect(maps.Values(s.Versions)), isMissing), s)
}
