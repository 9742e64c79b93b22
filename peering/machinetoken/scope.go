// Package machinetoken defines what a machine token allows, and how a machine proves that it has one.
//
// A token is for one machine or for a group. A single-use token is bound to its machine's key in the
// region's state. A group token stores nothing for each machine: a machine that redeems it gets a
// ticket, which is a signature of its key, and presents that from then on. Redeeming a group token
// therefore needs no Raft write, and machines can be replaced forever without the state growing.
//
// A [Machine] stores the credential that a machine gets for its token: its key, and the addresses and
// root pins of the replicas.
package machinetoken

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// The limits of a token.
const (
	MaxServices = 32
	MaxCIDRs    = 32
	MaxMachines = 100_000
	// MaxGroupTTL is for how long a group token can be redeemed.
	MaxGroupTTL = 366 * 24 * time.Hour
)

// ErrNotAllowed means that a registration is outside the scope of the machine's token.
var ErrNotAllowed = errors.New("the machine's token does not allow this")

// Scope is what the machines of a token may register. The zero value allows nothing.
type Scope struct {
	// Services are NAMESPACE/NAME or NAMESPACE/*.
	Services []string `json:"services,omitempty"`
	// Cluster is the only cluster that the endpoints may be in.
	Cluster string `json:"cluster,omitempty"`
	// CIDRs contain all addresses that the endpoints may have.
	CIDRs []netip.Prefix `json:"cidrs,omitempty"`
}

// ParseScope validates a scope as an operator writes it. A single address is accepted as a CIDR.
func ParseScope(services []string, cluster string, cidrs []string) (Scope, error) {
	if n := len(services); n == 0 || n > MaxServices {
		return Scope{}, fmt.Errorf("expected 1 to %d services that the machines may register, found %d", MaxServices, n)
	}
	if n := len(cidrs); n == 0 || n > MaxCIDRs {
		return Scope{}, fmt.Errorf("expected 1 to %d CIDRs for the machines' addresses, such as 10.1.0.0/16, found %d", MaxCIDRs, n)
	}
	scope := Scope{Services: slices.Compact(slices.Sorted(slices.Values(services))), Cluster: cluster}
	errs := []error{catalog.ValidateCluster(cluster)}
	for _, pattern := range services {
		errs = append(errs, validatePattern(pattern))
	}
	for _, text := range cidrs {
		prefix, err := parseCIDR(text)
		errs = append(errs, err)
		scope.CIDRs = append(scope.CIDRs, prefix)
	}
	if err := errors.Join(errs...); err != nil {
		return Scope{}, err
	}
	return scope, nil
}

func validatePattern(pattern string) error {
	namespace, name, _ := strings.Cut(pattern, "/")
	if name == "*" {
		name = "any"
	}
	if (catalog.ServiceName{Namespace: namespace, Name: name}).Validate() != nil {
		return fmt.Errorf("service %.140q: expected NAMESPACE/NAME or NAMESPACE/*, for example shop/checkout", pattern)
	}
	return nil
}

func parseCIDR(text string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(text)
	if address, addressErr := netip.ParseAddr(text); addressErr == nil && address.Zone() == "" {
		prefix, err = netip.PrefixFrom(address, address.BitLen()), nil
	}
	switch {
	case err != nil || prefix.Addr().Is4In6():
		return netip.Prefix{}, fmt.Errorf("CIDR %.100q: expected a range such as 10.1.0.0/16 or 2001:db8::/48, or one address", text)
	case prefix != prefix.Masked():
		return netip.Prefix{}, fmt.Errorf("CIDR %q has host bits set; write %s for the range, or %s for one address",
			text, prefix.Masked(), prefix.Addr())
	}
	return prefix, nil
}

// IsZero reports whether the scope allows no registration.
func (s Scope) IsZero() bool { return len(s.Services) == 0 }

// Allows returns an error that wraps [ErrNotAllowed] unless the endpoint is within the scope.
func (s Scope) Allows(cluster string, service catalog.ServiceName, address netip.Addr) error {
	if err := s.AllowsService(service); err != nil {
		return err
	}
	if cluster != s.Cluster {
		return fmt.Errorf("%w: it is for cluster %s, not for %.130s", ErrNotAllowed, s.Cluster, cluster)
	}
	if !s.Contains(address) {
		return fmt.Errorf("%w: the address %s is not in %s; pass another --ip, or create a token with another --cidr",
			ErrNotAllowed, address, brief.List(s.CIDRTexts(), mostListed))
	}
	return nil
}

// mostListed is how many services or CIDRs an error names.
const mostListed = 5

// AllowsService is like [Scope.Allows], but checks only the service.
func (s Scope) AllowsService(service catalog.ServiceName) error {
	switch {
	case s.IsZero():
		return fmt.Errorf("%w: it gives an identity, but no permission to register; create a token with --service %s and --cidr",
			ErrNotAllowed, service)
	case !slices.Contains(s.Services, service.String()) && !slices.Contains(s.Services, service.Namespace+"/*"):
		return fmt.Errorf("%w: it may register %s, but not %s; create a token with --service %[3]s",
			ErrNotAllowed, brief.List(s.Services, mostListed), service)
	}
	return nil
}

// Contains reports whether an address is in one of the scope's CIDRs.
func (s Scope) Contains(address netip.Addr) bool {
	return slices.ContainsFunc(s.CIDRs, func(p netip.Prefix) bool { return p.Contains(address.Unmap()) })
}

// CIDRTexts returns the CIDRs in their text form.
func (s Scope) CIDRTexts() (texts []string) {
	for _, p := range s.CIDRs {
		texts = append(texts, p.String())
	}
	return texts
}

// Grant is what an authenticated machine may do. A token's grant never changes, but the token can be revoked.
type Grant struct {
	TokenID string
	// Key identifies the machine. All processes that share a state directory have the same key.
	Key identity.KeyID
	// Workload is NAMESPACE/ACCOUNT.
	Workload string
	// Machines is how many different keys of the token may have registered endpoints at the same time.
	Machines int
	Scope
}
