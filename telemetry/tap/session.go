package tap

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/telemetry/endpointload"
	"github.com/federator/federator/xds/ir"
)

// The sides on which an Envoy sees a request.
const Client, Server = "client", "server"

// session is one tap on one replica.
type session struct {
	view     *ir.View
	gateways *ingress.Reporters
	region   string
	filter   *tappb.WatchRequest
	// service has the name "*" if all services of its namespace are tapped.
	service catalog.ServiceName
	caller  string
	limit   *rate.Limiter

	mu sync.Mutex
	// services are the tapped ones. calledAs has all that were, and those whose routes have led to them.
	services []catalog.ServiceName
	calledAs map[catalog.ServiceName]bool
	// indexed are the local and the federated services that servers was made from.
	indexed []*ir.Service
	servers map[netip.AddrPort]server
	// lanes has the called services that may have endpoints in other networks.
	lanes   map[catalog.ServiceName]*endpointload.Index
	pending *tappb.WatchResponse
}

// server is an endpoint of a tapped service in this region.
type server struct {
	service, version catalog.ServiceName
	cluster          string
	// port is the number of the service's port.
	port uint16
}

func newSession(v *ir.View, gateways *ingress.Reporters, region string, r *tappb.WatchRequest) *session {
	s := &session{view: v, gateways: gateways, region: region, filter: r, limit: NewLimiter(r), pending: &tappb.WatchResponse{}}
	s.service.Namespace, s.service.Name, _ = strings.Cut(r.GetService(), "/")
	s.calledAs = map[catalog.ServiceName]bool{}
	s.lanes = map[catalog.ServiceName]*endpointload.Index{}
	if r.GetCaller() != "" {
		s.caller, _ = catalog.SPIFFEID(v.TrustDomain, r.GetCaller())
	}
	s.refresh()
	return s
}

// maxServices limits the services of a namespace that one tap covers, because each needs a runtime key in every Envoy.
const maxServices = 1000

// servicesOf returns the federated and the local services of a namespace.
func servicesOf(v *ir.View, namespace string) (names []catalog.ServiceName) {
	names = lists.Map(v.Catalog.Services(), func(s *catalog.Service) catalog.ServiceName { return s.Name })
	if v.Local != nil {
		for _, at := range v.Local.Directory.Nearby(namespace, maxServices) {
			names = append(names, v.Local.Directory.Destination(at, namespace).Service)
		}
	}
	names = slices.DeleteFunc(names, func(name catalog.ServiceName) bool { return name.Namespace != namespace })
	slices.SortFunc(names, catalog.ServiceName.Compare)
	names = slices.Compact(names)
	return names[:min(len(names), maxServices)]
}

// taps reports whether the requests to a service are wanted.
func (s *session) taps(name catalog.ServiceName) bool {
	return name == s.service || s.service.Name == ir.Wildcard && name.Namespace == s.service.Namespace
}

// tapped returns the local and the federated service of each name. Some are nil.
func (s *session) tapped() (all []*ir.Service) {
	for _, name := range s.services {
		both := s.lookup(name)
		all = append(all, both[:]...)
	}
	return all
}

// NewLimiter enforces the rate of a tap. Requests arrive in batches of about a second.
func NewLimiter(r *tappb.WatchRequest) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(r.GetMaxRate()), 2*int(r.GetMaxRate()))
}

// lookup returns the local and the federated service of a name. Either may be nil.
func (s *session) lookup(name catalog.ServiceName) [2]*ir.Service {
	return [2]*ir.Service{s.view.Local.Service(name, ""), s.view.Service(name)}
}

func (s *session) start() *tappb.Start {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := &tappb.Start{Exists: s.service.Name == ir.Wildcard, CarriesHttp: s.service.Name == ir.Wildcard} // services may come later
	for _, service := range s.tapped() {
		if service != nil {
			start.Exists = true
			start.CarriesHttp = start.CarriesHttp || slices.ContainsFunc(service.Ports, service.CarriesHTTP)
		}
	}
	if s.service.Name == signals.UnknownNames {
		start.Exists, start.CarriesHttp = true, true
	}
	isTapped := func(e *external.Service) bool {
		return s.taps(catalog.ServiceName{Namespace: e.Namespace, Name: e.Name})
	}
	isGateway := func(g *ingress.Gateway) bool { return s.taps(catalog.ServiceName(g.AsService())) }
	if slices.ContainsFunc(s.view.External.Services(s.service.Namespace), isTapped) || slices.ContainsFunc(s.gateways.All(), isGateway) {
		start.Exists, start.CarriesHttp = true, true
	}
	return start
}

