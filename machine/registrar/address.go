package registrar

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/peering/machinetoken"
)

// Address returns the address under which a service is registered. The error wraps [machinetoken.ErrNotAllowed] if
// the token does not allow the service, the address that the service names, or any address of the machine.
func Address(s definition.Service, scope machinetoken.Scope) (netip.Addr, error) {
	m, err := interfaces.Look()
	if err != nil && !s.Address.IsValid() {
		return netip.Addr{}, err
	}
	return new(location).update(s, scope, m)
}

// errAddressLost is not a refusal, because the address may return.
var errAddressLost = errors.New("this machine has lost its address")

// location follows the address of one service while the machine's addresses change, for example through DHCP.
type location struct {
	// own is the last address of the service that the machine had. It stays zero behind NAT.
	own netip.Addr
	// usualRank is that of the best address which the service has had. While it has a worse one, such as
	// that of a bridge between two leases, it moves as soon as there is a better one.
	usualRank int
	displaced bool
}

// update returns the address that the service has now. It keeps its address for as long as the machine does.
func (l *location) update(s definition.Service, scope machinetoken.Scope, m interfaces.Machine) (netip.Addr, error) {
	if s.Address.IsValid() {
		if m.Has(s.Address) {
			l.own = s.Address
		} else if l.own == s.Address { // another machine may get it, and pass the checks
			return netip.Addr{}, fmt.Errorf("%w %s; without --ip, or \"address\" in the file, the endpoint follows the machine",
				errAddressLost, s.Address)
		}
		return s.Address, scope.Allows(scope.Cluster, s.Name, s.Address)
	}
	if err := scope.AllowsService(s.Name); err != nil {
		return netip.Addr{}, err
	}
	if m.Has(l.own) && !l.displaced {
		return l.own, nil
	}
	best, err := chooseAddress(m, scope)
	switch {
	case err != nil && l.own.IsValid():
		return best, fmt.Errorf("%w %s, and has no other in %s", errAddressLost, l.own, strings.Join(scope.CIDRTexts(), ", "))
	case err != nil:
		return best, err
	case rank(m, best) > rank(m, l.own):
		l.own = best
	}
	l.usualRank = max(l.usualRank, rank(m, l.own))
	l.displaced = rank(m, l.own) < l.usualRank
	return l.own, nil
}

// chooseAddress returns the machine's best address within the scope.
func chooseAddress(m interfaces.Machine, scope machinetoken.Scope) (netip.Addr, error) {
	var best netip.Addr
	for _, a := range m.Addresses {
		ip := a.Addr()
		if !scope.Contains(ip) || ip.IsLinkLocalUnicast() || ip.IsLoopback() && !allowsOnlyLoopback(scope) {
			continue
		}
		if rank(m, ip) > rank(m, best) {
			best = ip
		}
	}
	if !best.IsValid() {
		return best, fmt.Errorf("%w: this machine has no address in %s; check that its network is up, and behind NAT pass its outside address with --ip",
			machinetoken.ErrNotAllowed, strings.Join(scope.CIDRTexts(), ", "))
	}
	return best, nil
}

// rank prefers a lasting address to a temporary one, then the interface of the default route, and then IPv4. It is
// zero for an address that the machine does not have.
func rank(m interfaces.Machine, ip netip.Addr) int {
	link := m.LinkOf(ip)
	if link == "" {
		return 0
	}
	rank := 1
	if !slices.Contains(m.Passing, ip) {
		rank += 4
	}
	if ip.Is4() && link == m.Default4 || ip.Is6() && link == m.Default6 {
		rank += 2
	}
	if ip.Is4() {
		rank++
	}
	return rank
}

// allowsOnlyLoopback reports whether a token is for a federation on one machine, such as that of "federator dev".
func allowsOnlyLoopback(scope machinetoken.Scope) bool {
	return !slices.ContainsFunc(scope.CIDRs, func(p netip.Prefix) bool { return !p.Addr().IsLoopback() })
}
