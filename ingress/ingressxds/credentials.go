package ingressxds

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Resource returns one resource of the plan, or nil.
func (p *Plan) Resource(k translate.Kind, name string) *translate.Resource {
	return p.resources[k][name]
}

// AddressListsFilter names the filter with the address lists of TLSRoutes and TCPRoutes.
func AddressListsFilter() string { return edgefilters.ConnectionFilter().GetName() }

// IsStreamFilter reports whether a filter handles the connections of TLSRoutes or TCPRoutes.
func IsStreamFilter(name string) bool {
	return strings.HasPrefix(name, "stream/") || name == AddressListsFilter()
}

// Credentials are one version of the filters that have a Gateway's token providers, API keys and long address lists.
type Credentials struct {
	// Label identifies the version.
	Label   string
	filters []*translate.Resource
}

// Credentials returns false if the plan has no Gateway.
func (p *Plan) Credentials() (c Credentials, exists bool) {
	var versions []string
	for _, name := range edgefilters.CredentialFilters() {
		r := p.resources[translate.ECDS][name]
		if r == nil {
			return Credentials{}, false
		}
		c.filters = append(c.filters, r)
		versions = append(versions, r.Version)
	}
	c.Label = ir.Digest(versions...)
	return c, true
}

// With returns the filters by name, with other versions of the credentials under their labels.
func (c Credentials) With(others map[string]Credentials) map[string]*translate.Resource {
	out := map[string]*translate.Resource{}
	for i, r := range c.filters {
		config := extensionOf(r)
		for _, label := range slices.Sorted(maps.Keys(others)) {
			config.TypedConfig = edgefilters.AddLabeled(config.GetTypedConfig(), extensionOf(others[label].filters[i]).GetTypedConfig(), label)
		}
		out[r.Name] = withBody(r, translate.Encode(r.Name, config))
	}
	return out
}

func extensionOf(r *translate.Resource) *corev3.TypedExtensionConfig {
	var config corev3.TypedExtensionConfig
	_ = r.Body.UnmarshalTo(&config) // it was encoded from one
	return &config
}

// MayUseCredentials is false for a route table that refers to none of them.
func MayUseCredentials(table *translate.Resource) bool {
	return slices.ContainsFunc(edgefilters.CredentialFilters(), func(name string) bool {
		return bytes.Contains(table.Body.GetValue(), []byte(name))
	})
}

// Labeled returns a route table whose routes refer to the credentials by their label.
func (c Credentials) Labeled(table *translate.Resource) *translate.Resource {
	if !MayUseCredentials(table) {
		return table
	}
	var config routev3.RouteConfiguration
	_ = table.Body.UnmarshalTo(&config) // it was encoded from one
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			edgefilters.UseLabeled(route, c.Label)
		}
	}
	return withBody(table, translate.Encode(table.Name, &config))
}

// withBody returns a copy of a resource with the content of another.
func withBody(r, content *translate.Resource) *translate.Resource {
	out := *r
	out.Version, out.Body = content.Version, content.Body
	return &out
}
