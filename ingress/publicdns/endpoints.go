package publicdns

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/ingress"
)

// entrance is a listener that has a route for a host name.
type entrance struct {
	publiczone.Probe
	listener *ingress.Listener
}

func entrancesOf(g *ingress.Gateway, host string) (entrances []entrance) {
	for _, port := range g.Ports {
		l := port.Listener(host)
		if l == nil || l.Rules(host) == nil && l.Stream(host) == nil {
			continue
		}
		protocol := publiczone.TCP
		switch l.Protocol {
		case ingress.HTTPS:
			protocol = publiczone.HTTPS
		case ingress.HTTP:
			protocol = publiczone.HTTP
		}
		entrances = append(entrances, entrance{publiczone.Probe{Protocol: protocol, Port: port.Number}, l})
	}
	return entrances
}

// bestProbe returns the zero value if there is no entrance.
func bestProbe(entrances []entrance) publiczone.Probe {
	for _, protocol := range publiczone.Protocols() {
		if i := slices.IndexFunc(entrances, func(e entrance) bool { return e.Protocol == protocol }); i >= 0 {
			return entrances[i].Probe
		}
	}
	return publiczone.Probe{}
}

// endpointsOf returns the public addresses of a Gateway of which an Envoy is known, with their health for a host name.
// The address of a load balancer has the health of its best Envoy.
func (in *inputs) endpointsOf(g *ingress.Gateway, host string, published []catalog.Backend) (endpoints []catalog.Endpoint) {
	entrances := entrancesOf(g, host)
	probe := bestProbe(entrances)
	best := catalog.Healthy
	if secure, lacks := in.missingHTTPS(g, probe, published); lacks {
		probe = secure
		best = catalog.Degraded
		in.defects.add(g.Name, fmt.Sprintf("cluster %s does not serve %s on port %d, but another one does", in.cluster, host, secure.Port))
	}
	var ports map[string]uint16
	if probe.Port != 0 {
		ports = probe.Ports()
	}
	for envoy, state := range in.envoys[g.Name] {
		health := max(best, in.healthOf(g, envoy, state, host, entrances))
		own, shared := in.addressesOf(g, envoy)
		for i, address := range slices.Concat(own, shared) {
			address = address.Unmap().WithZone("")
			if !isRoutable(address) {
				continue
			}
			e := catalog.Endpoint{ID: g.Name.Namespace + "/" + address.String(), Address: address, Weight: 1, Health: health, Ports: ports}
			if i >= len(own) && g.Cluster == "" {
				in.examineShared(g, &e, host, published)
			}
			if in.starting {
				in.accounted[e.ID] = true
			}
			endpoints = append(endpoints, e)
		}
	}
	return withoutRepeats(endpoints)
}

// addressesOf returns the addresses that are known to lead to an Envoy, and those of its Gateway that are assumed to.
func (in *inputs) addressesOf(g *ingress.Gateway, envoy Envoy) (own, shared []netip.Addr) {
	if g.Cluster == "" && (envoy.Advertised || len(g.Addresses) == 0) { // the address of a pod is never public
		return []netip.Addr{envoy.Address, envoy.SecondAddress}, nil
	}
	for _, written := range g.Addresses {
		if address, err := netip.ParseAddr(written); err == nil {
			shared = append(shared, address)
		}
		shared = append(shared, in.balancers[written]...)
	}
	if g.Cluster == "" && slices.Contains(shared, envoy.Address) { // the Gateway lists its machines
		sameFamily := func(a netip.Addr) bool { return a.Unmap().Is4() == envoy.Address.Is4() }
		return []netip.Addr{envoy.Address}, slices.DeleteFunc(shared, sameFamily)
	}
	return nil, shared
}

