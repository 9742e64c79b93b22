package istio

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/internal/yamlfile"
)

const meshConfigKind = "MeshConfig"

// meshConfig has the settings of Istio's installation on which its objects depend.
type meshConfig struct {
	// nodes are the configurations in the input. The last one counts.
	nodes         []*node
	rootNamespace string
	trustDomains  []string
	// providers are the extension providers, by name.
	providers map[string]*node
}

// get returns a setting, or nil.
func (m *meshConfig) get(keys ...string) *node {
	if m.nodes == nil {
		return nil
	}
	return m.nodes[len(m.nodes)-1].get(keys...)
}

func (c *conversion) readMeshConfig() {
	var namespace string
	for _, s := range c.sources {
		var found []*node
		switch s.kind {
		case operatorKind:
			found = []*node{s.spec().get("values", "meshConfig"), s.spec().get("meshConfig")}
			namespace = cmp.Or(installNamespace(s), namespace)
		case "ConfigMap":
			found = []*node{c.parseEmbedded(s.root.get("data", "mesh"))}
		}
		for _, n := range found {
			if n.entries() != nil {
				c.mesh.nodes = append(c.mesh.nodes, n)
			}
		}
	}
	for _, earlier := range c.mesh.nodes[:max(0, len(c.mesh.nodes)-1)] {
		c.report(earlier, "left out, because the input has a later mesh configuration; pass only the one that is in use")
	}
	c.mesh.rootNamespace = cmp.Or(c.mesh.get("rootNamespace").text(), namespace, "istio-system")
	// In a policy, cluster.local always stands for the mesh's own trust domain.
	c.mesh.trustDomains = append(c.mesh.get("trustDomainAliases").texts(), "cluster.local", c.mesh.get("trustDomain").text())
	c.mesh.trustDomains = slices.DeleteFunc(c.mesh.trustDomains, func(domain string) bool { return domain == "" })
	c.mesh.providers = map[string]*node{}
	for _, provider := range c.mesh.get("extensionProviders").items() {
		c.mesh.providers[provider.get("name").text()] = provider
		provider.mark(skipped) // until an object uses it
	}
}

// provider returns the fields of an extension provider of one type, or nil. They must then be accounted for.
func (m *meshConfig) provider(name, kind string) *node {
	n := m.providers[name].get(kind)
	if n != nil {
		m.providers[name].outcome = read
	}
	return n
}

// providerHost returns the host of a provider's server, without the namespace that may come before it.
func providerHost(provider *node) string {
	host := strings.ToLower(provider.get("service").text())
	return host[strings.Index(host, "/")+1:]
}

// parseEmbedded replaces a text with the YAML in it.
func (c *conversion) parseEmbedded(n *node) *node {
	if n.isEmpty() {
		return nil
	}
	documents, err := yamlfile.Parse([]byte(n.scalar))
	if err == nil && len(documents) == 0 {
		return nil
	}
	if err == nil {
		n.scalar = ""
		err = n.fill(documents[0], n.line, 0)
	}
	if err != nil {
		c.report(n, "not converted, because it cannot be read: %v", err)
		return nil
	}
	return n
}
