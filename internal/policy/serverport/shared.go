package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/peering/pb"
)

// Problem mtls-shared-servers (error, warning): An mTLS policy also applies to [the servers of another
// service](xds.md#services-that-share-an-identity-and-a-port). They reject that service's plaintext clients (error) or some of its
// allowed callers (warning).

// SharedServers says that an mTLS policy also applies to the servers of another port. A server
// tells xDS only its identity and its listen address, which is often 0.0.0.0. A policy therefore
// applies to every server with one of its identities and ports, or at one of its addresses.
type SharedServers struct {
	policy  string // the name of the service that requires mTLS
	Service string // the affected service; it can be the same one
	Port    uint16 // the affected service port
	Because string // what the servers have in common
	// Plaintext means that the port's clients use no TLS, so all of their calls fail.
	// Otherwise the port has a policy of its own, and some of its callers are denied.
	Plaintext bool
}

// Effect describes what happens to the clients of the affected port.
func (s SharedServers) Effect() string {
	if s.Plaintext {
		return "its clients use plaintext and are rejected"
	}
	return "callers that only its own policy allows are rejected"
}

// serverKey is one way in which a policy recognises a server: by identity and port, or by
// network, address and port.
type serverKey struct {
	identity string
	network  string
	address  netip.Addr
	port     uint16
}

func (k serverKey) String() string {
	if k.identity == "" {
		return "the address " + netip.AddrPortFrom(k.address, k.port).String()
	}
	return fmt.Sprintf("the identity %s and port %d", k.identity, k.port)
}

// serverKeys lists the servers of one port of a cluster, without repeating an identity's port.
func serverKeys(b *catalog.Backend, p catalog.Port, topology *catalog.Topology, trustDomain string) (keys []serverKey) {
	set, network, ports := b.Set, topology.NetworkOf(b.Region), map[uint16]bool{}
	if len(set.Endpoints) == 0 {
		ports[p.Number] = true
	}
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		ports[e.PortNumber(p)] = true
		if e.Sidecar == "" { // sidecars use mTLS on every port, and report their other callers
			keys = append(keys, serverKey{network: network, address: e.Address, port: e.PortNumber(p)})
		}
	}
	for _, id := range set.DeclaredSPIFFEIDs(trustDomain) {
		for _, port := range slices.Sorted(maps.Keys(ports)) {
			keys = append(keys, serverKey{identity: id, port: port})
		}
	}
	return keys
}

// Surroundings is what decides, besides the policies, to which servers a policy applies.
type Surroundings struct {
	Services    []*catalog.Service
	Topology    *catalog.Topology
	TrustDomain string
	// Running are the xDS servers of Region. Their services need not declare their identities.
	Region  string
	Running ServerIdentities
}

// runningKeys lists the identities that the servers of one port of a cluster really have.
func (in *Surroundings) runningKeys(b *catalog.Backend, p catalog.Port) (keys []serverKey) {
	for i := 0; b.Region == in.Region && i < len(b.Set.Endpoints); i++ {
		e := &b.Set.Endpoints[i]
		if id, runs := in.Running[netip.AddrPortFrom(e.Address, e.PortNumber(p))]; runs {
			keys = append(keys, serverKey{identity: id, port: e.PortNumber(p)})
		}
	}
	return keys
}

// policyClaim says that a policy applies to a server, if the server's identity belongs to the owner.
type policyClaim struct {
	policy string
	owner  tenancy.Owner
}

// reaches reports whether a policy applies to the server of a service. A server that is not connected is
// taken to run in the namespace of its service.
func (in *Surroundings) reaches(c policyClaim, key serverKey, service catalog.ServiceName) bool {
	if id, runs := in.Running[netip.AddrPortFrom(key.address, key.port)]; runs {
		return c.owner.Owns(id)
	}
	return c.owner == "" || key.identity != "" || string(c.owner) == service.Namespace
}