// examineShared looks at an address of an operator's Gateway that another region publishes too. Nothing says to which
// region it leads, so this region's Envoys cannot vouch for it. It is unhealthy when it stops answering. One that has
// turned down every probe is only degraded, because a firewall may do that to the replicas alone.
func (in *inputs) examineShared(g *ingress.Gateway, e *catalog.Endpoint, host string, published []catalog.Backend) {
	hasAddress := func(b catalog.Backend) bool {
		return b.Region != in.region && slices.ContainsFunc(b.Set.Endpoints, func(other catalog.Endpoint) bool { return other.ID == e.ID })
	}
	if slices.ContainsFunc(published, hasAddress) {
		in.shared.add(g.Name, e.Address.String())
	} else if len(g.Addresses) == 1 {
		return
	}
	if t, ok := publicTarget(e, host); ok && t.protocol != publiczone.TCP { // such a probe would reach a backend
		switch state := in.probed(t); {
		case state.hasAnswered && state.failed():
			e.Health = catalog.Unhealthy
		case state.verdict == refused || state.verdict == closed:
			e.Health = max(e.Health, catalog.Degraded)
		}
	}
}

// missingHTTPS returns the port on which another cluster serves a host name with HTTPS, if this Gateway has that port
// and does not. A listener without its Secret is not served, and has no routes that would show what it was meant for.
func (in *inputs) missingHTTPS(g *ingress.Gateway, own publiczone.Probe, published []catalog.Backend) (publiczone.Probe, bool) {
	if own.Protocol != publiczone.HTTP {
		return own, false
	}
	for _, b := range published {
		for i := range b.Set.Endpoints {
			theirs, _ := publiczone.ProbeOf(&b.Set.Endpoints[i])
			works := b.Set.Cluster != in.cluster && b.Health[i] == catalog.Healthy && theirs.Protocol == publiczone.HTTPS
			if works && g.Cluster != "" && theirs.Port != own.Port && slices.Contains(g.PortNumbers, theirs.Port) {
				return theirs, true
			}
		}
	}
	return own, false
}

// healthOf returns the health of one Envoy for a host name. A ready Envoy whose TLS fails is only degraded: it still
// serves its other listeners, such as the one for ACME's challenge, and a CDN may accept its certificate.
func (in *inputs) healthOf(g *ingress.Gateway, envoy Envoy, state envoyState, host string, entrances []entrance) catalog.Health {
	switch {
	case state.draining:
		return catalog.Draining
	case !state.healthy:
		return catalog.Unhealthy
	}
	health := catalog.Healthy
	for _, e := range entrances {
		if defect := in.defectOf(g, envoy, state, host, e); defect != "" {
			in.defects.add(g.Name, fmt.Sprintf("for %s, port %d of the Envoy at %s %s", host, e.Port, envoy.Status.Addr(), defect))
			health = catalog.Degraded
		}
	}
	return health
}

// defectOf says why TLS connections to a listener fail, or returns "".
func (in *inputs) defectOf(g *ingress.Gateway, envoy Envoy, state envoyState, host string, e entrance) string {
	var r result
	if e.Protocol == publiczone.HTTPS && envoy.Listeners.IsValid() {
		t := target{
			at:          netip.AddrPortFrom(envoy.Listeners, e.Port),
			protocol:    e.Protocol,
			serverName:  sampleOf(host),
			proxyHeader: g.Edge.ProxyProtocol,
		}
		if len(e.listener.Certificates) == 1 { // one handshake serves all its hosts
			t.serverName = sampleOf(e.listener.Hostname)
		}
		r = in.probed(t).result
	}
	isUnloaded := func(c ingress.Certificate) bool {
		return c.InFiles && slices.Contains(state.unloadedSecrets, c.SDSName())
	}
	switch {
	case r.verdict == answered:
		return r.certificateDefect(host)
	case slices.ContainsFunc(e.listener.Certificates, isUnloaded):
		return "cannot load its certificate files"
	case r.verdict == refused:
		return "refuses connections"
	case r.verdict == closed:
		return "closes connections during the TLS handshake"
	}
	return ""
}
