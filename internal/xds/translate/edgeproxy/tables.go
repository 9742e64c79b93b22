package edgeproxy

import (
	"cmp"
	"net/http"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	filterstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/xds/translate"
	"github.com/federator/federator/internal/xds/translate/envoy"
)

// Envoy builds a whole route configuration again for any change of it, also if its virtual hosts come by VHDS. Many
// routes are therefore divided among small configurations, the tables. Each is a scope, which a header selects.
//
// A request starts at the table of its port. If the port has few routes, that table has them all. Otherwise it has
// only prefixes of host names, and each sets the header to the table of those hosts. A filter then makes Envoy select
// the route again. A host with many rules is divided by prefixes of paths in the same way.
//
// A table's name stands for the requests that reach it, and it has every route that these can match. When the division
// changes, the tables that it affects get new names. So no mixture of old and new tables sends a request astray.

// tableHeader names the table of a request. The listener overwrites it.
const tableHeader = "x-federator-table"

// The filters that set [tableHeader].
const byHost, byPath = "table_by_host", "table_by_path"

// tablesName names the scopes, and the listener of [build.tablesListener].
const tablesName = "tables"

// table is a route configuration. As a part, it is what a route that leads to it needs.
type table struct {
	name string
	part
}

// tablesBy selects among all tables by a header.
func tablesBy(header string) *hcmv3.HttpConnectionManager_ScopedRoutes {
	value := &hcmv3.ScopedRoutes_ScopeKeyBuilder_FragmentBuilder_HeaderValueExtractor{
		Name: header, ExtractType: &hcmv3.ScopedRoutes_ScopeKeyBuilder_FragmentBuilder_HeaderValueExtractor_Index{},
	}
	return &hcmv3.HttpConnectionManager_ScopedRoutes{ScopedRoutes: &hcmv3.ScopedRoutes{
		Name: tablesName,
		ScopeKeyBuilder: &hcmv3.ScopedRoutes_ScopeKeyBuilder{Fragments: []*hcmv3.ScopedRoutes_ScopeKeyBuilder_FragmentBuilder{{
			Type: &hcmv3.ScopedRoutes_ScopeKeyBuilder_FragmentBuilder_HeaderValueExtractor_{HeaderValueExtractor: value},
		}}},
		RdsConfigSource: translate.AwaitedOverADS(),
		ConfigSpecifier: &hcmv3.ScopedRoutes_ScopedRds{ScopedRds: &hcmv3.ScopedRds{ScopedRdsConfigSource: translate.AwaitedOverADS()}},
	}}
}

// tablesListener has no clients. Through it Envoy loads a table before the listener that needs it, and never ends its
// subscription to the scopes, which it could not start again on the same stream.
func (b *build) tablesListener() *translate.Resource {
	if unchanged := b.previous.resources[translate.LDS][tablesName]; unchanged != nil {
		return unchanged
	}
	m := b.observer.HopManager(nil)
	m.RouteSpecifier = tablesBy(hopHeader)
	return translate.Encode(tablesName, envoy.InternalListener(tablesName, translate.Chain(m, nil)))
}

func scopeOf(table string) item {
	key := &routev3.ScopedRouteConfiguration_Key_Fragment{Type: &routev3.ScopedRouteConfiguration_Key_Fragment_StringKey{StringKey: table}}
	return item{translate.SRDS, translate.Encode(table, &routev3.ScopedRouteConfiguration{
		Name:                   table,
		RouteConfigurationName: table,
		Key:                    &routev3.ScopedRouteConfiguration_Key{Fragments: []*routev3.ScopedRouteConfiguration_Key_Fragment{key}},
	})}
}

// tableFilters come first. Each of the two steps has a filter that sets the header, and one that selects the route again.
func tableFilters() (filters []*hcmv3.HttpFilter) {
	for _, step := range []string{byHost, byPath} {
		set := translate.HTTPFilter(step, &headermutationv3.HeaderMutation{})
		again := translate.HTTPFilter(step+"_again", &filterstatev3.Config{ClearRouteCache: true})
		set.Disabled, again.Disabled = true, true
		filters = append(filters, set, again)
	}
	return filters
}

// enablingFilters is for the routes that lead to another table. The first route of a request decides which filters
// exist, and the last one configures them. All filters do nothing unless a route configures them.
func enablingFilters(filters []*hcmv3.HttpFilter) map[string]*anypb.Any {
	enabled, configs := translate.Pack(&routev3.FilterConfig{Config: &anypb.Any{}}), map[string]*anypb.Any{}
	for _, filter := range filters {
		if filter.GetDisabled() {
			configs[filter.GetName()] = enabled
		}
	}
	return configs
}

// toTable returns the route that passes the requests with a prefix of their path on to a table.
func toTable(step, prefix, table string) *routev3.Route {
	route := &routev3.Route{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: cmp.Or(prefix, "/")}},
		Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: http.StatusNotFound}},
	}
	translate.ConfigureFilter(&route.TypedPerFilterConfig, step, &headermutationv3.HeaderMutationPerRoute{
		Mutations: &headermutationv3.Mutations{RequestMutations: []*mutationv3.HeaderMutation{setHeader(tableHeader, table)}},
	})
	return route
}

// addRoutes adds the tables of a port, and returns the name of the first.
func (b *build) addRoutes(port *ingress.Port) string {
	name, d := portName(port), b.followHosts(port)
	for _, r := range d.regions {
		switch {
		case r.table != nil:
		case len(d.regions) == 1:
			r.table = newTable(name, join(r.parts))
		default:
			r.table = newTable(tableName(port, "hosts", r, ""), join(r.parts))
		}
		b.addNeeds(&r.table.part)
	}
	if len(d.regions) == 1 {
		return name
	}
	if d.directory == nil {
		d.directory = b.dividedByHost(name, d.regions)
	}
	b.addNeeds(&d.directory.part)
	return name
}

// dividedByHost returns the table that leads to those of some regions.
func (b *build) dividedByHost(name string, regions []*region) *table {
	var directory part
	config := &routev3.RouteConfiguration{TypedPerFilterConfig: b.translator.enabling}
	for _, r := range regions {
		directory.tables = append(directory.tables, r.table.name)
		config.VirtualHosts = append(config.VirtualHosts, &routev3.VirtualHost{
			Name: r.prefix + "*", Domains: []string{r.prefix + "*"}, Routes: []*routev3.Route{toTable(byHost, "", r.table.name)},
		})
	}
	directory.encoded = translate.Pack(config).GetValue()
	return newTable(name, &directory)
}

// newTable returns the table that has some virtual hosts.
func newTable(name string, hosts *part) *table {
	head := translate.Pack(&routev3.RouteConfiguration{
		Name: name, IgnorePortInHostMatching: true, RequestHeadersToRemove: []string{tableHeader, listenerHeader},
	})
	routes := translate.EncodeBytes(translate.RDS, name, append(head.GetValue(), hosts.encoded...))
	routes.Clusters, routes.Tables, routes.Incomplete = sortedSet(hosts.clusters), sortedSet(hosts.tables), hosts.incomplete
	return &table{name: name, part: part{
		tables:   []string{name},
		needs:    append(hosts.needs, item{translate.RDS, routes}, scopeOf(name)),
		backends: hosts.backends,
		expires:  hosts.expires,
	}}
}

// asVirtualHost joins the encodings of two halves of a virtual host, as a field of a route configuration.
func asVirtualHost(head, routes []byte) []byte {
	const virtualHosts = 2
	return protowire.AppendBytes(protowire.AppendTag(nil, virtualHosts, protowire.BytesType), slices.Concat(head, routes))
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
