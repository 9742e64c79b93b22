package publicdns

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

// maxNamespaceHosts limits the host names that the routes of one namespace publish from one cluster. Each is a
// service in every replica of the federation.
const maxNamespaceHosts = 1000

// inputs are what the published sets depend on.
type inputs struct {
	zone, region, cluster string
	gateways              []*ingress.Gateway
	envoys                map[traffic.Name]map[Envoy]envoyState
	balancers             map[string][]netip.Addr
	// published returns the sets that the gateways of all clusters have published for a service.
	published func(catalog.ServiceName) []catalog.Backend
	// starting is true while Envoys may not have connected again after the start of this replica.
	starting bool
	// reconnecting is true during the first seconds of that, which a working Envoy usually needs.
	reconnecting bool
	// accounted has the IDs of the endpoints that a known Envoy has had since the start. The plan adds to it.
	accounted map[string]bool
	probes    map[target]probeState

	findings
}

// findings are the results of a plan besides its sets.
type findings struct {
	// targets are those whose probes it has read.
	targets map[target]bool
	// defects are the reasons for degraded addresses, and shared the addresses that another region publishes too.
	defects, shared notes
}

// notes has some texts for each Gateway.
type notes map[traffic.Name]map[string]bool

func (n notes) add(gateway traffic.Name, text string) {
	if n[gateway] == nil {
		n[gateway] = map[string]bool{}
	}
	n[gateway][text] = true
}

func (n notes) sorted() map[traffic.Name][]string {
	lists := map[traffic.Name][]string{}
	for gateway, texts := range n {
		lists[gateway] = slices.Sorted(maps.Keys(texts))
	}
	return lists
}

// probed returns what is known about a target, and has it probed from now on.
func (in *inputs) probed(t target) probeState {
	in.targets[t] = true
	return in.probes[t]
}

// Refusal says why a host name of a Gateway is not published.
type Refusal struct {
	Gateway      traffic.Name
	Host, Reason string
}

// plan returns the sets of the cluster, ordered by service.
func (in *inputs) plan() (sets []*catalog.EndpointSet, refusals []Refusal) {
	claims := map[string][]*ingress.Gateway{}
	tenants := map[string]string{}
	in.findings = findings{targets: map[target]bool{}, defects: notes{}, shared: notes{}}
	for _, g := range in.gateways {
		for host, namespace := range hostsOf(g) {
			claims[host] = append(claims[host], g)
			tenants[host] = cmp.Or(tenants[host], namespace)
		}
	}
	used := map[string]int{}
	for _, host := range in.inZone(slices.Sorted(maps.Keys(claims))) {
		relative, _ := publiczone.Relative(host, in.zone)
		name, err := publiczone.ServiceOf(relative)
		if err == nil && used[tenants[host]] == maxNamespaceHosts {
			err = fmt.Errorf("the routes of namespace %s already have %d host names in the zone; use a wildcard", tenants[host], maxNamespaceHosts)
		}
		if err != nil {
			refusals = append(refusals, Refusal{claims[host][0].Name, host, err.Error()})
			continue
		}
		used[tenants[host]]++
		published := in.published(name)
		holder := cmp.Or(in.holderOf(published, claims[host]), claims[host][0].Name.Namespace)
		set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: in.cluster, Service: name}, Source: publiczone.Source}
		claimed := false
		for _, g := range claims[host] {
			if g.Name.Namespace != holder {
				refusals = append(refusals, Refusal{g.Name, host, fmt.Sprintf("a Gateway in namespace %s already has it", holder)})
				continue
			}
			claimed = true
			set.Endpoints = append(set.Endpoints, in.endpointsOf(g, host, published)...)
		}
		if claimed {
			set.Endpoints = withoutRepeats(append(set.Endpoints, in.kept(published, set, host, holder)...))
		}
		if len(set.Endpoints) > 0 {
			sets = append(sets, set)
		}
	}
	slices.SortFunc(sets, func(a, b *catalog.EndpointSet) int { return a.Service.Compare(b.Service) })
	return sets, refusals
}