// keys returns the runtime keys that the session needs on an Envoy of a namespace.
func (s *session) keys(namespace string) (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filter.GetSide() != Server {
		keys = append(keys, ir.SharedTapKey)
		for name := range s.calledAs {
			keys = append(keys, ir.TapKey(name))
		}
	}
	if s.filter.GetSide() != Client && namespace == s.service.Namespace {
		keys = append(keys, ir.ServedTapKey)
	}
	return keys
}

// refresh follows the changes of the services, and reports whether [session.keys] has more keys now.
func (s *session) refresh() (grown bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.services = []catalog.ServiceName{s.service}
	if s.service.Name == ir.Wildcard {
		s.services = servicesOf(s.view, s.service.Namespace)
	}
	before := len(s.calledAs)
	for _, name := range s.services {
		s.calledAs[name] = true
		for _, parent := range s.view.Catalog.RoutedTo(name) {
			s.calledAs[parent] = true
		}
	}
	s.indexServers()
	return len(s.calledAs) > before
}

// indexServers indexes the services' endpoints if they have changed.
func (s *session) indexServers() {
	current := s.tapped()
	if slices.Equal(current, s.indexed) {
		return
	}
	s.indexed = current
	s.servers = map[netip.AddrPort]server{}
	for _, service := range current {
		if service == nil {
			continue
		}
		for _, link := range serverport.Links(service.Input.Service) {
			s.index(link)
		}
	}
}

func (s *session) index(link serverport.Link) {
	for pool := range link.Pools() {
		if pool.Region != s.region {
			continue
		}
		for e := range pool.Endpoints() {
			if _, known := s.servers[e.At]; !known || link.IsBackend() { // a backend serves for its parent
				s.servers[e.At] = server{link.Parent.Name, link.Version.Name, pool.Set.Cluster, link.Port.Number}
			}
		}
	}
}

// offer keeps an entry of an Envoy with an identity, if it matches.
func (s *session) offer(identity string, e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	read := s.readCall
	if e[ir.TapServer] != "" {
		read = s.readServed
	}
	r, called, to := read(identity, e)
	if r == nil {
		return
	}
	ending := e.ending(r)
	ending.AtGateway = s.gateways.GatewayOf(identity) != nil
	r.Cause = string(ending.Cause())
	if r.GetSide() == Server {
		r.Cause = string(e.causeAtServer(ending))
	}
	_, _, local := ir.ParseLocalCluster(e[ir.TapCluster])
	if r.GetCause() == "" && cause.IsErrorStatus(s.view, cause.Call{Local: local, Service: called}, ending, int32(r.GetStatus())) {
		r.Cause = string(signals.ErrorStatus)
	}
	if !s.matches(r) {
		return
	}
	if !s.hasRoom() {
		s.pending.Omitted++
		return
	}
	r.Service, r.Version = called.String(), to.version.String()
	s.nameRule(r, e, ending, called, to)
	if !ending.AtGateway && ending.WrongProtocol(s.view, signals.Cause(r.GetCause()), e[ir.TapCluster], e.details().protocol) != "" {
		r.Cause = string(signals.WrongProtocol)
	}
	// The cause stays with the server, because a server that stops reading also stalls a large upload.
	if r.GetCause() == string(signals.NoAnswer) && strings.Contains(ending.Flags, ir.UploadItem+"=-") {
		r.Failure = "the caller had not finished sending its request"
	}
	if r.DeniedBy != "" {
		r.Failure = ""
	}
	s.pending.Requests = append(s.pending.Requests, r)
}

func (s *session) hasRoom() bool { return len(s.pending.Requests) < s.limit.Burst() && s.limit.Allow() }

// nameRule says which rule has refused a request, if one has.
func (s *session) nameRule(r *tappb.Request, e *entry, ending *cause.Ending, called catalog.ServiceName, to server) {
	switch c := signals.Cause(r.GetCause()); {
	case c.IsAtEdge():
		r.DeniedBy = e.guard(ending.Guard(c))
	case c == signals.RateLimited:
		_, _, local := ir.ParseLocalCluster(e[ir.TapCluster])
		r.DeniedBy = cause.Limits(s.view, cause.Call{Local: local, Service: called, Version: to.version})
	case c == signals.PlaintextRefused:
		r.DeniedBy = "the port is strict, and the call is in plaintext"
	case c == signals.Denied, r.GetSide() == Client && (ending.MayBeDenial(c) || c == "" && r.GetStatus() == http.StatusForbidden):
		// A 403 without a mark may be a denial too.
		if r.DeniedBy = s.explainDenial(r, e[ir.TapTLS] != "", called, to); r.DeniedBy != "" {
			r.Cause = string(signals.Denied)
		}
	}
}

