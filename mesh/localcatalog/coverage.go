package localcatalog

import (
	"cmp"
	"maps"
	"slices"
)

// Coverage says which pods of a namespace have a sidecar.
type Coverage struct {
	Namespace   string
	WithSidecar int
	// WithoutSidecar are the sorted names of the other pods.
	WithoutSidecar []string
}

// Cluster returns the name of the cluster.
func (c *Catalog) Cluster() string { return c.config.Cluster }

// Coverage returns that of each namespace, those with the most pods without a sidecar first. It leaves out the pods
// that are terminating, and those in the network of their node, which cannot have one.
func (c *Catalog) Coverage() []*Coverage {
	namespaces := map[string]*Coverage{}
	c.mu.RLock()
	for name, p := range c.pods {
		if p.HostNetwork || p.Terminating {
			continue
		}
		n := namespaces[name.Namespace]
		if n == nil {
			n = &Coverage{Namespace: name.Namespace}
			namespaces[name.Namespace] = n
		}
		if p.Sidecar {
			n.WithSidecar++
		} else {
			n.WithoutSidecar = append(n.WithoutSidecar, name.Name)
		}
	}
	c.mu.RUnlock()
	for _, n := range namespaces {
		slices.Sort(n.WithoutSidecar)
	}
	return slices.SortedFunc(maps.Values(namespaces), func(a, b *Coverage) int {
		return cmp.Or(cmp.Compare(len(b.WithoutSidecar), len(a.WithoutSidecar)), cmp.Compare(a.Namespace, b.Namespace))
	})
}
