package locality

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// addressPort returns the port whose splits apply to clients that get only addresses, as from a DNS A record. If such clients cannot
// follow the splits, it returns 0 and the reason. A client may use the address for any port, and connects to the port number of the
// parent, which is the service that is split. So all ports must be split alike, among backends that listen on the same port numbers
// as the parent.
func addressPort(s *catalog.Service, clientRegion string) (port uint16, reason string) {
	splitsOf := func(p catalog.Port) []*traffic.Split {
		if p.Protocol != catalog.TCP {
			return nil
		}
		return SplitsOf(s, p.Number, clientRegion)
	}
	i := slices.IndexFunc(s.Ports, func(p catalog.Port) bool { return len(splitsOf(p)) > 0 })
	switch {
	case i < 0:
		return 0, ""
	case s.Headless:
		return 0, "the service is headless, so its clients choose among all endpoints"
	}
	first := s.Ports[i]
	for _, p := range s.Ports {
		splits := splitsOf(p)
		if !SameShares(splits, splitsOf(first)) {
			return 0, fmt.Sprintf("an address serves all ports, but port %d/%s is not split like port %d/%s",
				p.Number, p.Protocol, first.Number, first.Protocol)
		}
		if reason := portMismatch(s, p, splits); reason != "" {
			return 0, reason
		}
	}
	return first.Number, ""
}

// SameShares reports whether the splits of two ports give the same weights to the same backends.
func SameShares(a, b []*traffic.Split) bool {
	return slices.EqualFunc(a, b, func(x, y *traffic.Split) bool {
		return x.Cluster == y.Cluster && slices.EqualFunc(x.Backends, y.Backends, func(p, q traffic.Backend) bool {
			return p.Target() == q.Target() && p.Weight == q.Weight
		})
	})
}

// portMismatch describes a backend that listens on another number than the parent's endpoints do.
// The result is empty if there is none, or if the parent has no endpoints to fall back to.
func portMismatch(s *catalog.Service, p catalog.Port, splits []*traffic.Split) string {
	parentNumbers := listeningOn(s, p)
	if len(parentNumbers) == 0 {
		return ""
	}
	for _, split := range splits {
		for _, b := range split.Backends {
			version := s.Versions[b.Target()]
			if version == nil || b.Weight == 0 {
				continue
			}
			for _, number := range listeningOn(version, version.TCPPort(cmp.Or(b.Port, p.Number))) {
				if _, found := slices.BinarySearch(parentNumbers, number); !found {
					return fmt.Sprintf("an address cannot name a port, and %s listens on port %d where %s listens on port %d",
						b.Service, number, s.Name, parentNumbers[0])
				}
			}
		}
	}
	return ""
}

// listeningOn returns the numbers that a port has at the endpoints of a service, in order.
func listeningOn(s *catalog.Service, p catalog.Port) []uint16 {
	numbers := map[uint16]bool{}
	for _, b := range s.Backends {
		if b.Set == nil {
			continue
		}
		if exposed, ok := b.Set.Exposes(p); ok {
			for i := range b.Set.Endpoints {
				numbers[b.Set.Endpoints[i].PortNumber(exposed)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(numbers))
}
