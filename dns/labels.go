package dns

import "github.com/federator/federator/catalog"

// endpointLabel returns the first label of an endpoint's DNS name: its hostname if the service is headless and the hostname is
// valid, and otherwise its address, such as "10-1-2-3".
func endpointLabel(s *catalog.Service, e *catalog.Endpoint) string {
	if s.Headless && catalog.ValidateLabel("hostname", e.Hostname) == nil {
		return e.Hostname
	}
	return addressLabel(e.Address.Unmap().WithZone(""))
}

// matchesPort reports whether the labels "_PORT" and "_PROTO" of an SRV query, without their length bytes, name the port.
func matchesPort(p catalog.Port, port, proto []byte) bool {
	return p.Name != "" && len(port) > 1 && port[0] == '_' && foldEqual(port[1:], p.Name) && matchesProto(p, proto)
}

func matchesProto(p catalog.Port, proto []byte) bool {
	return p.Name != "" && len(proto) > 1 && proto[0] == '_' && foldEqual(proto[1:], string(p.Protocol))
}

// foldEqual compares lower-case bytes with a string in any case.
func foldEqual(lower []byte, s string) bool {
	if len(lower) != len(s) {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if lower[i] != c {
			return false
		}
	}
	return true
}
