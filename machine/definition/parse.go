package definition

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/file"
)

// The limits of a registration file.
const (
	MaxBytes    = 256 << 10
	MaxServices = lease.MaxRegistrations // also of a directory
	MaxChecks   = 16                     // of one service
)

// Options say where a definition is used.
type Options struct {
	// Read reads the files that a definition names, such as a caFile.
	Read file.ReadFile
	// ProvidesTTLFile lets a TTL check omit its file.
	ProvidesTTLFile bool
}

// Parse reads a registration file: one or more YAML documents, or JSON. A document is a service or a list of
// services. The error is a [yamlfile.Mistakes], unless the file is too big or empty.
func Parse(data []byte, o Options) ([]Service, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("expected at most %d bytes, found more; split the file", MaxBytes)
	}
	documents, err := yamlfile.Parse(data)
	if err != nil {
		return nil, err
	}
	r := newReader(o)
	for _, document := range documents {
		r.document(document)
	}
	switch {
	case !r.OK():
		return nil, yamlfile.Mistakes(r.Mistakes())
	case len(r.services) == 0:
		return nil, errors.New(`the file is empty; expected "service:" and "ports:". To withdraw its services, delete the file`)
	}
	return r.services, nil
}

// reader collects the services and the mistakes of one file.
type reader struct {
	*yamlfile.Reader
	Options
	services []Service
	lines    map[string]int // by the key of each service
}

func newReader(o Options) *reader {
	if o.Read == nil {
		o.Read = func(string) ([]byte, error) { return nil, errors.New("no other file can be read here") }
	}
	return &reader{Reader: yamlfile.NewReader(yamlfile.MaxErrors), Options: o, lines: map[string]int{}}
}

const convertConsul = "convert it with: federator services convert --from consul --to registration -f FILE"

func (r *reader) document(n *yaml.Node) {
	named := yamlfile.ValueOf(n, "service")
	switch {
	case n.Kind == yaml.SequenceNode:
		r.List(n, "", MaxServices, func(n *yaml.Node, _ string) { r.add(n) })
	case named != nil && named.Kind == yaml.MappingNode:
		r.Fail(n, "service: expected NAMESPACE/NAME; if this is a service definition of Consul, %s", convertConsul)
	case named == nil && yamlfile.ValueOf(n, "services") != nil:
		r.Fail(n, `expected "service:", found "services:"; a services file belongs to the replicas. If this is Consul's, %s`, convertConsul)
	default:
		r.add(n)
	}
}

func (r *reader) add(n *yaml.Node) {
	if len(r.services) == MaxServices {
		r.Fail(n, "expected at most %d services", MaxServices)
		return
	}
	s := r.service(n)
	if line, twice := r.lines[s.Key()]; twice && r.OK() {
		r.Fail(n, "%s is given twice, first on line %d", s.Key(), line)
	}
	r.lines[s.Key()] = n.Line
	r.services = append(r.services, s)
}

func (r *reader) service(n *yaml.Node) Service {
	s := Service{Weight: 1}
	found := r.Fields(n, "", []yamlfile.Field{
		yamlfile.Required("service", func(n *yaml.Node, at string) { s.Name = yamlfile.Parsed(r.Reader, n, at, catalog.ParseServiceName) }),
		yamlfile.Optional("address", func(n *yaml.Node, at string) { s.Address = yamlfile.Parsed(r.Reader, n, at, parseAddress) }),
		yamlfile.Optional("zone", func(n *yaml.Node, at string) { s.Zone = yamlfile.Parsed(r.Reader, n, at, parseZone) }),
		yamlfile.Optional("weight", func(n *yaml.Node, at string) { s.Weight = uint32(r.Integer(n, at, 1, 65535)) }),
		yamlfile.Required("ports", func(n *yaml.Node, at string) { s.Ports = r.ports(n, at) }),
		yamlfile.Optional("checks", func(n *yaml.Node, at string) {
			r.List(n, at, MaxChecks, func(n *yaml.Node, at string) { s.Checks = append(s.Checks, r.check(n, at, s.Ports)) })
		}),
	})
	if port, ok := firstTCP(s.Ports); ok && found["checks"] == nil {
		s.Checks = []Check{{Check: defaultTiming(), Number: port.Number}}
		s.Checks[0].Kind = catalog.CheckTCP
	}
	return s
}

func (r *reader) ports(n *yaml.Node, at string) []catalog.Port {
	service := with(mapping(), "headless", scalar("true")) // which may have no ports
	ports := r.asServicesFile(n, "ports", at, with(service, "ports", n)).Ports
	if err := lease.ValidatePorts(ports); err != nil && r.OK() {
		r.Fail(n, "%s: %v", at, err)
	}
	return ports
}

// asServicesFile reads some fields of a service as a services file does. Mistakes about the field are reported at n.
func (r *reader) asServicesFile(n *yaml.Node, field, at string, service *yaml.Node) catalog.EndpointSet {
	with(service, "name", scalar("a/a"))
	with(service, "endpoints", sequence())
	parsed, err := file.ParseNode(with(mapping(), "services", sequence(service)), "a", r.Read)
	if err == nil {
		return parsed.Sets[0]
	}
	mistakes, ok := errors.AsType[file.Mistakes](err)
	if !ok {
		r.Fail(n, "%s: %v", at, err)
	}
	for _, m := range mistakes {
		where := n
		if m.Line != 0 {
			where = &yaml.Node{Line: m.Line, Column: m.Column}
		}
		r.Fail(where, "%s", strings.ReplaceAll(m.Reason, "services[0]."+field, at))
	}
	return catalog.EndpointSet{}
}

func parseZone(s string) (string, error) { return s, catalog.ValidateLabel("zone", s) }

func parseAddress(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	a = a.Unmap()
	if err != nil || a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return netip.Addr{}, fmt.Errorf("address %q: expected one IP address of this machine, without a port", yamlfile.Clip(s))
	}
	return a, nil
}

func scalar(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
}

func sequence(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Content: items}
}

func mapping() *yaml.Node { return &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"} }

// with adds an entry to a mapping, and returns the mapping.
func with(m *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	m.Content = append(m.Content, scalar(key), value)
	return m
}

// without returns a copy of a mapping without the first entry of a key, and that entry's value or nil.
func without(m *yaml.Node, key string) (rest, value *yaml.Node) {
	for i := 0; m.Kind == yaml.MappingNode && i+1 < len(m.Content); i += 2 {
		if m.Content[i].Value == key {
			rest := *m
			rest.Content = slices.Concat(m.Content[:i], m.Content[i+2:])
			return &rest, m.Content[i+1]
		}
	}
	return m, nil
}
