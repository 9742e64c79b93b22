package serverport

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/lists"
)

// SharedServers says that an mTLS policy also applies to the servers of another port. A server
// tells xDS only its identity and its listen address, which is often 0.0.0.0. A policy therefore
// applies to every server with one of its identities and ports, or at one of its addresses.
type SharedServers struct {
	Policy  catalog.ServiceName // the service that requires mTLS
	Service catalog.ServiceName // the affected service; it can be the same one
	Port    uint16              // the affected service port
	Because string              // what the servers have in common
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

// serverKey is one way in which a policy recognizes a server: by identity and port, or by network, address and port.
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

// keysOf returns the keys by which [Servers] recognizes a pool.
func (f *Federation) keysOf(pool Pool) (keys []serverKey) {
	network := f.Conditions.Topology.NetworkOf(pool.Region)
	for e := range pool.Endpoints() {
		if !e.Sidecar { // sidecars use mTLS on every port, and report their other callers
			keys = append(keys, serverKey{network: network, address: e.At.Addr(), port: e.At.Port()})
		}
	}
	for _, id := range pool.Set.DeclaredSPIFFEIDs(f.TrustDomain) {
		for _, port := range pool.listenPorts() {
			keys = append(keys, serverKey{identity: id, port: port})
		}
	}
	return keys
}

// runningKeys returns the identities that the servers of a pool really have.
func (f *Federation) runningKeys(pool Pool, running Running) (keys []serverKey) {
	for e := range pool.Endpoints() {
		if id, runs := running[e.At]; runs && pool.Region == f.Region {
			keys = append(keys, serverKey{identity: id, port: e.At.Port()})
		}
	}
	return keys
}

// claim says that the policy of a service applies to a server, if the server's identity belongs to the owner.
type claim struct {
	policy catalog.ServiceName
	owner  owner
}

// reaches reports whether a claim applies to the server of a service. A server that is not connected is
// taken to run in the namespace of its service.
func (c claim) reaches(key serverKey, service catalog.ServiceName, running Running) bool {
	if id, runs := running[netip.AddrPortFrom(key.address, key.port)]; runs {
		return c.owner.owns(id)
	}
	return c.owner == "" || key.identity != "" || string(c.owner) == service.Namespace
}

// claimsOf returns the policies that apply to each server, and the ports of backends to which they are meant to apply.
func (f *Federation) claimsOf(policies map[string]*catalog.MTLS) (claims map[serverKey][]claim, intended map[SharedServers]bool) {
	claims = map[serverKey][]claim{}
	intended = map[SharedServers]bool{}
	add := func(key serverKey, c claim) {
		claims[key] = lists.AppendNew(claims[key], c)
	}
	services := f.withPolicies(nil)
	for _, written := range slices.Sorted(maps.Keys(policies)) {
		name, _ := catalog.ParseServiceName(written)
		service := cmp.Or(services[name], &catalog.Service{}) // a policy outlives its service
		own := policies[written].ServersOf(service, f.TrustDomain)
		for _, id := range own.Identities {
			for _, port := range own.Ports {
				add(serverKey{identity: id, port: port}, claim{policy: name})
			}
		}
		for _, link := range Governed(service) {
			if !link.ParentUsesMTLS(policies) {
				continue
			}
			if link.IsBackend() {
				intended[SharedServers{Policy: name, Service: link.Version.Name, Port: link.VersionPort.Number}] = true
			}
			for pool := range link.Pools() {
				for _, key := range f.keysOf(pool) {
					add(key, claim{name, ownerOf(pool.Set)})
				}
			}
		}
	}
	return claims, intended
}

// SharedServers returns the service ports whose clients are rejected because of one of the examined policies. current
// holds the policies that those clients follow.
func (f *Federation) SharedServers(examined, current map[string]*catalog.MTLS) (found []SharedServers) {
	if len(examined) == 0 {
		return nil
	}
	claims, intended := f.claimsOf(examined)
	running := f.Running()
	seen := map[SharedServers]bool{}
	examine := func(service catalog.ServiceName, own *catalog.MTLS, pool Pool) {
		for _, key := range append(f.keysOf(pool), f.runningKeys(pool, running)...) {
			for _, c := range claims[key] {
				one := SharedServers{Policy: c.policy, Service: service, Port: pool.Port.Number}
				if seen[one] || intended[one] || !c.reaches(key, service, running) {
					continue
				}
				seen[one] = true
				one.Because = key.String()
				one.Plaintext = !own.Covers(pool.Port)
				if one.Plaintext || RemovesCaller(nil, examined[c.policy.String()].Callers, own.Callers, f.TrustDomain) {
					found = append(found, one)
				}
			}
		}
	}
	for _, s := range f.Services {
		own := current[s.Name.String()]
		for i := range s.Backends {
			for _, p := range s.Backends[i].Set.Ports {
				if p.Protocol == catalog.TCP && (own == nil || own.Redirect[p.Number] == 0) {
					examine(s.Name, own, Pool{&s.Backends[i], p})
				}
			}
		}
	}
	return found
}

// RemovesCaller reports whether replacing the callers before with next rejects a workload that
// both before and own allow. An empty list stands for every workload.
func RemovesCaller(before, next, own []string, trustDomain string) bool {
	if len(before) == 0 && len(own) == 0 {
		return len(next) > 0
	}
	// Two patterns either have no workload in common, or one includes the other.
	return slices.ContainsFunc(slices.Concat(before, own), func(caller string) bool {
		return access.Lists(before, caller, trustDomain) && access.Lists(own, caller, trustDomain) && !access.Lists(next, caller, trustDomain)
	})
}
