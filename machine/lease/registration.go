// Package lease lets a machine register its endpoints with the replicas of its region. It has the
// machine's [Client], and the protocol that the client shares with machine/leases.
//
// A client keeps one TLS connection to the peer port of its cluster's health owner. Any other replica
// of the region redirects it there. The client proves its machine key once, sends all its
// registrations whenever one changes, and otherwise sends an empty frame every [RenewEvery].
//
// The protocol is not gRPC, because of the cost of a renewal. An empty frame costs the replica one
// read in one goroutine, and gets no reply.
package lease

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/federator/federator/catalog"
)

// The limits of a client.
const (
	MaxRegistrations = 64
	MaxPorts         = 16
	maxPortName      = 15
	maxAppProtocol   = 63
	maxWeight        = 65535
)

// Registration is one endpoint of one service.
type Registration struct {
	Service catalog.ServiceName `json:"service"`
	Address netip.Addr          `json:"address"`
	// Ports has 1 to [MaxPorts] ports. Only a single port may have no name.
	Ports []catalog.Port `json:"ports"`
	Zone  string         `json:"zone,omitempty"`
	// Weight is 1 to 65535. Zero means 1.
	Weight uint32 `json:"weight,omitempty"`
	// Sidecar is the service account with which a sidecar accepts mTLS on all ports, if there is one. The
	// machine's token must be for that account, in the namespace of the service.
	Sidecar string `json:"sidecar,omitempty"`
	// Health is Healthy, Degraded, Unhealthy or Draining.
	Health catalog.Health `json:"health"`
}

// Key identifies a registration within its cluster.
type Key struct {
	Service catalog.ServiceName `json:"service"`
	// Endpoint is the address with the lowest port. Its text is the ID of the published endpoint.
	Endpoint netip.AddrPort `json:"endpoint"`
}

// String returns a text such as "shop/checkout at 10.0.0.7:8080".
func (k Key) String() string { return k.Service.String() + " at " + k.Endpoint.String() }

// Key returns the key of the registration.
func (r Registration) Key() Key {
	var lowest uint16
	for _, p := range r.Ports {
		if lowest == 0 || p.Number < lowest {
			lowest = p.Number
		}
	}
	return Key{Service: r.Service, Endpoint: netip.AddrPortFrom(r.Address, lowest)}
}

// Validate checks everything that does not depend on the token or on other endpoints.
func (r Registration) Validate() error {
	if err := r.Service.Validate(); err != nil {
		return err
	}
	if err := cmp.Or(validateAddress(r.Address), ValidatePorts(r.Ports), r.validateDetails()); err != nil {
		return fmt.Errorf("service %s: %w", r.Service, err)
	}
	return nil
}

func (r Registration) validateDetails() error {
	switch {
	case r.Weight > maxWeight:
		return fmt.Errorf("weight %d: expected 1 to %d", r.Weight, maxWeight)
	case r.Health == catalog.Unknown || r.Health > catalog.Draining:
		return fmt.Errorf("health %s: expected healthy, degraded, unhealthy or draining", r.Health)
	case r.Sidecar != "" && catalog.ValidateIdentities("namespace/"+r.Sidecar) != nil:
		return fmt.Errorf("sidecar %.100q: expected the name of a service account", r.Sidecar)
	case r.Zone != "":
		return catalog.ValidateLabel("zone", r.Zone)
	}
	return nil
}

func validateAddress(a netip.Addr) error {
	isBroadcast := a == netip.AddrFrom4([4]byte{255, 255, 255, 255})
	if !a.IsValid() || a.Zone() != "" || a.Is4In6() || a.IsUnspecified() || a.IsMulticast() || isBroadcast {
		return fmt.Errorf("address %.100q: expected a unicast IPv4 or IPv6 address that other hosts can reach", a)
	}
	return nil
}

// ValidatePorts checks the ports of one registration.
func ValidatePorts(ports []catalog.Port) error {
	if len(ports) == 0 || len(ports) > MaxPorts {
		return fmt.Errorf("expected 1 to %d ports, found %d", MaxPorts, len(ports))
	}
	for i, p := range ports {
		if err := validatePort(p); err != nil {
			return err
		}
		if p.Name == "" && len(ports) > 1 {
			return errors.New("port without a name; with several ports, each needs a name")
		}
		for _, other := range ports[:i] {
			if other.Name == p.Name {
				return fmt.Errorf("port %q is given twice", p.Name)
			}
			if other.Number == p.Number && other.Protocol == p.Protocol {
				return fmt.Errorf("ports %q and %q are both %s %d", other.Name, p.Name, p.Protocol, p.Number)
			}
		}
	}
	return nil
}

func validatePort(p catalog.Port) error {
	isName := len(p.Name) <= maxPortName && catalog.ValidateLabel("", p.Name) == nil && strings.ContainsFunc(p.Name, unicode.IsLetter)
	unprintable := func(c rune) bool { return c <= ' ' || c > '~' }
	switch {
	case p.Name != "" && !isName:
		return fmt.Errorf("port name %.40q: expected at most %d of a-z, 0-9 and '-', with a letter, for example http", p.Name, maxPortName)
	case p.Number == 0:
		return fmt.Errorf("port %q: expected a number from 1 to 65535", p.Name)
	case !slices.Contains([]catalog.Protocol{catalog.TCP, catalog.UDP, catalog.SCTP}, p.Protocol):
		return fmt.Errorf("port %d: protocol %.40q: expected TCP, UDP or SCTP", p.Number, p.Protocol)
	case len(p.AppProtocol) > maxAppProtocol || strings.ContainsFunc(p.AppProtocol, unprintable):
		return fmt.Errorf("port %d: appProtocol %.40q: expected at most %d printable ASCII characters without spaces",
			p.Number, p.AppProtocol, maxAppProtocol)
	}
	return nil
}

// ValidateAll checks the registrations of one client.
func ValidateAll(registrations []Registration) error {
	if len(registrations) > MaxRegistrations {
		return fmt.Errorf("expected at most %d registrations, found %d", MaxRegistrations, len(registrations))
	}
	seen := make(map[Key]bool, len(registrations))
	for _, r := range registrations {
		if err := r.Validate(); err != nil {
			return err
		}
		if seen[r.Key()] {
			return fmt.Errorf("%s is registered twice", r.Key())
		}
		seen[r.Key()] = true
	}
	return nil
}
