package mesh

import "net/netip"

// MoveTo tells the sidecar the current address of the program's endpoint. The rules follow within a second.
func (s *Sidecar) MoveTo(address netip.Addr) { s.moved.Store(&address) }

// address returns that of the program's endpoint.
func (s *Sidecar) address() netip.Addr {
	if moved := s.moved.Load(); moved != nil {
		return *moved
	}
	return s.options.Address
}
