package envoystats

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

// verdict is the cause of some traffic, and the rule that has refused it.
type verdict struct {
	cause signals.Cause
	rule  string
}

// denial is the result of [cause.Denial].
type denial struct {
	rule   string
	always bool
}

// recentDenials has what the policies have denied within the [grace]. The last calls that a policy has denied are reported
// after its removal, and must not look like failures of the server.
type recentDenials struct {
	mu    sync.Mutex
	found map[cause.Call]datedDenial
	swept time.Time
}

type datedDenial struct {
	denial
	at time.Time
}

const maxRecentDenials = 10_000

// orRecent returns the current denial of a call, or without one the recent one.
func (r *recentDenials) orRecent(call cause.Call, current denial, now time.Time) denial {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.swept) > grace {
		maps.DeleteFunc(r.found, func(_ cause.Call, d datedDenial) bool { return now.Sub(d.at) > grace })
		r.swept = now
	}
	last, known := r.found[call]
	switch {
	case current.rule == "" && now.Sub(last.at) <= grace:
		return last.denial
	case current.rule == "":
	case r.found == nil:
		r.found = map[cause.Call]datedDenial{call: {current, now}}
	case known || len(r.found) < maxRecentDenials:
		r.found[call] = datedDenial{current, now}
	}
	return current
}

// verdictOf completes the cause of a series with what the policies and the port say.
func (m *reading) verdictOf(s *series, e *cause.Ending, c signals.Cause) verdict {
	v := m.verdictOfPolicies(s, e, c)
	if mismatch := e.WrongProtocol(m.destinations.view, v.cause, s.item(ir.ClusterItem), s.protocol); mismatch != "" {
		return verdict{signals.WrongProtocol, mismatch}
	}
	if text := s.item(ir.StatusItem); v.cause == "" && text != "" && !e.External {
		status, _ := strconv.ParseInt(text, 10, 32) // 0 is no error status
		d := s.destination()
		if cause.IsErrorStatus(m.destinations.view, cause.Call{Local: d.kind == signals.Local, Service: d.service}, e, int32(status)) {
			return verdict{cause: signals.ErrorStatus}
		}
	}
	return v
}

func (m *reading) verdictOfPolicies(s *series, e *cause.Ending, c signals.Cause) verdict {
	if c == signals.UnresolvedName && s.destination().hasEgressGateway(m.destinations.view) { // the sidecar resolves nothing
		return verdict{cause: signals.NoEndpoint}
	}
	if guard := e.Guard(c); guard != "" {
		return verdict{c, cause.Printable(s.item(guard))}
	}
	if c != signals.Denied && c != signals.RateLimited && !e.MayBeDenial(c) {
		return verdict{cause: c}
	}
	d, exists := m.destinations.accept(s.destination(), m.now)
	if !exists || d.kind == signals.External {
		return verdict{cause: c}
	}
	call := cause.Call{
		Caller:    m.Caller,
		Local:     d.kind == signals.Local,
		Service:   d.service,
		Version:   d.version,
		Cluster:   d.cluster,
		Port:      ir.PortOfCluster(s.target),
		Encrypted: s.encryption() == signals.Encrypted,
	}
	if c == signals.RateLimited {
		return verdict{c, cause.Limits(m.destinations.view, call)}
	}
	found, known := m.denials[call]
	if !known && len(m.denials) < maxLookups {
		found.rule, found.always = cause.Denial(m.destinations.view, call)
		found = m.destinations.denied.orRecent(call, found, m.now)
		m.denials[call] = found
	}
	if c == signals.Denied || found.always {
		return verdict{signals.Denied, found.rule}
	}
	return verdict{cause: c}
}

// maxLookups limits the work that one message causes. A true one has far fewer series with a denial.
const maxLookups = 200

