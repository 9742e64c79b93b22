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

	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// A request that matches no declared host goes on in plaintext. This file refuses those that may be meant for a host with tls or via.
// They are not sent to that host instead, because they may just as well carry the credentials of another server.

// encrypted returns the targets of an HTTP port whose requests must not go on as they are, because of tls or via.
func (x externals) encrypted(port uint16) []target {
	return slices.DeleteFunc(x.targets(port, external.HTTP), func(t target) bool { return t.port.TLS == nil && t.Via == "" })
}

// encryptedAddresses returns, in order, the known addresses of those targets, and of all others with a gateway.
func (x externals) encryptedAddresses(port uint16) []netip.Prefix {
	return singleAddresses(append(x.encrypted(port), x.withGateway(port)...))
}

// guard says what the services of a port have that forbids to pass a request on, for messages.
func (x externals) guard(port uint16) string {
	if len(x.withGateway(port)) > 0 {
		return "via or tls, so the request is not sent directly; "
	}
	return "tls, so the request is not sent in plaintext; "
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
	message := "the dialed address belongs to an ExternalService with " + x.guard(port) +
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
	message := "this host may stand for one of an ExternalService with " + x.guard(port) +
		"write the full name of the server, in one Host header"
	return []*routev3.VirtualHost{{
		Name:    fmt.Sprint(inspectionName(port, false), "/ambiguous"),
		Domains: slices.Sorted(maps.Keys(domains)),
		Routes:  []*routev3.Route{envoy.DirectResponse(translate.AnyPath(), http.StatusServiceUnavailable, message)},
	}}
}
