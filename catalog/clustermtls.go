package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
)

// requireMTLS merges the MTLSPolicy of one cluster into a service's policy. A port requires mTLS if any cluster or admin
// requires it. The cluster's list of allowed callers is not merged, because it restricts only that cluster's servers.
func (c *Conditions) requireMTLS(service string, from *access.StoredMTLS) {
	if c.MTLS == nil {
		c.MTLS = map[string]*MTLS{}
	}
	merged := c.MTLS[service]
	switch {
	case merged == nil:
		merged = &MTLS{Ports: from.Ports}
		c.MTLS[service] = merged
	case len(merged.Ports) == 0 || len(from.Ports) == 0:
		merged.Ports = nil // an empty list means all ports
	default:
		merged.Ports = sortedUnion(merged.Ports, from.Ports)
	}
	merged.Servers = Servers{sortedUnion(merged.Servers.Identities, from.ServerIdentities), sortedUnion(merged.Servers.Ports, from.ServerPorts)}
	for plain, secure := range from.Redirect {
		leadsToMTLS := !merged.Covers(Port{Protocol: TCP, Number: plain}) && merged.Covers(Port{Protocol: TCP, Number: secure})
		if merged.Redirect[plain] != 0 || !leadsToMTLS { // the first redirect of a port wins
			continue
		}
		if merged.Redirect == nil {
			merged.Redirect = map[uint16]uint16{}
		}
		merged.Redirect[plain] = secure
	}
}

func sortedUnion[T string | uint16](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// PrepareMTLS returns what a cluster stores for its MTLSPolicy. before is what it has stored so far,
// or the zero value. The result depends on the service, so call it again when that changes. It never
// lifts a requirement because the spec is invalid or the service is missing.
//
// When the object is deleted in Kubernetes, the caller deletes the stored value only if it never took effect (Required is false).
// Otherwise the caller keeps the value, and sets Removed.
func (c *Catalog) PrepareMTLS(name ServiceName, spec access.MTLS, before access.StoredMTLS, trustDomain string) access.StoredMTLS {
	next := before
	next.Pending, next.Invalid, next.Removed = "", "", false
	if errs := spec.Validate(); len(errs) > 0 {
		next.Invalid = errs[0].Error()
		return next
	}
	next.Callers = spec.Callers // applied even if the policy stays pending below, so that revoking a caller never waits
	s := c.Service(name)
	if s == nil {
		next.Pending = fmt.Sprintf("no cluster exports %s", name)
		return next
	}
	policy, err := resolveMTLS(spec, s)
	if err == nil {
		err = checkClustersHaveIdentities(policy, c.Conditions().MTLS[name.String()], s, trustDomain)
	}
	if err != nil {
		next.Pending = err.Error()
		return next
	}
	policy.Servers.Identities = before.ServerIdentities // identities keep requiring mTLS after they leave the service
	// Keep the recorded server ports, so that they require mTLS even after they leave the service. Forget them if the policy's ports have
	// changed: if the user narrows it from 80 and 81 to 80, then 81 must accept plaintext again.
	if slices.Equal(policy.Ports, before.Ports) {
		policy.Servers.Ports = before.ServerPorts
	}
	servers := policy.ServersOf(s, trustDomain)
	next.Required = true
	next.Ports, next.Redirect = policy.Ports, policy.Redirect
	next.ServerIdentities, next.ServerPorts = servers.Identities, servers.Ports
	return next
}

// checkClustersHaveIdentities returns an error if the policy requires mTLS from a cluster that declares no identity, because clients
// would stop using that cluster. Clusters that the current policy already excludes are ignored.
func checkClustersHaveIdentities(policy, current *MTLS, s *Service, trustDomain string) error {
	known := current.Lacking(s, trustDomain)
	lacking := slices.DeleteFunc(policy.Lacking(s, trustDomain), func(cluster string) bool { return slices.Contains(known, cluster) })
	if len(lacking) > 0 {
		return fmt.Errorf("every cluster that exports %s must name its identities, and these do not: %.300s", s.Name, strings.Join(lacking, ", "))
	}
	return nil
}

// resolveMTLS replaces the names of ports by their numbers.
func resolveMTLS(spec access.MTLS, s *Service) (*MTLS, error) {
	policy := &MTLS{}
	for _, nameOrNumber := range spec.Ports {
		p, ok := s.tcpPort(nameOrNumber)
		if !ok {
			return nil, fmt.Errorf("%s has no TCP port %s", s.Name, nameOrNumber)
		}
		policy.Ports = sortedUnion(policy.Ports, []uint16{p.Number})
	}
	for _, plain := range slices.Sorted(maps.Keys(spec.Redirect)) {
		from, fromExists := s.tcpPort(plain)
		// A number is valid even if the service no longer has that port.
		if n, err := strconv.ParseUint(plain, 10, 16); err == nil && n > 0 {
			from, fromExists = Port{Protocol: TCP, Number: uint16(n)}, true
		}
		to, toExists := s.tcpPort(spec.Redirect[plain])
		if !fromExists || !toExists || policy.Covers(from) || !policy.Covers(to) {
			return nil, fmt.Errorf("the redirect from %s to %s must lead from a plaintext port of %s to one that is listed in ports", plain, spec.Redirect[plain], s.Name)
		}
		for _, b := range s.Backends {
			_, hasPlain := b.Set.Exposes(from)
			if _, hasSecure := b.Set.Exposes(to); hasPlain && !hasSecure {
				return nil, fmt.Errorf("cluster %s does not export port %d of %s, to which its clients would be redirected", b.Set.Cluster, to.Number, s.Name)
			}
		}
		if policy.Redirect == nil {
			policy.Redirect = map[uint16]uint16{}
		}
		policy.Redirect[from.Number] = to.Number
	}
	return policy, nil
}

func (s *Service) tcpPort(nameOrNumber string) (Port, bool) {
	for _, p := range s.Ports {
		if p.Protocol == TCP && (nameOrNumber == p.Name || nameOrNumber == strconv.Itoa(int(p.Number))) {
			return p, true
		}
	}
	return Port{}, false
}
