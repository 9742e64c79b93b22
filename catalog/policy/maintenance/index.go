package maintenance

import (
	"net/netip"
	"slices"
	"strings"
)

// Index has entries by their cluster.
type Index map[string]*Cluster

// Cluster has the entries of one cluster.
type Cluster struct {
	byAddress map[netip.Addr][]*Entry
	byName    map[string][]*Entry
}

// NewIndex indexes entries.
func NewIndex(entries ...*Entry) Index {
	index := Index{}
	for _, e := range entries {
		c := index[e.Cluster]
		if c == nil {
			c = &Cluster{byAddress: map[netip.Addr][]*Entry{}, byName: map[string][]*Entry{}}
			index[e.Cluster] = c
		}
		if address, err := netip.ParseAddr(e.Endpoint); err == nil {
			c.byAddress[address.Unmap()] = append(c.byAddress[address.Unmap()], e)
		} else if e.Endpoint != "" {
			c.byName[e.Endpoint] = append(c.byName[e.Endpoint], e)
		}
	}
	return index
}

// Select returns the entries that select an endpoint of the service NAMESPACE/NAME. c may be nil.
func (c *Cluster) Select(service string, address netip.Addr, id, hostname string) []*Entry {
	if c == nil {
		return nil
	}
	if hostname == id {
		hostname = ""
	}
	entries := slices.Concat(c.byAddress[address], c.byName[id], c.byName[hostname])
	// An endpoint that was resolved from a host name has the ID ADDRESS@NAME or ADDRESS@NAME/ID.
	if _, declared, isResolved := strings.Cut(id, "@"); isResolved {
		if name, _, _ := strings.Cut(declared, "/"); name != hostname {
			entries = append(entries, c.byName[name]...)
		}
	}
	return slices.DeleteFunc(entries, func(e *Entry) bool { return e.Service != "" && e.Service != service })
}
