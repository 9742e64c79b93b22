package dns

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// This file describes the server's names and answers to users, without sending a query.

// maxHosts limits how many names of single endpoints are listed per service.
const maxHosts = 32

// Answers lists the addresses that DNS answers with, the most likely first. A known client gets up to 8 addresses of one
// locality, which is chosen by share. A shared resolver gets up to 8 from all localities. A headless service is answered
// with all usable endpoints, the nearest first. res must have been resolved with [locality.Input.DirectOnly].
func Answers(res locality.Resolution, headless, knownClient bool) []string {
	out := servedAddresses(res, headless, knownClient)
	// Add the addresses that are answered in place of a locality that lacks the queried family.
	for _, qtype := range []uint16{typeA, typeAAAA} {
		moved, changed := forFamily(res, qtype)
		if !changed {
			continue
		}
		for _, text := range servedAddresses(moved, headless, knownClient) {
			if a, err := netip.ParseAddr(text); err == nil && familyOf(a.Unmap()) == qtype {
				out = lists.AppendNew(out, text)
			}
		}
	}
	return out
}

// servedAddresses is [Answers] without the localities that are used only because another lacks an address family.
func servedAddresses(res locality.Resolution, headless, knownClient bool) []string {
	type answer struct {
		address  string
		priority int
		share    uint32 // the share of the endpoint's locality
		weight   uint32
	}
	var all []answer
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			l := &res.Priorities[i].Localities[j]
			from := len(all)
			for k := range l.Endpoints {
				if e := &l.Endpoints[k]; e.Weight > 0 && (headless || l.Weight > 0) {
					all = append(all, answer{address: e.Address.String(), priority: i, share: l.Weight, weight: e.Weight})
				}
			}
			if knownClient && !headless { // one answer has at most maxAddresses of a locality
				slices.SortStableFunc(all[from:], func(a, b answer) int { return cmp.Compare(b.weight, a.weight) })
				all = all[:min(len(all), from+maxAddresses)]
			}
		}
	}
	slices.SortStableFunc(all, func(a, b answer) int {
		if headless {
			return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(b.share, a.share), cmp.Compare(b.weight, a.weight))
		}
		return cmp.Or(cmp.Compare(b.share, a.share), cmp.Compare(b.weight, a.weight))
	})
	var out []string
	for _, a := range all {
		out = lists.AppendNew(out, a.address)
	}
	if !knownClient && !headless {
		return sharedResolverAnswer(res, out)
	}
	return out
}

// sharedResolverAnswer filters order down to the addresses of one answer to a shared resolver.
func sharedResolverAnswer(res locality.Resolution, order []string) []string {
	picked := map[string]bool{}
	for _, e := range locality.Apportion(res, maxAddresses, 0) { // the fixed seed 0 keeps the output stable
		picked[e.Address.String()] = true
	}
	return slices.DeleteFunc(order, func(a string) bool { return !picked[a] })
}

// Names lists the DNS names of a service; see the package documentation.
func Names(s *catalog.Service, zone string) []string {
	base := s.Name.Name + "." + s.Name.Namespace + ".svc."
	out := []string{base + zone}
	addSRVNames := func(suffix string) {
		for _, p := range s.Ports {
			if p.Name != "" {
				out = append(out, "_"+p.Name+"._"+strings.ToLower(string(p.Protocol))+"."+suffix)
			}
		}
	}
	addSRVNames(base + zone)
	if s.Headless {
		out = append(out, hostNames(s, base+zone)...)
	}
	regions := map[string]bool{}
	for _, b := range s.Backends {
		regions[b.Region] = true
	}
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		pinned := base + region + ".region." + zone
		out = append(out, pinned)
		addSRVNames(pinned)
	}
	return out
}

// hostNames are the names of a headless service's usable endpoints.
func hostNames(s *catalog.Service, suffix string) []string {
	var out []string
	for _, b := range s.Backends {
		for i := range b.Set.Endpoints {
			e := &b.Set.Endpoints[i]
			if b.Health[i].Available() && len(out) < maxHosts {
				out = append(out, endpointLabel(s, e)+"."+b.Set.Cluster+"."+suffix)
			}
		}
	}
	return out
}
