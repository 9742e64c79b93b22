package ingressxds

import (
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// part is a piece of a route table that has been encoded: the routes of a rule, or a virtual host.
type part struct {
	encoded []byte
	routes  int
	// clusters, tables and incomplete become those of the table's resource.
	clusters, tables []string
	incomplete       bool
	// restricted is true if an edge policy may refuse some of its requests.
	restricted bool
	// filters are those that its routes configure, also in the tables that they lead to.
	filters filterSet
	// needs are the resources that it leads to.
	needs []item
	// It is valid while its backends keep their pointers, and until it expires.
	backends []*backend
	expires  time.Time
}

// join returns a new part with the encodings of some others, and with each of their needs once.
func join(parts []*part) *part {
	all := &part{}
	needed, used := map[item]bool{}, map[*backend]bool{}
	for _, p := range parts {
		all.encoded = append(all.encoded, p.encoded...)
		all.routes += p.routes
		all.filters |= p.filters
		all.clusters = append(all.clusters, p.clusters...)
		all.tables = append(all.tables, p.tables...)
		all.incomplete = all.incomplete || p.incomplete
		all.restricted = all.restricted || p.restricted
		all.needs, all.backends = appendNew(all.needs, p.needs, needed), appendNew(all.backends, p.backends, used)
		all.expires = wait.Earliest(all.expires, p.expires)
	}
	return all
}

func appendNew[T comparable](to, values []T, seen map[T]bool) []T {
	for _, value := range values {
		if !seen[value] {
			to = append(to, value)
			seen[value] = true
		}
	}
	return to
}

func (b *build) isCurrent(p *part) bool {
	changed := func(to *backend) bool { return b.backend(to.key) != to }
	return !b.outdated || (p.expires.IsZero() || b.now.Before(p.expires)) && !slices.ContainsFunc(p.backends, changed)
}

// addNeeds adds to the plan what a part leads to.
func (b *build) addNeeds(p *part) {
	b.add(p.needs...)
	b.Expires = wait.Earliest(b.Expires, p.expires)
	for _, to := range p.backends {
		if b.backends[to.key] == nil && to.needsHop() {
			for _, collector := range envoy.SidecarCollector(b.view, b.memo, to.service, b.zone, b.node.Secrets) {
				b.add(item{translate.CDS, collector})
			}
		}
		b.backends[to.key] = to
	}
}
