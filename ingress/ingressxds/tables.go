package ingressxds

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	filterstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Envoy builds a whole route configuration again for any change of it, also if its virtual hosts come by VHDS. Many
// routes are therefore divided among small configurations, the tables. Each is a scope, which a header selects.
//
// A request starts at the table of its port. If the port has few routes, that table has them all. Otherwise it has
// only prefixes of host names, and each sets the header to the table of those hosts. A filter then makes Envoy select
// the route again. A host with many rules is divided by prefixes of paths in the same way.
//
// A table's name stands for the requests that reach it and for their filters, and it has every route that these can
// match. When either changes, it gets a new name. So no mixture of old and new tables sends a request astray, or lets it
// pass without a filter.

// tableHeader names the table of a request. The listener overwrites it.
const tableHeader = "x-federator-table"

// The names of the filters that set [tableHeader]. With the suffix, they name those that select the route again.
const byHost, byPath, again = "table_by_host", "table_by_path", "_again"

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
		set := translate.DisabledFilter(step, &headermutationv3.HeaderMutation{})
		reselect := translate.DisabledFilter(step+again, &filterstatev3.Config{ClearRouteCache: true})
		filters = append(filters, set, reselect)
	}
	return filters
}

// filterSet has a bit for each filter of [httpFilterChain] that some routes configure.
type filterSet uint64

func (b *build) filtersOf(routes ...*routev3.Route) (set filterSet) {
	for _, route := range routes {
		for i, filter := range b.translator.filters {
			if route.GetTypedPerFilterConfig()[filter.GetName()] != nil {
				set |= 1 << i
			}
		}
	}
	return set
}

// toTable returns the route that passes the requests with a prefix of their path on to a table. It may change more headers.
//
// The first route of a request decides which filters exist, and the last one configures them. So this route enables
// all that the table uses. A filter does nothing unless the last route configures it.
func (b *build) toTable(step, prefix string, t *table, more ...*mutationv3.HeaderMutation) *routev3.Route {
	route := &routev3.Route{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: cmp.Or(prefix, "/")}},
		Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: http.StatusNotFound}},
	}
	for i, filter := range b.translator.filters {
		if t.filters&(1<<i) != 0 || filter.GetName() == step+again {
			translate.ConfigureFilter(&route.TypedPerFilterConfig, filter.GetName(), &routev3.FilterConfig{Config: &anypb.Any{}})
		}
	}
	mutations := append([]*mutationv3.HeaderMutation{edgefilters.SetHeader(tableHeader, t.name)}, more...)
	translate.ConfigureFilter(&route.TypedPerFilterConfig, step, &headermutationv3.HeaderMutationPerRoute{
		Mutations: &headermutationv3.Mutations{RequestMutations: mutations},
	})
	return route
}

// toHosts returns the routes that pass all requests on to a table of hosts. If no route of that table configures a filter,
// these also mark the idempotent requests, which saves the filter that would do so.
func (b *build) toHosts(t *table) []*routev3.Route {
	others := b.toTable(byHost, "", t)
	if t.filters != 0 {
		return []*routev3.Route{others}
	}
	idempotent := b.toTable(byHost, "", t, envoy.RetryOnReset()...)
	idempotent.Match.Headers = []*routev3.HeaderMatcher{envoy.HasIdempotentMethod()}
	envoy.DisableRetryResets(idempotent)
	envoy.DisableRetryResets(others)
	return []*routev3.Route{idempotent, others}
}

// undivided completes the hosts of a port that has one table: it checks the host's port and the path, and splits routes by method.
// With several tables, [build.dividedByHost] does both.
func undivided(hosts *part) *part {
	var config routev3.RouteConfiguration
	_ = proto.Unmarshal(hosts.encoded, &config) // it was encoded from one
	ports := invalidPorts()
	paths := ambiguousPaths()
	for _, host := range config.GetVirtualHosts() {
		if hosts.routes <= 2*maxRoutes { // splitting takes 8 KiB of Envoy's memory for each host
			host.Routes = envoy.SplitByMethod(host.GetRoutes())
		}
		host.Routes = slices.Insert(host.GetRoutes(), 0, paths)
		if !isWildcard(host.GetName()) {
			host.Routes = slices.Insert(host.GetRoutes(), 0, ports)
		}
	}
	hosts.encoded = translate.Pack(&config).GetValue()
	return hosts
}

// tableLayout changes when a check moves from one table to another, so that an upgrade never combines two tables without it.
// In release 0.4, the tables of hosts refused ambiguous paths.
const tableLayout = "0.5"

// tableName identifies a region of the hosts, or of one host's paths, and the filters that its requests have.
func tableName(port *ingress.Port, kind string, r *region, host string, filters filterSet) string {
	return portName(port) + "/" + kind + "-" + ir.Digest(append([]string{tableLayout, fmt.Sprint(filters), host, r.prefix}, r.excluded...)...)
}

// addRoutes adds the tables of a port, and returns the name of the first.
func (b *build) addRoutes(port *ingress.Port) string {
	name, d := portName(port), b.followHosts(port)
	for _, r := range d.regions {
		switch {
		case r.table != nil:
		case len(d.regions) == 1:
			r.table = b.newTable(name, undivided(join(r.parts)))
		default:
			hosts := join(r.parts)
			r.table = b.newTable(tableName(port, "hosts", r, "", hosts.filters), hosts)
		}
		b.addNeeds(&r.table.part)
	}
	if len(d.regions) == 1 {
		return name
	}
	if d.retarget() {
		d.directory = &b.dividedByHost(name, d.regions).part
	}
	b.addNeeds(d.directory)
	return name
}

// dividedByHost returns the table that leads to those of some regions.
func (b *build) dividedByHost(name string, regions []*region) *table {
	var directory part
	config := &routev3.RouteConfiguration{}
	refusals := []*routev3.Route{invalidPorts(), ambiguousPaths()}
	for _, r := range regions {
		directory.tables = append(directory.tables, r.table.name)
		config.VirtualHosts = append(config.VirtualHosts, &routev3.VirtualHost{
			Name: r.prefix + "*", Domains: []string{r.prefix + "*"}, Routes: slices.Concat(refusals, b.toHosts(r.table)),
		})
	}
	directory.encoded = translate.Pack(config).GetValue()
	return b.newTable(name, &directory)
}

// InternalHeaders returns the headers that only the gateway itself reads. Every table removes them.
func InternalHeaders() []string {
	return append([]string{tableHeader, listenerHeader}, edgefilters.InternalHeaders()...)
}

// newTable returns the table that has some virtual hosts.
func (b *build) newTable(name string, hosts *part) *table {
	head := &routev3.RouteConfiguration{
		Name:                     name,
		IgnorePortInHostMatching: true,
		RequestHeadersToRemove:   InternalHeaders(),
	}
	edgefilters.Table(b.gateway, head)
	routes := translate.EncodeBytes(translate.RDS, name, append(translate.Pack(head).GetValue(), hosts.encoded...))
	routes.Clusters, routes.Tables = sortedSet(hosts.clusters), sortedSet(hosts.tables)
	// Envoy may keep its own copy of an incomplete table, which must not hold back a policy.
	routes.Incomplete = hosts.incomplete && !hosts.restricted
	return &table{name: name, part: part{
		tables:   []string{name},
		filters:  hosts.filters,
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