// policiesByServer returns the policies that apply to each server.
func policiesByServer(policies map[string]*catalog.MTLS, in *Surroundings) map[serverKey][]policyClaim {
	services, topology, trustDomain := in.Services, in.Topology, in.TrustDomain
	byName := make(map[string]*catalog.Service, len(services))
	for _, s := range services {
		byName[s.Name.String()] = s
	}
	index := map[serverKey][]policyClaim{}
	add := func(key serverKey, c policyClaim) {
		if !slices.Contains(index[key], c) {
			index[key] = append(index[key], c)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		service := cmp.Or(byName[name], &catalog.Service{}) // a policy outlives its service
		servers := policies[name].ServersOf(service, trustDomain)
		for _, id := range servers.Identities {
			for _, port := range servers.Ports {
				add(serverKey{identity: id, port: port}, policyClaim{policy: name})
			}
		}
		for _, b := range service.Backends {
			for _, p := range b.Set.Ports {
				if !policies[name].Covers(p) {
					continue
				}
				for _, key := range serverKeys(&b, p, topology, trustDomain) {
					add(key, policyClaim{policy: name, owner: tenancy.OwnerOf(b.Set)})
				}
			}
		}
	}
	return index
}

// governedBackends returns the ports of the backends to which a policy is meant to apply, because its
// service routes requests to them.
func governedBackends(policies map[string]*catalog.MTLS, services []*catalog.Service) map[SharedServers]bool {
	governed := map[SharedServers]bool{}
	for _, s := range services {
		if len(s.Versions) == 0 {
			continue
		}
		for _, use := range tenancy.GovernedUses(s) {
			if use.Version.Name != s.Name && policies[s.Name.String()].Covers(use.Port) {
				governed[SharedServers{policy: s.Name.String(), Service: use.Version.Name.String(), Port: use.VersionPort.Number}] = true
			}
		}
	}
	return governed
}

// FindSharedServers returns the service ports whose clients are rejected because of one of the
// examined policies. current holds the policies that those clients follow.
func FindSharedServers(examined, current map[string]*catalog.MTLS, in *Surroundings) (found []SharedServers) {
	if len(examined) == 0 {
		return nil
	}
	index, seen := policiesByServer(examined, in), map[SharedServers]bool{}
	intended := governedBackends(examined, in.Services)
	for _, s := range in.Services {
		own := current[s.Name.String()]
		for _, b := range s.Backends {
			for _, p := range b.Set.Ports {
				if p.Protocol != catalog.TCP || own != nil && own.Redirect[p.Number] != 0 {
					continue
				}
				for _, key := range append(serverKeys(&b, p, in.Topology, in.TrustDomain), in.runningKeys(&b, p)...) {
					for _, c := range index[key] {
						name := c.policy
						one := SharedServers{policy: name, Service: s.Name.String(), Port: p.Number, Plaintext: !own.Covers(p)}
						if seen[one] || !in.reaches(c, key, s.Name) || intended[SharedServers{policy: name, Service: one.Service, Port: one.Port}] {
							continue
						}
						seen[one], one.Because = true, key.String()
						if one.Plaintext || !allowsAll(examined[name].Callers, own.Callers, in.TrustDomain) {
							found = append(found, one)
						}
					}
				}
			}
		}
	}
	return found
}

// allowsAll reports whether one list of callers includes another. An empty list stands for
// every workload.
func allowsAll(allowed, callers []string, trustDomain string) bool {
	if len(allowed) == 0 || len(callers) == 0 {
		return len(allowed) == 0
	}
	return !slices.ContainsFunc(callers, func(caller string) bool { return !Allows(allowed, caller, trustDomain) })
}

// Allows reports whether a list of callers includes one caller, which may be a wildcard.
func Allows(allowed []string, caller, trustDomain string) bool {
	id, _ := catalog.SPIFFEID(trustDomain, caller)
	return len(allowed) == 0 || slices.ContainsFunc(allowed, func(written string) bool {
		pattern, _ := catalog.SPIFFEID(trustDomain, written)
		prefix, wildcard := strings.CutSuffix(pattern, "*")
		return pattern == id || wildcard && strings.HasPrefix(id, prefix)
	})
}

// checkSharedServers reports the ports that the mTLS policy of another service or port breaks.
func (v *View) checkSharedServers() (out []problem) {
	in := &Surroundings{
		Services:    v.Services,
		Topology:    v.Conditions.Topology,
		TrustDomain: v.TrustDomain,
		Region:      v.Self.Region,
		Running:     KnownXDSServers([]*pb.XDSServer{v.XDS}),
	}
	for _, f := range FindSharedServers(v.Conditions.MTLS, v.Conditions.MTLS, in) {
		severity := warning
		if f.Plaintext {
			severity = severe
		}
		out = append(out, problem{
			severity: severity, code: "mtls-shared-servers", subject: fmt.Sprintf("port %d of service %s", f.Port, f.Service),
			affects:  serviceNamed(f.Service),
			expected: "servers that only the mTLS policy of this port applies to",
			found:    fmt.Sprintf("the policy of %s also applies to servers with %s, so %s", f.policy, f.Because, f.Effect()),
			action: "give this service its own identity or port, or require mTLS with the same callers for both. " +
				"A policy remembers earlier servers until it is written with --loosen; see: federator mtls list",
		})
	}
	return out
}
