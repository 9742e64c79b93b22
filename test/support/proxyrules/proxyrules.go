// Package proxyrules says how the proxies of Kubernetes clusters read the EndpointSlices of a Service. None of them but
// kube-proxy runs in the tests, so each rule restates the behaviour of the function that its comment names.
package proxyrules

import (
	"maps"
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
)

// Rule is how one proxy chooses the backends of a Service's port.
type Rule struct {
	Name   string
	choose func([]entry) []entry
}

// entry is an endpoint of a slice, with that slice's number for the port.
type entry struct {
	at                          netip.AddrPort
	ready, serving, terminating bool
}

// Backends returns every result that the proxy can have for a named port. There can be several, because some proxies
// depend on the order in which they read the slices. Each result is sorted.
func (r Rule) Backends(all []*discoveryv1.EndpointSlice, port string) (results [][]netip.AddrPort) {
	for first := range max(1, len(all)) {
		var backends []netip.AddrPort
		for _, e := range r.choose(entries(slices.Concat(all[first:], all[:first]), port)) {
			backends = append(backends, e.at)
		}
		slices.SortFunc(backends, netip.AddrPort.Compare)
		results = append(results, slices.Compact(backends))
	}
	return results
}

// entries requires slices with all conditions and port fields, as federator writes them.
func entries(all []*discoveryv1.EndpointSlice, port string) (out []entry) {
	for _, s := range all {
		for _, p := range s.Ports {
			if *p.Name != port {
				continue
			}
			for _, e := range s.Endpoints {
				at := netip.AddrPortFrom(netip.MustParseAddr(e.Addresses[0]), uint16(*p.Port))
				out = append(out, entry{at, *e.Conditions.Ready, *e.Conditions.Serving, *e.Conditions.Terminating})
			}
		}
	}
	return out
}

func where(all []entry, keep func(entry) bool) []entry {
	return slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return !keep(e) })
}

func readyOrElseTerminating(all []entry) []entry {
	if ready := where(all, func(e entry) bool { return e.ready }); len(ready) > 0 {
		return ready
	}
	return where(all, func(e entry) bool { return e.serving && e.terminating })
}

// KubeProxy uses the ready endpoints, or else the terminating ones that still serve (CategorizeEndpoints).
func KubeProxy() Rule { return Rule{"kube-proxy", readyOrElseTerminating} }

// OVN11 is OVN-Kubernetes up to 1.1. It gives all addresses the port of the last slice (getEndpointsForService).
func OVN11() Rule {
	return Rule{"OVN-Kubernetes 1.1", func(all []entry) []entry {
		chosen := readyOrElseTerminating(all)
		for i := range chosen {
			chosen[i].at = netip.AddrPortFrom(chosen[i].at.Addr(), all[len(all)-1].at.Port())
		}
		return chosen
	}}
}

// OVN13 is OVN-Kubernetes 1.2 and 1.3. It considers only the endpoints with the lowest port, whether or not any of them is
// ready (GetEndpointsForService).
func OVN13() Rule {
	return Rule{"OVN-Kubernetes 1.3", func(all []entry) []entry {
		lowest := uint16(65535)
		for _, e := range all {
			lowest = min(lowest, e.at.Port())
		}
		return readyOrElseTerminating(where(all, func(e entry) bool { return e.at.Port() == lowest }))
	}}
}

// Cilium117 is Cilium up to 1.17. It treats an endpoint that serves and does not terminate as ready (ParseEndpointSliceV1).
// An address has the conditions of its first slice, and the port of its last (EndpointSlices.GetEndpoints).
func Cilium117() Rule {
	return Rule{"Cilium 1.17", func(all []entry) []entry {
		byAddress := map[netip.Addr]entry{}
		for _, e := range where(all, func(e entry) bool { return e.ready || e.serving }) {
			merged, seen := byAddress[e.at.Addr()]
			if !seen {
				merged = e
				merged.ready = e.ready || !e.terminating
			}
			merged.at = e.at
			byAddress[e.at.Addr()] = merged
		}
		return readyOrElseTerminating(slices.Collect(maps.Values(byAddress)))
	}}
}

// Traefik uses the first ready entry of each address (loadService in its provider of Ingresses).
func Traefik() Rule {
	return Rule{"Traefik", func(all []entry) []entry {
		seen := map[netip.Addr]bool{}
		return where(all, func(e entry) bool {
			isFirst := e.ready && !seen[e.at.Addr()]
			seen[e.at.Addr()] = seen[e.at.Addr()] || isFirst
			return isFirst
		})
	}}
}

// EnvoyGateway ignores the condition ready, and uses the endpoints that serve and do not terminate
// (getIREndpointsFromEndpointSlice).
func EnvoyGateway() Rule {
	return Rule{"Envoy Gateway", func(all []entry) []entry {
		return where(all, func(e entry) bool { return e.serving && !e.terminating })
	}}
}
