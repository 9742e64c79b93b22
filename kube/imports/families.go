package imports

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// families is a set of IP families. It is empty if they are unknown.
type families struct{ ipv4, ipv6 bool }

func (f families) with(g families) families { return families{f.ipv4 || g.ipv4, f.ipv6 || g.ipv6} }

// one returns the family if the set has exactly one.
func (f families) one() (family corev1.IPFamily, ok bool) {
	switch f {
	case families{ipv4: true}:
		return corev1.IPv4Protocol, true
	case families{ipv6: true}:
		return corev1.IPv6Protocol, true
	}
	return "", false
}

// familiesOf returns the families of an exporter's Service and of its endpoints, which can
// differ in manually written slices.
func familiesOf(set *catalog.EndpointSet) (f families) {
	if p := set.Properties; p != nil {
		f = families{p.IPv4, p.IPv6}
	}
	for i := range set.Endpoints {
		ipv4 := set.Endpoints[i].Address.Is4()
		f = f.with(families{ipv4: ipv4, ipv6: !ipv4})
		if f.ipv4 && f.ipv6 {
			break
		}
	}
	return f
}

// reachableFamilies returns the families in which this cluster reaches a backend. Those of a backend
// in another network are the families of the local gateways.
func (in *Input) reachableFamilies(b *catalog.Backend) (f families) {
	t := in.topology()
	if !t.Remote(b.Region) {
		return familiesOf(b.Set)
	}
	if pool := t.PoolOf(t.Region); pool != nil && locality.CanTunnel(in.Service) {
		for _, g := range pool.Gateways {
			f = f.with(families{g.Address.Is4(), !g.Address.Is4()})
		}
	}
	return f
}

func (in *Input) exportedFamilies() (f families) {
	for i := range in.Service.Backends {
		f = f.with(in.reachableFamilies(&in.Service.Backends[i]))
	}
	return f
}

// advertisedIPs returns the families and IPs for a ServiceImport: those of s, the derived Service that gives the import its
// cluster IPs, which some cluster also exports. It returns all of them if none is known to be exported.
func (in *Input) advertisedIPs(s *corev1.Service) (ipFamilies []corev1.IPFamily, ips []string) {
	ipFamilies, ips = slices.Clone(s.Spec.IPFamilies), clusterIPs(s)
	exported := in.exportedFamilies()
	notExported := func(family corev1.IPFamily) bool { return !exported.has(family) }
	if !slices.ContainsFunc(ipFamilies, exported.has) {
		return ipFamilies, ips
	}
	ips = slices.DeleteFunc(ips, func(ip string) bool {
		a, err := netip.ParseAddr(ip)
		return err == nil && notExported(familyName(a.Is4()))
	})
	return slices.DeleteFunc(ipFamilies, notExported), ips
}

func (f families) has(family corev1.IPFamily) bool {
	return f.ipv4 && family == corev1.IPv4Protocol || f.ipv6 && family == corev1.IPv6Protocol
}

func familyName(ipv4 bool) corev1.IPFamily {
	if ipv4 {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

// narrow makes a new derived Service single-stack if only one family is exported: an IP of the other family would have no
// backends, and clients might prefer it. If the API server has rejected that family (NoFamily), narrow does nothing.
func (in *Input) narrow(s *corev1.Service) {
	family, ok := in.exportedFamilies().one()
	requestsOtherFamily := len(s.Spec.IPFamilies) > 0 && !slices.Equal(s.Spec.IPFamilies, []corev1.IPFamily{family})
	if !ok || in.Facts.NoFamily || requestsOtherFamily {
		return
	}
	s.Spec.IPFamilyPolicy, s.Spec.IPFamilies = new(corev1.IPFamilyPolicySingleStack), []corev1.IPFamily{family}
}

// widen makes the derived Service dual-stack once the other family is exported. The Service is never narrowed again, so that a
// family that is exported again gets its old IP. The ServiceImport lists only the exported families; see advertisedIPs.
func (in *Input) widen(s *corev1.Service) {
	if s.Spec.IPFamilyPolicy == nil || *s.Spec.IPFamilyPolicy != corev1.IPFamilyPolicySingleStack || isHeadless(s) {
		return
	}
	exported := in.exportedFamilies()
	lacks := func(family corev1.IPFamily) bool {
		return exported.has(family) && !slices.Contains(s.Spec.IPFamilies, family)
	}
	if lacks(corev1.IPv4Protocol) || lacks(corev1.IPv6Protocol) {
		s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	}
}