// readCall reads an entry of the calling side. The request is nil unless it went to the tapped service.
func (s *session) readCall(identity string, e *entry) (r *tappb.Request, called catalog.ServiceName, to server) {
	called = ir.ServiceOfTarget(e[ir.TapTarget])
	if ir.IsOwnAnswer(e[ir.TapTarget]) {
		if g := s.gateways.GatewayOf(identity); g != nil {
			called = catalog.ServiceName(g.AsService())
		}
	}
	region, cluster, version := ir.ParseEndpointLabel(brief.Clip(e[ir.TapEndpoint], 256, ""))
	to = server{version: cmp.Or(version, called), cluster: cluster, port: ir.PortOfCluster(e[ir.TapCluster])}
	// A gateway's internal listener for the service logs the requests that reach it.
	loggedAgain := strings.HasPrefix(e[ir.TapTarget], ir.ObservedPrefix) && e.reason() == "via_upstream"
	if loggedAgain || !s.taps(called) && !(s.calledAs[called] && s.taps(to.version)) {
		return nil, called, to
	}
	r = e.request()
	r.Side = Client
	r.Caller = identity
	r.ClientRegion = s.region
	r.Region = region
	r.Endpoint = s.endpointOf(e, called, to)
	return r, called, to
}

// endpointOf returns the address of the endpoint of a call. In place of a lane it has the endpoint behind it.
func (s *session) endpointOf(e *entry, called catalog.ServiceName, to server) string {
	at, err := netip.ParseAddrPort(e[ir.TapUpstream])
	if err != nil {
		return ""
	}
	if service := s.view.Service(called); service != nil && service.SeparateNetworks {
		s.lanes[called] = s.lanes[called].Of(service)
		if behind, found := s.lanes[called].Find(to.cluster, to.port, at); found {
			return behind.Address
		}
	}
	return netip.AddrPortFrom(at.Addr().WithZone(""), at.Port()).String()
}

// readServed is [session.readCall] for the serving side. Only an Envoy of the service's namespace is believed.
func (s *session) readServed(identity string, e *entry) (r *tappb.Request, called catalog.ServiceName, to server) {
	at, _ := netip.ParseAddrPort(e[ir.TapServer])
	to, found := s.servers[netip.AddrPortFrom(at.Addr().Unmap(), at.Port())]
	if _, namespace := ir.WorkloadName(identity); !found || namespace != s.service.Namespace {
		return nil, called, to
	}
	r = e.request()
	r.Side, r.Caller, r.Region = Server, brief.Clip(e[ir.TapCaller], maxText, ""), s.region
	r.Endpoint = netip.AddrPortFrom(at.Addr().Unmap(), at.Port()).String()
	return r, to.service, to
}

func (s *session) matches(r *tappb.Request) bool {
	f := s.filter
	failed := r.GetCause() != "" || r.GetStatus() >= http.StatusBadRequest || r.GetGrpcStatus() != "" && r.GetGrpcStatus() != codes.OK.String()
	return (f.GetSide() == "" || f.GetSide() == r.GetSide()) &&
		(s.caller == "" || s.caller == r.GetCaller()) &&
		(f.GetMethod() == "" || strings.EqualFold(f.GetMethod(), r.GetMethod())) &&
		strings.HasPrefix(r.GetPath(), f.GetPathPrefix()) &&
		(failed || !f.GetOnlyFailed())
}

// explainDenial returns the access rule that refuses a request, or "" if the program has refused it itself. Envoy
// enforces all policies as one compiled table, and cannot tell. sentTLS says that a client has shown its identity.
func (s *session) explainDenial(r *tappb.Request, sentTLS bool, called catalog.ServiceName, to server) string {
	request := access.Request{TrustDomain: s.view.TrustDomain, Caller: r.GetCaller(), Method: r.GetMethod(), Path: r.GetPath()}
	for _, name := range []catalog.ServiceName{called, to.version} {
		for _, service := range s.lookup(name) {
			if service == nil {
				continue
			}
			if d := decide(service, to, request, r.GetSide() == Server || sentTLS); !d.Allowed {
				return d.Reason
			}
		}
	}
	return ""
}

// decide applies the policies of a service. A sidecar knows a caller's identity also on a permissive port.
func decide(s *ir.Service, to server, r access.Request, identified bool) serverport.Verdict {
	service := s.Input.Service
	port := serverport.OfService(service, service.TCPPort(to.port), s.Input.Conditions, r.TrustDomain, to.cluster)
	port.Sidecar = true
	if !identified && !port.Strict() {
		r.Caller = ""
	}
	return port.Decide(r)
}

// take returns what has been kept since its last call.
func (s *session) take() *tappb.WatchResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.pending
	s.pending = &tappb.WatchResponse{}
	return taken
}
