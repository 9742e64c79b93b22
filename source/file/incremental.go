package file

import (
	"errors"
	"hash/maphash"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// errNeedsFullParse means that the file has a layout that cannot be parsed in parts.
var errNeedsFullParse = errors.New("the file must be parsed as a whole")

// fingerprint stands in for a text, so that the text need not stay in memory. It has 128 bits and
// random seeds, and is much faster to compute than a cryptographic hash.
type fingerprint [2]uint64

// parsedService is one valid item of the list of services.
type parsedService struct {
	key    fingerprint
	set    *catalog.EndpointSet
	caFile string // the file that its check names; "" for none
	plain  bool   // the scanner read it, so it defines no YAML anchor
}

// serviceCache makes the cost of an edit depend on the services that changed. It keeps each
// service by the fingerprint of its text.
type serviceCache struct {
	seeds  [2]maphash.Seed
	layout layout
	latest map[fingerprint]*parsedService // of the last valid content
	// finished is of the last content that was known to be complete. A half-written file must
	// not evict the services that are about to be written again.
	finished map[fingerprint]*parsedService
	// parsed counts the endpoints that were parsed, as opposed to found in the cache.
	parsed int
}

func (c *serviceCache) fingerprint(text []byte) fingerprint {
	if c.seeds[0] == (maphash.Seed{}) {
		c.seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	}
	return fingerprint{maphash.Bytes(c.seeds[0], text), maphash.Bytes(c.seeds[1], text)}
}

// markFinished notes that the last valid content is complete.
func (c *serviceCache) markFinished() { c.finished = c.latest }

// parse is like the function parse, and returns the sets apart from the document. A service
// whose text is unchanged keeps its pointer.
func (c *serviceCache) parse(data []byte, cluster string, read ReadFile) (document, []*catalog.EndpointSet, error) {
	if doc, sets, err := c.parseChanged(data, cluster, read); !errors.Is(err, errNeedsFullParse) {
		return doc, sets, err
	}
	doc, err := parse(data, cluster, read)
	if err != nil {
		return document{}, nil, err
	}
	c.latest = nil
	sets := make([]*catalog.EndpointSet, len(doc.Sets))
	for i, set := range doc.Sets {
		sets[i] = &set // a copy, so that one set does not keep all others in memory
		c.parsed += len(set.Endpoints)
	}
	return doc, sets, nil
}

// parseChanged parses the services that are not in the cache. Its error is errNeedsFullParse, or
// what the function parse reports.
func (c *serviceCache) parseChanged(data []byte, cluster string, read ReadFile) (document, []*catalog.EndpointSet, error) {
	f, ok := split(data)
	if !ok || len(data) > MaxBytes {
		return document{}, nil, errNeedsFullParse
	}
	if f.layout != c.layout { // the same text may be valid in one layout only
		c.layout, c.latest, c.finished = f.layout, nil, nil
	}
	services := c.parseItems(&f, cluster, read)
	doc, sets, ok := assemble(&f, services, cluster)
	if !ok {
		return document{}, nil, findMistakes(&f, services, cluster, read)
	}
	c.latest = make(map[fingerprint]*parsedService, len(services))
	for _, service := range services {
		c.latest[service.key] = service
	}
	return doc, sets, nil
}

// parseItems returns the service of each item, or nil for an item with a mistake. It stops before
// an item that is not YAML on its own, because the later ones may be cut in the wrong places. The
// item that exceeds the limit of endpoints counts as having a mistake.
func (c *serviceCache) parseItems(f *splitFile, cluster string, read ReadFile) []*parsedService {
	r, s := newReader(1, read), scanner{keys: map[string]string{}}
	r.shortcuts = true
	services := make([]*parsedService, 0, len(f.items))
	for i := range f.items {
		key, before := c.fingerprint(f.item(i)), r.endpoints
		service := c.lookup(key, r)
		if service == nil {
			n, plain := itemNode(&s, f.item(i), f.layout)
			if n == nil {
				break
			}
			r.lastCAFile = ""
			set := r.service(n, "")
			set.Cluster = cluster
			service = &parsedService{key: key, set: &set, caFile: r.lastCAFile, plain: plain}
			c.parsed += len(set.Endpoints)
		}
		if !r.OK() || before <= MaxEndpoints && r.endpoints > MaxEndpoints {
			service, r.Reader = nil, yamlfile.NewReader(1)
		}
		services = append(services, service)
	}
	return services
}

// lookup returns a cached service and counts it against the reader's limits. It returns nil if
// the service is not cached, or if its CA file has changed.
func (c *serviceCache) lookup(key fingerprint, r *reader) *parsedService {
	service := c.latest[key]
	if service == nil {
		service = c.finished[key]
	}
	if service == nil {
		return nil
	}
	if service.caFile != "" {
		if ca, err := r.caFile(service.caFile); err != nil || ca != service.set.Check.Detail.CA {
			return nil
		}
	}
	r.endpoints += len(service.set.Endpoints) + len(service.set.Hosts)
	return service
}

// itemNode returns nil unless the text is exactly one item. plain is true if the scanner read it.
func itemNode(s *scanner, text []byte, l layout) (n *yaml.Node, plain bool) {
	if yamlfile.CheckSize(text) != nil {
		return nil, false
	}
	if n := s.scan(text, l); n != nil {
		return n, true
	}
	return parseItem(text, l), false
}

// parseItem is [scanner.scan] with the YAML library.
func parseItem(text []byte, l layout) *yaml.Node {
	root, err := onlyDocument(l.wrap(text))
	if err != nil || len(root.Content) != 2 || root.Content[1].Kind != yaml.SequenceNode || len(root.Content[1].Content) != 1 {
		return nil
	}
	return root.Content[1].Content[0]
}

// assemble combines the services with the rest of the file. It returns false unless all is valid.
func assemble(f *splitFile, services []*parsedService, cluster string) (document, []*catalog.EndpointSet, bool) {
	if f.skeleton == nil || len(services) < len(f.items) || len(services) > MaxServices || slices.Contains(services, nil) {
		return document{}, nil, false
	}
	root, err := onlyDocument(f.skeleton)
	if err != nil || !f.fits(root) {
		return document{}, nil, false
	}
	root = withoutExtensions(root)
	r := newReader(1, noOtherFile)
	doc := r.services(root, cluster)
	if !r.OK() || doc.Silent || len(doc.Sets) > 0 {
		return document{}, nil, false
	}
	doc.endsWithClients = doc.endsWithClients && root.Content[0].Value == "services"
	doc.lastService = services[len(services)-1].set.Service
	sets := make([]*catalog.EndpointSet, len(services))
	for i, service := range services {
		sets[i] = service.set
	}
	slices.SortFunc(sets, func(a, b *catalog.EndpointSet) int { return a.Service.Compare(b.Service) })
	sets = slices.CompactFunc(sets, func(a, b *catalog.EndpointSet) bool { return a.Service == b.Service })
	return doc, sets, len(sets) == len(services)
}

// fits reports whether the root of a file is the kind of mapping that its layout assumes.
func (f *splitFile) fits(root *yaml.Node) bool {
	return root.Kind == yaml.MappingNode && (root.Style&yaml.FlowStyle != 0) == (f.layout == jsonList)
}
