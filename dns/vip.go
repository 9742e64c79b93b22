package dns

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality/follow/completeness"
)

// VIPs provides the clusterset IPs of the services in one Kubernetes cluster.
type VIPs interface {
	// Lookup returns the addresses of a service, if it has any. Neither side may modify the result.
	Lookup(catalog.ServiceName) []netip.Addr
	// Changed is readable when there are services whose addresses have changed, which
	// Take returns. The server is their only reader.
	Changed() <-chan struct{}
	Take() []catalog.ServiceName
}

// vip holds the answers for clients inside the cluster, for a service with clusterset IPs
// (Multi-Cluster Services DNS 1.0.0, 2.3). Each named port has one SRV record whose target is the
// service. The service's own name has one for each port number, as in CoreDNS. An address family
// without a clusterset IP has no records, even if endpoints have it.
type vip struct {
	a, aaaa []byte     // whole records, owned by the query's name
	n       [2]int     // the number of records in a and aaaa
	srv     []*listing // one for each named port, and one for all ports
}

// vipsChanged is readable when [Server.applyVIPs] has something to do.
func (s *Server) vipsChanged() <-chan struct{} {
	if s.cfg.VIPs == nil {
		return nil
	}
	return s.cfg.VIPs.Changed()
}

// applyVIPs updates the services whose clusterset IPs have changed.
func (s *Server) applyVIPs(now time.Time) {
	names := s.cfg.VIPs.Take()
	t := s.unchangedConditions(now)
	for _, name := range names {
		if p := s.index.named(name); p != nil {
			s.update(name, p.service, t, false) // false keeps the prepared answers if nothing has changed
		}
	}
	if len(names) > 0 {
		s.serial.Add(1)
	}
}

// lookupVIP returns the clusterset IPs of a service. A headless service has none, even if its outdated import still lists
// some.
func (s *Server) lookupVIP(service *catalog.Service) []netip.Addr {
	if s.cfg.VIPs == nil || service.Headless {
		return nil
	}
	return s.cfg.VIPs.Lookup(service.Name)
}

// vipGracePeriod is how long clients in the cluster are refused for a new service that has no clusterset IP yet.
// Programs that resolve a name only once would otherwise keep the address of an endpoint.
const vipGracePeriod = 3 * time.Second

// vipDue returns when clients stop waiting for the first clusterset IP of a service. Old is nil if the service is new.
func (s *Server) vipDue(old, next *prepared, now time.Time) time.Time {
	switch {
	case s.cfg.VIPs == nil || next.service.Headless || len(next.clustersetIPs) > 0:
		return time.Time{}
	case old != nil:
		return old.vipDue
	case s.snapshot.Load() == nil: // the service already existed when the server started
		return time.Time{}
	}
	return now.Add(vipGracePeriod)
}

func (s *Server) newVIP(service *catalog.Service, ips []netip.Addr) *vip {
	builder := rrsetBuilder{ttl: s.ttl}
	for _, ip := range ips {
		builder.add(ip, 1)
	}
	v := &vip{a: builder.family(typeA).records, aaaa: builder.family(typeAAAA).records, n: builder.count()}
	name := packLabel(packLabel(nil, service.Name.Name), service.Name.Namespace)
	name = append(packLabel(name, "svc"), s.zone...)
	record := func(number uint16) *listedRecord {
		return &listedRecord{name: name, number: number, addresses: builder.addrs}
	}
	var numbers []uint16
	for _, port := range service.Ports {
		if port.Name != "" {
			ofPort := &listing{key: listingKey{port: port}}
			ofPort.appendSRV(record(port.Number), priorityWeight, s.ttl, map[srvAddress]bool{})
			v.srv = append(v.srv, ofPort)
		}
		numbers = lists.AppendNew(numbers, port.Number)
	}
	all, seen := &listing{}, map[srvAddress]bool{}
	for _, number := range numbers {
		all.appendSRV(record(number), uint16(priorityWeight/len(numbers)), s.ttl, seen)
	}
	v.srv = append(v.srv, all)
	return v
}

// answerPod answers a sender that is in the replica's cluster, or may be while that cluster is not fully known. It returns false
// if the sender gets the endpoints like any other client.
//
// REFUSED lets the cluster's DNS go on serving the last clusterset IP. That is right while the IP is only not known, but not if it
// is known to be gone, because Kubernetes may have given it to another Service. The answer is then empty.
func (w *worker) answerPod(name node, client clientInfo, known *completeness.State) bool {
	p, cluster := name.service, known.Cluster
	mayBeNewPod := known.InPod && client.shared // the sender is in no known network
	wantsAddress := name.kind == nodeService && (w.q.qtype == typeA || w.q.qtype == typeAAAA)
	switch {
	case name.pin != 0 || name.active || name.kind == nodeEndpoint || p.service.Headless: // these names stand for endpoints
		return false
	case client.inside && len(p.clustersetIPs) > 0:
		w.answerWithVIP(name)
		if cluster != completeness.Current {
			w.ede = edeStale
		}
	case client.inside && !p.vipDue.IsZero() && w.s.clock().Before(p.vipDue):
		w.refuse()
	case cluster == completeness.Unlisted && slices.ContainsFunc(p.service.Backends, isFromKubernetes):
		w.refuse() // other services may have no import at all, and their clients do not depend on the API server
	case !wantsAddress || p.isCallableWithoutVIP(): // SRV records have the ports of the endpoints
		return false
	case cluster == completeness.Outdated && !client.inside && !mayBeNewPod:
		return false
	case cluster != completeness.Current:
		w.refuse()
	case w.s.cfg.Withheld != nil:
		w.s.cfg.Withheld(p.service.Name)
	}
	return true
}

func isFromKubernetes(b catalog.Backend) bool {
	return b.Set != nil && b.Set.Source == kubenames.Origin
}

// isCallableWithoutVIP reports whether the service runs in this network, and every endpoint there listens at all of its ports.
func (p *prepared) isCallableWithoutVIP() bool {
	if callable := p.callable.Load(); callable != nil {
		return *callable
	}
	callable := len(p.backends) > 0
	for _, b := range p.backends {
		for _, port := range p.service.Ports {
			callable = callable && (b.Set == nil || listensAt(b.Set, port))
		}
	}
	p.callable.Store(&callable)
	return callable
}

// listensAt reports whether all endpoints of a set listen at the number of a service's port.
func listensAt(set *catalog.EndpointSet, port catalog.Port) bool {
	at := slices.IndexFunc(set.Ports, func(own catalog.Port) bool { return own.Protocol == port.Protocol && own.Number == port.Number })
	return !slices.ContainsFunc(set.Endpoints, func(e catalog.Endpoint) bool { return at < 0 || e.PortNumber(set.Ports[at]) != port.Number })
}

// answerWithVIP answers with the clusterset IPs of a service.
func (w *worker) answerWithVIP(name node) {
	v := name.service.vip.Load()
	if v == nil {
		v = w.s.newVIP(name.service.service, name.service.clustersetIPs)
		name.service.vip.Store(v)
	}
	switch qtype := w.q.qtype; {
	case qtype == typeSRV:
		for _, l := range v.srv {
			if l.key.port == name.port {
				w.list(l)
			}
		}
	case name.kind == nodeService && (qtype == typeA || qtype == typeAAAA):
		records := v.a
		if qtype == typeAAAA {
			records = v.aaaa
		}
		w.out = append(w.out, records...)
		w.an = v.n[familyIndex(qtype)]
	default:
		return // other types have no records, and are not counted
	}
	w.stats.withoutEndpoints.Add(1) // DNS does not know which endpoints a clusterset IP leads to
}
