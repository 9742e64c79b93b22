package file

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// The limits of a services file.
const (
	MaxBytes     = 8 << 20
	MaxServices  = 20_000
	MaxEndpoints = 200_000 // over all services
	MaxPorts     = 64      // of one service
	MaxClients   = 4_096

	// MaxServiceEndpoints limits the endpoints of one service. A larger service is not an error of
	// its file, because the other services are still published.
	MaxServiceEndpoints = 10_000

	maxMistakes = 1_000
)

// SourceName is what [catalog.EndpointSet.Source] says of sets from a file.
const SourceName = catalog.SourceFile

// Services is what a services file says.
type Services struct {
	Sets     []catalog.EndpointSet // ordered by service
	Prefixes []catalog.ClientPrefix
	// NoServices is true if the file has clients but no "services" key. That differs from an empty
	// list.
	NoServices bool
}

// document is what a services file says, and what it ends with.
type document struct {
	Services
	lastService     catalog.ServiceName
	endsWithClients bool
}

// Parse parses the services file of a cluster. The error is a [Mistakes], or reports that the file
// is too big or empty. An empty file, including {}, is an error because it is unclear whether it
// should withdraw all services.
//
// References to other files are errors; use [ParseWith] to allow them.
func Parse(data []byte, cluster string) (Services, error) {
	return ParseWith(data, cluster, noOtherFile)
}

func noOtherFile(string) ([]byte, error) { return nil, errors.New("no other file can be read here") }

// ParseWith is [Parse] for a services file that may name other files, which read reads.
func ParseWith(data []byte, cluster string, read ReadFile) (Services, error) {
	doc, err := parse(data, cluster, read)
	return doc.Services, err
}

// ParseNode is [ParseWith] for a document that is already parsed, and whose aliases are expanded.
// The mistakes have the lines of its nodes.
func ParseNode(root *yaml.Node, cluster string, read ReadFile) (Services, error) {
	doc, err := newReader(read).root(withoutExtensions(root), cluster)
	return doc.Services, err
}

func parse(data []byte, cluster string, read ReadFile) (document, error) {
	if len(data) > MaxBytes {
		return document{}, fmt.Errorf("%w: expected at most %d bytes; write it more compactly, or add some services with federator apply -f FILE", errTooBig, MaxBytes)
	}
	if len(data) == 0 {
		return document{}, fmt.Errorf("%w, found a file of 0 bytes", errBlank)
	}
	root, err := onlyDocument(data)
	if err != nil {
		return document{}, err
	}
	return newReader(read).root(withoutExtensions(root), cluster)
}

// root reads the only document of a file.
func (r *reader) root(root *yaml.Node, cluster string) (document, error) {
	s := r.services(root, cluster)
	switch tool := foreign(root); {
	case !r.OK() && tool != "":
		return document{}, mistake(root, tool)
	case !r.OK():
		return document{}, Mistakes(r.Mistakes())
	case len(root.Content) == 0:
		return document{}, fmt.Errorf("%w, found {}", errBlank)
	}
	slices.SortFunc(s.Sets, func(a, b catalog.EndpointSet) int { return a.Service.Compare(b.Service) })
	return s, nil
}

// onlyDocument returns the one document of a file that is not empty.
func onlyDocument(data []byte) (*yaml.Node, error) {
	roots, err := yamlfile.Parse(data)
	if mistakes, failed := errors.AsType[yamlfile.Mistakes](err); failed {
		if tool := hclOf(data); tool != "" {
			return nil, Mistakes{{Line: 1, Reason: tool}}
		}
		return nil, Mistakes(mistakes)
	}
	switch {
	case len(roots) == 0:
		return nil, fmt.Errorf("%w, found only whitespace, comments or an empty document", errBlank)
	case len(roots) == 1:
		return roots[0], nil
	case foreign(roots[0]) != "":
		return nil, mistake(roots[0], foreign(roots[0]))
	}
	return nil, mistake(roots[1], "a second YAML document; expected one")
}

