package sidecarxds

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/xds/translate"
	"github.com/federator/federator/internal/xds/translate/envoy"
)

// A request that matches no declared host goes on in plaintext. This file refuses those that may be meant for a host with tls.
// They are not sent to that host instead, because they may just as well carry the credentials of another server.

// encrypted returns the targets of a port for which the sidecar starts TLS.
func (x externals) encrypted(port uint16) []target {
	return slices.DeleteFunc(x.targets(port, external.HTTP), func(t target) bool { return t.port.TLS == nil })
}

// encryptedAddresses returns, in order, the known addresses of those targets. A declared network also has other servers.
func (x externals) encryptedAddresses(port uint16) (all []netip.Prefix) {
	for _, t := range x.encrypted(port) {
		all = append(all, slices.DeleteFunc(t.Addresses(), func(p netip.Prefix) bool { return !p.IsSingleIP() })...)
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}

// refusedAddresses returns the routes that refuse undeclared hosts at these addresses, such as an alias or the address itself.
func (x externals) refusedAddresses(port uint16) []*routev3.Route {
	addresses := x.encryptedAddresses(port)
	if len(addresses) == 0 {
		return nil
	}
	ranges := inNetworks(nil, addresses...).GetRanges()
	dialed := []*matcherv3.FilterStateMatcher{{
		Key:     dialedKey,
		Matcher: &matcherv3.FilterStateMatcher_AddressMatch{AddressMatch: &matcherv3.AddressMatcher{Ranges: ranges}},
	}}
	const message = "the dialed address belongs to an ExternalService with tls, so the request is not sent in plaintext; " +
		"call a host of that service, or declare this host in an ExternalService"
	var routes []*routev3.Route
	for _, match := range []*routev3.RouteMatch{envoy.AnyTunnel(), translate.AnyPath()} {
		match.FilterState = dialed
		routes = append(routes, envoy.DirectResponse(match, http.StatusServiceUnavailable, message))
	}
	return routes
}

// ambiguousHosts returns the virtual host that refuses other spellings of the hosts with tls: the short names that a search
// domain completes, an empty port, and what Envoy makes of a repeated Host header.
func (x externals) ambiguousHosts(port uint16) []*routev3.VirtualHost {
	declared := map[string]bool{}
	for _, t := range x.targets(port, external.HTTP) {
		for _, host := range t.Hosts {
			declared[host] = true
		}
	}
	domains := map[string]bool{}
	add := func(name string, endings ...string) {
		for _, ending := range endings {
			domains[name+ending] = true
		}
	}
	for _, t := range x.encrypted(port) {
		for _, host := range t.Hosts {
			add(host, ":", ".:", ",*", ".,*") // a wildcard matches at least one character
			for end := strings.LastIndex(host, "."); end > 0; end = strings.LastIndex(host[:end], ".") {
				if short := host[:end]; !declared[short] {
					add(short, "", ":", ":*", ",*")
				}
			}
		}
	}
	if len(domains) == 0 {
		return nil
	}
	const message = "this host may stand for one of an ExternalService with tls, so the request is not sent in plaintext; " +
		"write the full name of the server, in one Host header"
	return []*routev3.VirtualHost{{
		Name:    fmt.Sprint(inspectionName(port, false), "/ambiguous"),
		Domains: slices.Sorted(maps.Keys(domains)),
		Routes:  []*routev3.Route{envoy.DirectResponse(translate.AnyPath(), http.StatusServiceUnavailable, message)},
	}}
}
