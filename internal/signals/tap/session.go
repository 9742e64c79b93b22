package tap

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/serverport"
	"github.com/federator/federator/internal/xds/ir"
)

// The sides on which an Envoy sees a request.
const Client, Server = "client", "server"

// session is one tap on one replica.
type session struct {
	view    *ir.View
	region  string
	filter  *tappb.WatchRequest
	service catalog.ServiceName
	caller  string
	// calledAs has the service, and those whose routes lead to it.
	calledAs []catalog.ServiceName
	limit    *rate.Limiter

	mu sync.Mutex
	// indexed are the local and the federated service that servers was made from.
	indexed [2]*ir.Service
	servers map[netip.AddrPort]server
	pending *tappb.WatchResponse
}

// server is an endpoint of the tapped service in this region.
type server struct {
	version catalog.ServiceName
	cluster string
	// port is the number of the service's port.
	port uint16
}

func newSession(v *ir.View, region string, r *tappb.WatchRequest) *session {
	s := &session{view: v, region: region, filter: r, limit: NewLimiter(r), pending: &tappb.WatchResponse{}}
	s.service, _ = catalog.ParseServiceName(r.GetService())
	s.calledAs = append(slices.Clone(v.Catalog.RoutedTo(s.service)), s.service)
	if r.GetCaller() != "" {
		s.caller, _ = catalog.SPIFFEID(v.TrustDomain, r.GetCaller())
	}
	s.refresh()
	return s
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
	start := &tappb.Start{}
	for _, service := range s.lookup(s.service) {
		if service != nil {
			start.Exists = true
			start.CarriesHttp = start.CarriesHttp || slices.ContainsFunc(service.Ports, service.CarriesHTTP)
		}
	}
	isTapped := func(e *external.Service) bool { return e.Name == s.service.Name }
	if slices.ContainsFunc(s.view.External.Services(s.service.Namespace), isTapped) {
		start.Exists, start.CarriesHttp = true, true
	}
	return start
}

// keys returns the runtime keys that the session needs on an Envoy of a namespace.
func (s *session) keys(namespace string) (keys []string) {
	if s.filter.GetSide() != Server {
		keys = append(keys, ir.SharedTapKey)
		for _, name := range s.calledAs {
			keys = append(keys, ir.TapKey(name))
		}
	}
	if s.filter.GetSide() != Client && namespace == s.service.Namespace {
		keys = append(keys, ir.ServedTapKey)
	}
	return keys
}

// refresh indexes the service's endpoints if they have changed.
func (s *session) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	current := s.lookup(s.service)
	if current == s.indexed {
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
			s.servers[e.At] = server{link.Version.Name, pool.Set.Cluster, link.Port.Number}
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
	if r == nil || !s.matches(r) {
		return
	}
	if len(s.pending.Requests) >= s.limit.Burst() || !s.limit.Allow() {
		s.pending.Omitted++
		return
	}
	r.Service, r.Version = called.String(), to.version.String()
	r.DeniedBy = e.guard()
	if r.DeniedBy == "" && mayBeDenied(r) {
		r.DeniedBy = s.explainDenial(r, e[ir.TapTLS] != "", called, to)
	}
	if r.DeniedBy != "" {
		r.Failure = ""
	}
	s.pending.Requests = append(s.pending.Requests, r)
}

// readCall reads an entry of the calling side. The request is nil unless it went to the tapped service.
func (s *session) readCall(identity string, e *entry) (r *tappb.Request, called catalog.ServiceName, to server) {
	called = ir.ServiceOfTarget(e[ir.TapTarget])
	region, cluster, version := ir.ParseEndpointLabel(brief.Clip(e[ir.TapEndpoint], 256, ""))
	to = server{version: cmp.Or(version, called), cluster: cluster, port: portOfCluster(e[ir.TapCluster])}
	// A gateway's internal listener for the service logs the requests that reach it.
	loggedAgain := strings.HasPrefix(e[ir.TapTarget], ir.ObservedPrefix) && e.reason() == "via_upstream"
	if loggedAgain || !slices.Contains(s.calledAs, called) || called != s.service && to.version != s.service {
		return nil, called, to
	}
	r = e.request()
	r.Side = Client
	r.Caller = identity
	r.ClientRegion = s.region
	r.Region = region
	return r, called, to
}

// portOfCluster returns the number after the colon in the name of a service's cluster, or 0.
func portOfCluster(name string) uint16 {
	_, rest, _ := strings.Cut(name, ":")
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	number, _ := strconv.ParseUint(digits, 10, 16)
	return uint16(number)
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
	return r, s.service, to
}

func (s *session) matches(r *tappb.Request) bool {
	f := s.filter
	failed := r.GetStatus() == 0 || r.GetStatus() >= http.StatusBadRequest || r.GetGrpcStatus() != "" && r.GetGrpcStatus() != codes.OK.String()
	return (f.GetSide() == "" || f.GetSide() == r.GetSide()) &&
		(s.caller == "" || s.caller == r.GetCaller()) &&
		(f.GetMethod() == "" || strings.EqualFold(f.GetMethod(), r.GetMethod())) &&
		strings.HasPrefix(r.GetPath(), f.GetPathPrefix()) &&
		(failed || !f.GetOnlyFailed())
}

// mayBeDenied includes a reset, because a server closes the connections of a caller that has no access at all.
func mayBeDenied(r *tappb.Request) bool {
	return r.GetStatus() == http.StatusForbidden || r.GetGrpcStatus() == codes.PermissionDenied.String() ||
		r.GetSide() == Client && r.GetFailure() == "upstream_reset_before_response_started" && r.GetRegion() != ""
}

// explainDenial returns the access rule that refuses a request, or "" if the program has refused it itself. Envoy
// enforces all policies as one compiled table, and cannot tell. sentTLS says that a client has shown its identity.
func (s *session) explainDenial(r *tappb.Request, sentTLS bool, called catalog.ServiceName, to server) string {
	if r.GetSide() == Server && r.GetFailure() == "" {
		return ""
	}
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