// withoutExtensions leaves out the top-level keys that begin with "x-". As in a Docker Compose
// file, they are a place to define anchors.
func withoutExtensions(root *yaml.Node) *yaml.Node {
	if root.Kind != yaml.MappingNode {
		return root
	}
	out := new(*root)
	out.Content = nil
	for i := 0; i+1 < len(root.Content); i += 2 {
		if !strings.HasPrefix(root.Content[i].Value, "x-") {
			out.Content = append(out.Content, root.Content[i], root.Content[i+1])
		}
	}
	return out
}

func (r *reader) services(n *yaml.Node, cluster string) document {
	s := document{Services: Services{NoServices: true}}
	lastClient, lastService := 0, 0
	lines := map[catalog.ServiceName]int{}
	prefixes := map[netip.Prefix]bool{}
	r.Fields(n, "", []yamlfile.Field{
		yamlfile.Optional("clients", func(n *yaml.Node, at string) {
			r.List(n, at, MaxClients, func(n *yaml.Node, at string) {
				p := r.client(n, at)
				if prefixes[p.Prefix] && p.Prefix.IsValid() {
					r.Fail(n, "client prefix %s is given twice", p.Prefix)
				}
				prefixes[p.Prefix], lastClient = true, n.Line
				s.Prefixes = append(s.Prefixes, p)
			})
		}),
		yamlfile.Optional("services", func(n *yaml.Node, at string) {
			s.NoServices = false
			if yamlfile.IsNull(n) {
				r.Fail(n, "services: expected a list, found nothing; write \"services: []\" to withdraw all")
				return
			}
			r.List(n, at, MaxServices, func(n *yaml.Node, at string) {
				set := r.service(n, at)
				if line, twice := lines[set.Service]; twice && set.Service != (catalog.ServiceName{}) {
					r.Fail(n, "service %s is given twice, first on line %d", set.Service, line)
				}
				lines[set.Service], lastService = n.Line, n.Line
				set.Cluster, s.lastService = cluster, set.Service
				s.Sets = append(s.Sets, set)
			})
		}),
	})
	s.endsWithClients = lastClient > lastService
	return s
}

func (r *reader) client(n *yaml.Node, at string) (p catalog.ClientPrefix) {
	r.Fields(n, at, []yamlfile.Field{
		yamlfile.Required("prefix", func(n *yaml.Node, at string) { p.Prefix = yamlfile.Parsed(r.Reader, n, at, parsePrefix) }),
		yamlfile.Optional("zone", func(n *yaml.Node, at string) { p.Zone = r.label(n, at, "zone") }),
	})
	return p
}

func parsePrefix(s string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(s)
	if err != nil {
		return p, fmt.Errorf("client prefix %q: expected a network such as 10.1.0.0/16 or 2001:db8::/32", yamlfile.Clip(s))
	}
	if p != p.Masked() {
		return p, fmt.Errorf("client prefix %q has bits set after its length; did you mean %s?", yamlfile.Clip(s), p.Masked())
	}
	if p.Addr().Is4In6() {
		return p, fmt.Errorf("client prefix %q: write it as IPv4", yamlfile.Clip(s))
	}
	return p, nil
}

func (r *reader) service(n *yaml.Node, at string) catalog.EndpointSet {
	set := catalog.EndpointSet{Source: SourceName}
	portsSeen := false
	r.Fields(n, at, []yamlfile.Field{
		yamlfile.Required("name", func(n *yaml.Node, at string) {
			set.Service = yamlfile.Parsed(r.Reader, n, at, catalog.ParseServiceName)
		}),
		yamlfile.Optional("headless", func(n *yaml.Node, at string) { set.Headless = r.Bool(n, at) }),
		yamlfile.Optional("ports", func(n *yaml.Node, at string) { portsSeen = true; set.Ports = r.ports(n, at) }),
		yamlfile.Optional("identities", func(n *yaml.Node, at string) { set.Identities = r.identities(n, at) }),
		yamlfile.Optional("check", func(n *yaml.Node, at string) { set.Check = r.check(n, at, set.Ports) }),
		yamlfile.Optional("endpoints", func(n *yaml.Node, at string) { set.Endpoints, set.Hosts = r.endpointList(n, at, &set) }),
	})
	if n.Kind == yaml.MappingNode && !portsSeen && !set.Headless {
		r.Fail(n, "service %s: \"ports\" is missing; only a headless service may omit it", set.Service)
	}
	return set
}