// readEgress adds the connections to the outside that the caller's own Envoy has denied. Those that it denies in an internal listener
// count as failed or as opened, whichever comes first.
func (m *reading) readEgress(s *series, n uint64) bool {
	if s.statistic == ir.OpenConnections || s.kind != "" {
		return true
	}
	rule := cause.Printable(strings.TrimPrefix(s.target, ir.EgressPrefix))
	_, namespace := ir.WorkloadName(m.Caller)
	name := catalog.ServiceName{Namespace: namespace, Name: signals.Outside}
	d := destination{kind: signals.External, service: name, version: name, region: external.Region, cluster: external.Region}
	countFailed(&m.Rows[m.rowOf(d, signals.TCP, "", verdict{signals.EgressDenied, rule})], n)
	return true
}

// readPlaintext adds the plaintext connections that a server has refused. It is believed only about its own namespace.
func (m *reading) readPlaintext(s *series, n uint64) bool {
	at, err := netip.ParseAddrPort(strings.TrimPrefix(s.target, ir.RefusedPrefix))
	if err != nil {
		return false
	}
	d, found := m.strictServiceAt(netip.AddrPortFrom(at.Addr().Unmap(), at.Port()))
	if found {
		countFailed(&m.Rows[m.rowOf(d.destination, signals.TCP, "", verdict{signals.PlaintextRefused, cause.Printable(d.by.String())})], n)
	}
	return found
}

// strictService is a service with the policy that makes it strict.
type strictService struct {
	destination
	by traffic.Origin
}

// strictServiceAt returns the service that makes a port of the sender strict.
func (m *reading) strictServiceAt(at netip.AddrPort) (strictService, bool) {
	view := m.destinations.view
	_, namespace := ir.WorkloadName(m.Caller)
	if m.strict == nil {
		m.strict = strictServers(view, m.Caller)
	}
	for _, address := range []netip.AddrPort{at, anyAddress(at.Port())} {
		if d, found := m.strict[address]; found {
			return d, true
		}
	}
	if view.Local == nil {
		return strictService{}, false
	}
	directory := view.Local.Directory
	name := directory.Destination(at, namespace).Pod
	pod := directory.Pod(namespace, name.Name)
	if pod == nil || name.Namespace != namespace {
		return strictService{}, false
	}
	cond := directory.Conditions()
	for _, use := range pod.Port(at.Port()).Uses {
		cluster := ""
		if s := directory.Service(use.Service, ""); s != nil && len(s.Backends) > 0 {
			cluster = s.Backends[0].Set.Cluster
		}
		port := serverport.OfSidecar(namespace, at.Port(), []serverport.Use{use}, cond, view.TrustDomain, cluster)
		if port.Strict() {
			return strictService{destination{kind: signals.Local, service: use.Service, version: use.Service}, port.RequiredBy()}, true
		}
	}
	return strictService{}, false
}

func anyAddress(port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.IPv4Unspecified(), port) }

// strictServers returns the strict endpoints of the federated services in the namespace of an identity. A server behind NAT does not
// know its registered address, so those that have the identity are also listed under [anyAddress].
func strictServers(v *ir.View, id string) map[netip.AddrPort]strictService {
	_, namespace := ir.WorkloadName(id)
	cond := v.Catalog.Conditions()
	found := map[netip.AddrPort]strictService{}
	for _, s := range v.Catalog.Services() {
		if s.Name.Namespace != namespace {
			continue
		}
		for _, link := range serverport.Governed(s) {
			for pool := range link.Pools() {
				port := serverport.OfService(s, link.Port, cond, v.TrustDomain, pool.Set.Cluster)
				if !port.Strict() {
					continue
				}
				d := strictService{destination{kind: signals.Federated, service: s.Name, version: link.Version.Name}, port.RequiredBy()}
				declared := slices.Contains(pool.Set.DeclaredSPIFFEIDs(v.TrustDomain), id)
				for e := range pool.Endpoints() {
					found[e.At] = d
					if declared {
						found[anyAddress(e.At.Port())] = d
					}
				}
			}
		}
	}
	return found
}