// inZone returns the host names in the zone. Those that the cluster has published come first, so that no new one
// displaces them.
func (in *inputs) inZone(hosts []string) []string {
	var published, others []string
	isOwn := func(b catalog.Backend) bool { return b.Set.Cluster == in.cluster }
	for _, host := range hosts {
		relative, inZone := publiczone.Relative(host, in.zone)
		if !inZone {
			continue
		}
		if name, err := publiczone.ServiceOf(relative); err == nil && slices.ContainsFunc(in.published(name), isOwn) {
			published = append(published, host)
		} else {
			others = append(others, host)
		}
	}
	return append(published, others...)
}

// hostsOf returns the host names for which a Gateway has a route, with the namespace of that route. A region must not
// attract clients before that.
func hostsOf(g *ingress.Gateway) map[string]string {
	hosts := map[string]string{}
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			for _, h := range l.Hosts {
				hosts[cmp.Or(h.Name, l.Hostname)] = h.Rules[0].Origin.Namespace
			}
			for _, s := range l.Streams {
				hosts[cmp.Or(s.Hostname, l.Hostname)] = s.Origin.Namespace
			}
		}
	}
	return hosts
}

// withoutRepeats orders endpoints, and keeps the healthiest with each ID.
func withoutRepeats(endpoints []catalog.Endpoint) []catalog.Endpoint {
	slices.SortFunc(endpoints, func(a, b catalog.Endpoint) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.Health, b.Health))
	})
	return slices.CompactFunc(endpoints, func(a, b catalog.Endpoint) bool { return a.ID == b.ID })
}

// holderOf returns the namespace that published a host name first and still uses it, or "".
func (in *inputs) holderOf(published []catalog.Backend, claims []*ingress.Gateway) string {
	for _, b := range publiczone.OldestFirst(published) {
		namespace := publiczone.NamespaceOf(b.Set)
		stillClaims := slices.ContainsFunc(claims, func(g *ingress.Gateway) bool { return g.Name.Namespace == namespace })
		if b.Set.Cluster != in.cluster || stillClaims {
			return namespace
		}
	}
	return ""
}

// kept returns the published endpoints that stay although no known Envoy has them: after a start those whose Envoys
// have yet to connect, and else those without which the host name would have no address.
func (in *inputs) kept(published []catalog.Backend, next *catalog.EndpointSet, host, holder string) (endpoints []catalog.Endpoint) {
	var own catalog.Backend
	servedElsewhere := false
	for _, b := range published {
		if b.Set.Cluster == in.cluster {
			own = b
		} else {
			servedElsewhere = servedElsewhere || slices.Contains(b.Health, catalog.Healthy)
		}
	}
	if own.Set == nil || publiczone.NamespaceOf(own.Set) != holder {
		return nil
	}
	isLast := !servedElsewhere && len(next.Endpoints) == 0
	for i, e := range own.Set.Endpoints {
		if slices.ContainsFunc(next.Endpoints, func(known catalog.Endpoint) bool { return known.ID == e.ID }) {
			continue
		}
		e.Health = catalog.Unhealthy
		e.Slot = 0
		switch {
		case in.starting && !in.accounted[e.ID]:
			e.Health = in.healthWithoutEnvoy(&e, host, own.Health[i])
		case !isLast:
			continue
		}
		endpoints = append(endpoints, e)
	}
	return endpoints
}

// healthWithoutEnvoy probes the public address of a gateway that may have died while the replicas were down. Some
// networks drop the packets from inside to that address, so silence counts only when an Envoy could have connected.
func (in *inputs) healthWithoutEnvoy(e *catalog.Endpoint, host string, published catalog.Health) catalog.Health {
	t, ok := publicTarget(e, host)
	if !ok || published == catalog.Draining {
		return published
	}
	r := in.probed(t).result
	if health, ok := publicHealth(t, r, host); ok && (r.verdict != unreachable || !in.reconnecting) {
		return health
	}
	return published
}
