package file

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/source/hostnames"
)

func (r *reader) ports(n *yaml.Node, at string) []catalog.Port {
	var ports []catalog.Port
	r.List(n, at, MaxPorts, func(n *yaml.Node, at string) {
		p := r.port(n, at)
		for _, other := range ports {
			if other.Name == p.Name && p.Name != "" {
				r.Fail(n, "port %q is given twice", p.Name)
			} else if other.Number == p.Number && other.Protocol == p.Protocol {
				r.Fail(n, "ports %q and %q are both %s %d", other.Name, p.Name, p.Protocol, p.Number)
			}
		}
		ports = append(ports, p)
	})
	if i := slices.IndexFunc(ports, func(p catalog.Port) bool { return p.Name == "" }); i >= 0 && len(ports) > 1 {
		r.Fail(n.Content[i], "port without a name; with several ports, each needs a name")
	}
	return ports
}

func (r *reader) port(n *yaml.Node, at string) catalog.Port {
	p := catalog.Port{Protocol: catalog.TCP}
	if n.Kind == yaml.ScalarNode {
		r.Fail(n, "%s: expected fields, found %s; write a port as {port: 80} or {name: http, port: 80}", at, yamlfile.Describe(n))
		return p
	}
	r.Fields(n, at, []yamlfile.Field{
		yamlfile.Optional("name", func(n *yaml.Node, at string) { p.Name = yamlfile.Parsed(r.Reader, n, at, parsePortName) }),
		yamlfile.Required("port", func(n *yaml.Node, at string) { p.Number = uint16(r.Integer(n, at, 1, 65535)) }),
		yamlfile.Optional("protocol", func(n *yaml.Node, at string) { p.Protocol = yamlfile.Parsed(r.Reader, n, at, parseProtocol) }),
		yamlfile.Optional("appProtocol", func(n *yaml.Node, at string) { p.AppProtocol = yamlfile.Parsed(r.Reader, n, at, parseAppProtocol) }),
	})
	return p
}

// parsePortName accepts IANA service names (RFC 6335), as Kubernetes does,
// because the name becomes a label of an SRV record.
func parsePortName(s string) (string, error) {
	if len(s) > 15 || catalog.ValidateLabel("", s) != nil || !strings.ContainsAny(s, "abcdefghijklmnopqrstuvwxyz") {
		return "", fmt.Errorf("port name %q: expected at most 15 of a-z, 0-9 and '-', with a letter, for example http", yamlfile.Clip(s))
	}
	return s, nil
}

// parseAppProtocol accepts what regions accept from each other.
func parseAppProtocol(s string) (string, error) {
	unprintable := func(c rune) bool { return !unicode.IsPrint(c) }
	if len(s) > 253 || strings.ContainsFunc(s, unprintable) {
		return "", fmt.Errorf("appProtocol %q: expected at most 253 bytes of printable text, for example http", yamlfile.Clip(s))
	}
	return s, nil
}

func parseProtocol(s string) (catalog.Protocol, error) {
	switch p := catalog.Protocol(strings.ToUpper(s)); p {
	case catalog.TCP, catalog.UDP, catalog.SCTP:
		return p, nil
	}
	return "", fmt.Errorf("protocol %q: expected TCP, UDP or SCTP", yamlfile.Clip(s))
}

func (r *reader) identities(n *yaml.Node, at string) (ids []string) {
	r.List(n, at, catalog.MaxIdentities, func(n *yaml.Node, at string) {
		ids = append(ids, yamlfile.Parsed(r.Reader, n, at, func(s string) (string, error) { return s, catalog.ValidateIdentities(s) }))
	})
	return ids
}

// endpointList returns the endpoints with an address, and those with a host name.
func (r *reader) endpointList(n *yaml.Node, at string, set *catalog.EndpointSet) (endpoints, hosts []catalog.Endpoint) {
	lines := map[string]int{}
	r.List(n, at, MaxEndpoints, func(n *yaml.Node, at string) {
		if r.endpoints++; r.endpoints == MaxEndpoints+1 {
			r.Fail(n, "more than %d endpoints in one file", MaxEndpoints)
		}
		e, isHost := r.endpoint(n, at, set)
		if line, twice := lines[e.ID]; twice && e.ID != "" {
			r.Fail(n, "endpoint %q is given twice, first on line %d; give each a unique id", e.ID, line)
		}
		lines[e.ID] = n.Line
		if !isHost {
			endpoints = append(endpoints, e)
			return
		}
		hosts = append(hosts, e)
		if len(hosts) == hostnames.MaxPerService+1 {
			r.Fail(n, "more than %d host names in one service; write their addresses, or one name that has them all", hostnames.MaxPerService)
		}
	})
	return endpoints, hosts
}

