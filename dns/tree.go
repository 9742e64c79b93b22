package dns

import (
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

// kind is the type of a node of the zone.
type kind uint8

const (
	nodeNone       kind = iota // does not exist; this is the kind of node{}
	nodeEmpty                  // exists without records (RFC 8020)
	nodeApex                   // the zone itself
	nodeVersion                // dns-version
	nodeNameServer             // ns.dns
	nodeXDS                    // xds
	nodeService                // a service
	nodePort                   // one port of a service
	nodeEndpoint               // one endpoint of a service
)

// node is the result of looking up a name in the zone. The package's documentation lists the forms of names.
type node struct {
	kind    kind
	active  bool // the name is below active.ZONE
	service *prepared
	pin     tableKey // the key of REGION for a name below REGION.region.ZONE, and otherwise 0
	port    catalog.Port
	// label, address and cluster identify an endpoint. label and cluster are set only for a headless service.
	label   []byte
	address netip.Addr
	cluster string
}

// relativeName gives access to the labels of a query's name below the zone. Label 0 is the leftmost.
type relativeName struct {
	q     *query
	count int // the number of labels
}

func (n relativeName) label(i int) []byte {
	return n.q.name[int(n.q.starts[i])+1 : n.q.starts[i+1]]
}

func (n relativeName) is(i int, s string) bool { return string(n.label(i)) == s }

// find looks a name of the zone up. It allocates only for endpoints' names.
func (s *Server) find(snap *snapshot, n relativeName) node {
	depth := n.count
	switch {
	case depth == 0:
		return node{kind: nodeApex}
	case n.is(depth-1, "svc"):
		return s.findBelow(n, depth-1, 0)
	case n.is(depth-1, "region"):
		return s.findPinned(snap, n)
	case n.is(depth-1, "active"):
		return s.findActive(snap, relativeName{q: n.q, count: depth - 1})
	case n.is(depth-1, "dns-version") && depth == 1:
		return node{kind: nodeVersion}
	case n.is(depth-1, "xds") && depth == 1 && s.cfg.XDS != nil:
		return node{kind: nodeXDS}
	case n.is(depth-1, "dns") && depth == 1:
		return node{kind: nodeEmpty}
	case n.is(depth-1, "dns") && depth == 2 && n.is(0, "ns"):
		return node{kind: nodeNameServer}
	}
	return node{}
}

// mayAppear reports whether an export could give records to a name that does not exist. Most names that a search domain has
// made of other names cannot get any. missingClusters are those whose exports the replica may lack.
func (s *Server) mayAppear(n relativeName, missingClusters []string) bool {
	count := n.count
	if n.is(count-1, "active") {
		count--
	}
	if count > 2 && n.is(count-1, "region") {
		count -= 2
	}
	if count < 3 || !n.is(count-1, "svc") {
		return false
	}
	switch below := count - 3; below { // the number of labels in front of SERVICE.NS.svc
	case 0:
		return true
	case 1:
		_, isAddress := labelAddress(n.label(0))
		return isAddress
	default:
		if n.label(0)[0] == '_' {
			return below == 2
		}
		isItsCluster := func(cluster string) bool { return foldEqual(n.span(1, below), cluster) }
		return s.index.find(n.q.name[n.q.starts[below]:n.q.starts[below+2]]) != nil || slices.ContainsFunc(missingClusters, isItsCluster)
	}
}

// findActive looks up the labels below "active". They repeat the names of services and
// their ports, but not those of endpoints.
func (s *Server) findActive(snap *snapshot, n relativeName) (found node) {
	switch depth := n.count; {
	case depth == 0:
		return node{kind: nodeEmpty}
	case n.is(depth-1, "region"):
		found = s.findPinned(snap, n)
	case n.is(depth-1, "svc") && (depth <= 3 || n.label(depth - 4)[0] == '_'): // SERVICE.NS.svc or less, or a port below it
		found = s.findBelow(n, depth-1, 0)
	}
	found.active = true
	return found
}

// findPinned looks up [... .svc.]REGION.region.
func (s *Server) findPinned(snap *snapshot, n relativeName) node {
	depth := n.count
	if depth == 1 {
		return node{kind: nodeEmpty}
	}
	region, ok := snap.regions[string(n.label(depth-2))]
	switch {
	case !ok:
		return node{}
	case depth == 2:
		return node{kind: nodeEmpty}
	case !n.is(depth-3, "svc"):
		return node{}
	}
	return s.findBelow(n, depth-3, pinned|tableKey(region))
}

// findBelow looks up the labels in front of "svc", [PORT-OR-ENDPOINT.]SERVICE.NS. count is their number.
func (s *Server) findBelow(n relativeName, count int, pin tableKey) node {
	if count == 0 {
		return node{kind: nodeEmpty}
	}
	if count == 1 {
		return emptyIf(s.index.has(n.label(0)))
	}
	p := s.index.find(n.q.name[n.q.starts[count-2]:n.q.starts[count]])
	if p == nil || p.absent { // a headless service without a ready endpoint has no names
		return node{}
	}
	found := node{kind: nodeService, service: p, pin: pin}
	if count == 2 {
		return found
	}
	if label := n.label(count - 3); label[0] == '_' {
		return found.withPort(n, count-2)
	}
	if pin != 0 { // endpoints have no names below REGION.region
		return node{}
	}
	if p.service.Headless {
		return found.withHostname(n, count-2)
	}
	return found.withAddress(n, count-2)
}

func emptyIf(exists bool) node {
	if exists {
		return node{kind: nodeEmpty}
	}
	return node{}
}

// withPort narrows a service to [_PORT.]_PROTO. count is the number of labels in front of the service.
func (d node) withPort(n relativeName, count int) node {
	for _, p := range d.service.service.Ports {
		switch {
		case count == 1 && matchesProto(p, n.label(0)):
			return node{kind: nodeEmpty}
		case count == 2 && matchesPort(p, n.label(0), n.label(1)):
			d.kind, d.port = nodePort, p
			return d
		}
	}
	return node{}
}

// withAddress narrows a service to one of its endpoints by ADDRESS.
func (d node) withAddress(n relativeName, count int) node {
	if count != 1 {
		return node{}
	}
	a, ok := labelAddress(n.label(0))
	if !ok {
		return node{}
	}
	d.kind, d.address = nodeEndpoint, a
	if !d.anyEndpoint(func(*catalog.Backend, int) bool { return true }) {
		return node{}
	}
	return d
}

// withHostname narrows a headless service to [HOSTNAME.]CLUSTERID.
func (d node) withHostname(n relativeName, count int) node {
	for i := range d.service.backends {
		set := d.service.backends[i].Set
		if set == nil {
			continue
		}
		if count > 1 && foldEqual(n.span(1, count), set.Cluster) {
			endpoint := d
			endpoint.kind, endpoint.label, endpoint.cluster = nodeEndpoint, n.label(0), set.Cluster
			if endpoint.anyEndpoint(func(*catalog.Backend, int) bool { return true }) {
				return endpoint
			}
		}
	}
	// The labels may be only a CLUSTERID, or its last label. That name exists as the parent of endpoint names.
	for i := range d.service.backends {
		b := &d.service.backends[i]
		if b.Set != nil && endsIn(b.Set.Cluster, n.span(0, count)) && hasListableEndpoint(b) {
			return node{kind: nodeEmpty}
		}
	}
	return node{}
}

// span returns labels i to j-1 joined by dots.
func (n relativeName) span(i, j int) []byte {
	var b []byte
	for ; i < j; i++ {
		if b != nil {
			b = append(b, '.')
		}
		b = append(b, n.label(i)...)
	}
	return b
}

// endsIn reports whether a cluster id is the name, or lies below it.
func endsIn(cluster string, name []byte) bool {
	rest := len(cluster) - len(name)
	return rest == 0 && cluster == string(name) ||
		rest > 1 && cluster[rest-1] == '.' && cluster[rest:] == string(name)
}

// anyEndpoint reports whether ok holds for an endpoint that the node names.
func (d *node) anyEndpoint(ok func(b *catalog.Backend, i int) bool) bool {
	s := d.service.service
	for i := range d.service.backends {
		b := &d.service.backends[i]
		if b.Set == nil || s.Headless && b.Set.Cluster != d.cluster {
			continue
		}
		for j := range b.Set.Endpoints {
			e := &b.Set.Endpoints[j]
			named := e.Address.Unmap().WithZone("") == d.address
			if s.Headless {
				named = endpointLabel(s, e) == string(d.label) && !b.Closed(j) // a closed endpoint is not ready, or is terminating
			}
			if named && ok(b, j) {
				return true
			}
		}
	}
	return false
}

// hasListableEndpoint reports whether a cluster has an endpoint that a headless answer may list; see [catalog.Backend.Closed].
func hasListableEndpoint(b *catalog.Backend) bool {
	for i := range b.Set.Endpoints {
		if !b.Closed(i) {
			return true
		}
	}
	return false
}
