package sidecar

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// Port returns a port of the pod. One that it does not declare has no uses.
func (p *Pod) Port(number uint16) PodPort {
	if i := slices.IndexFunc(p.Ports, func(port PodPort) bool { return port.Number == number }); i >= 0 {
		return p.Ports[i]
	}
	return PodPort{Number: number}
}

// Server describes a port of a pod in a cluster to the access policies, for its callers with mTLS. A port that
// is not strict also accepts plaintext. Those callers have no identity: the same server without Callers describes them.
//
// The policies of the whole namespace also govern a port that no service leads to.
func (p *Pod) Server(port PodPort, cond *catalog.Conditions, trustDomain, cluster string) (server access.Server, strict bool) {
	server = access.Server{TrustDomain: trustDomain, Callers: []string{access.Caller("*").ID(trustDomain)}}
	for _, use := range port.Uses {
		server.Scopes = append(server.Scopes, access.Scope{
			Service:  traffic.Name(use.Service),
			Port:     access.Port{Number: use.Port.Number, Protocol: access.ProtocolOf(use.Port.Name, use.Port.AppProtocol)},
			Clusters: []string{cluster},
		})
		if policy := cond.MTLS[use.Service.String()]; policy.Covers(use.Port) {
			strict = true
			server.Callers = admittedByBoth(server.Callers, policy, trustDomain)
		}
	}
	if len(port.Uses) == 0 {
		server.Scopes = []access.Scope{{Service: traffic.Name{Namespace: p.Namespace}, Clusters: []string{cluster}}}
	}
	return server, strict
}

// admittedByBoth narrows a list of callers to those that an mTLS policy admits too. The result is never nil.
func admittedByBoth(callers []string, policy *catalog.MTLS, trustDomain string) []string {
	if len(policy.Callers) == 0 {
		return callers
	}
	var listed []string
	for _, written := range policy.Callers {
		listed = append(listed, access.Caller(written).ID(trustDomain))
	}
	candidates := slices.Concat(callers, listed)
	for _, written := range policy.Subsumed { // these allow nobody else, and keep their connections
		candidates = append(candidates, access.Caller(written).ID(trustDomain))
	}
	both := slices.DeleteFunc(candidates, func(id string) bool {
		includes := func(pattern string) bool { return access.Includes(pattern, id) }
		return !slices.ContainsFunc(callers, includes) || !slices.ContainsFunc(listed, includes)
	})
	slices.Sort(both)
	return slices.Compact(both)
}
