package setmerge

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

// MatchPorts returns, for each port of a service, the offered port that serves it. That is the one with the
// same name and protocol. If both sides have a single port, its name does not matter. The numbers may
// differ, and further offered ports are ignored.
func MatchPorts(service, offered []catalog.Port) ([]catalog.Port, error) {
	matched := make([]catalog.Port, len(service))
	single := len(service) == 1 && len(offered) == 1
	for i, want := range service {
		at := slices.IndexFunc(offered, func(p catalog.Port) bool { return p.Protocol == want.Protocol && (single || p.Name == want.Name) })
		switch {
		case at >= 0:
			matched[i] = offered[at]
		case want.Name == "":
			return nil, fmt.Errorf("the service has a single %s port without a name, so each endpoint needs exactly one such port", want.Protocol)
		default:
			return nil, fmt.Errorf("the service has the %s port %q, which each of its endpoints needs", want.Protocol, want.Name)
		}
	}
	return matched, nil
}

// Overrides returns the value for [catalog.Endpoint.Ports]. number returns the endpoint's number for the port at an index.
func Overrides(service []catalog.Port, number func(i int) uint16) (overrides map[string]uint16) {
	for i, p := range service {
		if number(i) == p.Number {
			continue
		}
		if overrides == nil {
			overrides = map[string]uint16{}
		}
		overrides[p.Name] = number(i)
	}
	return overrides
}

// Occupied holds the IDs and the sockets of some endpoints. The zero value is empty.
type Occupied struct {
	ids     map[string]bool
	sockets map[socket]bool
}

type socket struct {
	address  netip.AddrPort
	protocol catalog.Protocol
}

func socketOf(e *catalog.Endpoint, p catalog.Port) socket {
	return socket{netip.AddrPortFrom(e.Address, e.PortNumber(p)), p.Protocol}
}

// Add records an endpoint of a service with these ports.
func (o *Occupied) Add(e *catalog.Endpoint, ports []catalog.Port) {
	if o.ids == nil {
		o.ids = map[string]bool{}
		o.sockets = map[socket]bool{}
	}
	o.ids[e.ID] = true
	for _, p := range ports {
		o.sockets[socketOf(e, p)] = true
	}
}

// Has reports whether a recorded endpoint has the same ID, or the same address and one of the same ports.
func (o *Occupied) Has(e *catalog.Endpoint, ports []catalog.Port) bool {
	return o.ids[e.ID] || slices.ContainsFunc(ports, func(p catalog.Port) bool { return o.sockets[socketOf(e, p)] })
}
