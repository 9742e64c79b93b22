package performance

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/federator/federator/test/support/fleet"
)

// Services describes a generated list of services without health checks. Each has the port
// "http". Its addresses are in 10.0.0.0/8, and are distinct until services are edited.
type Services struct {
	Count     int
	Endpoints int // of each service
	// OnLoopback moves the addresses to 127.0.0.0/8. A second region needs that, because it probes them if the first is slow.
	OnLoopback bool

	edits map[int]int // how often each service was edited
}

// WithEndpoints returns services of ten endpoints each, with so many endpoints in total.
func WithEndpoints(total int) *Services { return &Services{Count: total / 10, Endpoints: 10} }

// Name returns "NAMESPACE/NAME" of service i. A namespace has 100 services.
func (s *Services) Name(i int) string { return fmt.Sprintf("team-%03d/app-%05d", i/100, i) }

// DNSName returns the name under which service i resolves.
func (s *Services) DNSName(i int) string { return fleet.ServiceName(s.Name(i)) }

// Edit gives all endpoints of service i new addresses. DNS answers with a subset of the endpoints,
// so a smaller edit would not show in every answer.
func (s *Services) Edit(i int) {
	if s.edits == nil {
		s.edits = map[int]int{}
	}
	s.edits[i]++
}

// Addresses returns the current addresses of service i.
func (s *Services) Addresses(i int) []string {
	network := byte(10)
	if s.OnLoopback {
		network = 127
	}
	addresses := make([]string, s.Endpoints)
	for j := range addresses {
		n := (s.edits[i]*s.Count+i)*s.Endpoints + j + 1 // only the low 24 bits are used
		addresses[j] = netip.AddrFrom4([4]byte{network, byte(n >> 16), byte(n >> 8), byte(n)}).String()
	}
	return addresses
}

// File returns a services file with all services, in the block style of the manual.
func (s *Services) File() string { return s.Document(0, s.Count) }

// Document returns a services file with the services from first up to, but not including, end.
func (s *Services) Document(first, end int) string {
	if first == end {
		return "services: []\n"
	}
	var file strings.Builder
	file.WriteString("services:\n")
	for i := first; i < end; i++ {
		file.WriteString("  - name: " + s.Name(i) + "\n    ports: [{name: http, port: 80}]\n    endpoints:\n")
		for _, address := range s.Addresses(i) {
			file.WriteString("      - address: " + address + "\n")
		}
	}
	return file.String()
}