func defaultEndpoint(set *catalog.EndpointSet) catalog.Endpoint {
	if set.Check != nil {
		return catalog.Endpoint{Weight: 1, Health: catalog.Unknown}
	}
	return catalog.Endpoint{Weight: 1, Health: catalog.Healthy}
}

func (r *reader) endpoint(n *yaml.Node, at string, set *catalog.EndpointSet) (e catalog.Endpoint, isHost bool) {
	e = defaultEndpoint(set)
	var where location
	r.Fields(n, at, []yamlfile.Field{
		yamlfile.Required("address", func(n *yaml.Node, at string) { where = yamlfile.Parsed(r.Reader, n, at, parseLocation) }),
		yamlfile.Optional("zone", func(n *yaml.Node, at string) { e.Zone = r.label(n, at, "zone") }),
		yamlfile.Optional("weight", func(n *yaml.Node, at string) { e.Weight = uint32(r.Integer(n, at, 1, 65535)) }),
		yamlfile.Optional("hostname", func(n *yaml.Node, at string) { e.Hostname = r.label(n, at, "hostname") }),
		yamlfile.Optional("ports", func(n *yaml.Node, at string) { e.Ports = r.portNumbers(n, at, set.Ports) }),
		yamlfile.Optional("id", func(n *yaml.Node, at string) { e.ID = yamlfile.Parsed(r.Reader, n, at, parseID) }),
	})
	e.Address = where.address
	switch {
	case where.host != "":
		e.ID = hostnames.ID(where.host, e.ID)
		if len(e.ID) > hostnames.MaxLength {
			r.Fail(n, "the host name and the id have %d characters together; expected at most %d", len(e.ID)-1, hostnames.MaxLength-1)
		}
	case e.ID == "" && e.Address.IsValid():
		e.ID = e.Address.String()
	}
	return e, where.host != ""
}

// location is the field "address" of an endpoint: an IP address, or else a host name.
type location struct {
	address netip.Addr
	host    string
}

func parseLocation(s string) (location, error) {
	address, err := parseAddress(s)
	if err == nil {
		return location{address: address}, nil
	}
	if host, notHost := hostnames.Parse(s); notHost == nil {
		return location{host: host}, nil
	}
	return location{}, err
}

func parseAddress(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	switch {
	case err != nil:
		return netip.Addr{}, notAnAddress(s)
	case a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return netip.Addr{}, fmt.Errorf("address %q: expected a unicast address that other hosts can reach", yamlfile.Clip(s))
	}
	return a.Unmap(), nil
}

func notAnAddress(s string) error {
	if _, err := netip.ParseAddrPort(s); err == nil {
		return fmt.Errorf("address %q: expected an IPv4 or IPv6 address without a port; put the port in \"ports\" of the service", yamlfile.Clip(s))
	}
	if _, err := netip.ParsePrefix(s); err == nil {
		return fmt.Errorf("address %q: expected the IPv4 or IPv6 address of one endpoint, found a network", yamlfile.Clip(s))
	}
	return fmt.Errorf("address %q: expected an IPv4 or IPv6 address, or a host name of at most %d characters without a scheme or a port",
		yamlfile.Clip(s), hostnames.MaxLength)
}

func parseID(s string) (string, error) {
	bad := func(c rune) bool { return c <= ' ' || c > '~' }
	if s == "" || len(s) > 253 || strings.ContainsFunc(s, bad) {
		return "", fmt.Errorf("id %q: expected 1 to 253 printable ASCII characters without spaces", yamlfile.Clip(s))
	}
	return s, nil
}

// portNumbers reads an endpoint's own numbers for named ports of the service.
func (r *reader) portNumbers(n *yaml.Node, at string, ports []catalog.Port) map[string]uint16 {
	numbers := map[string]uint16{}
	var fields []yamlfile.Field
	for _, p := range ports {
		if p.Name != "" {
			fields = append(fields, yamlfile.Optional(p.Name, func(n *yaml.Node, at string) {
				numbers[p.Name] = uint16(r.Integer(n, at, 1, 65535))
			}))
		}
	}
	if len(fields) == 0 {
		r.Fail(n, "%s: the service has no named port to override", at)
		return nil
	}
	r.Fields(n, at, fields)
	return numbers
}

// portNamed returns the port that a check means, and whether there is one.
func portNamed(ports []catalog.Port, name string) (catalog.Port, bool) {
	if name == "" && len(ports) > 0 {
		return ports[0], true
	}
	i := slices.IndexFunc(ports, func(p catalog.Port) bool { return p.Name == name })
	if i < 0 {
		return catalog.Port{}, false
	}
	return ports[i], true
}
