package xdsserver

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	alsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/mesh/sidecarxds"
	"github.com/federator/federator/peering/throttle"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/telemetry/endpointload"
	"github.com/federator/federator/telemetry/envoyoverload"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/telemetry/failedopen"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/telemetry/tap"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/presence"
	"github.com/federator/federator/xds/translate"
)

// Config is what a [Server] works with.
type Config struct {
	Self        catalog.Replica
	TrustDomain string
	Zone        string // of DNS, for the long names of services
	Catalog     *catalog.Catalog
	Log         *slog.Logger
	Metrics     prometheus.Registerer
	// GatewayNamespace is the namespace in the SPIFFE ID of this replica's gateways. If it is empty, no
	// stream gets the role of a gateway.
	GatewayNamespace string
	// Local describes the Services and pods of the replica's cluster. If it is nil, only machines get a sidecar.
	Local sidecar.Directory
	// PodZone locates the pods and nodes of the replica's Kubernetes cluster. It may be nil.
	PodZone func(netip.Addr) (zone string, inside bool)
	// External has the external services of sidecars. It may be nil.
	External *external.Directory
	// Ingress has the Gateways of the Gateway API. If it is nil, no ingress gateway is served.
	Ingress ingress.Directory
	// SyncIngress returns when Ingress has what the catalog had before the call. It may be nil.
	SyncIngress func()
	// Register adds further gRPC services to the port; see [CallerOf].
	Register []func(grpc.ServiceRegistrar)
	// ServerOptions are added to those of the gRPC server.
	ServerOptions []grpc.ServerOption
	// Refused is called for each rejection that is logged. It may be nil, and must not block.
	Refused func(client identity.ID, message string)
	// Reported is called for each load report that has entries. It may be nil, and must not block.
	Reported func(lrs.Report)
	// Signals is the same for the golden signals of Envoys. It may keep the strings of a report, but not its rows or histograms.
	Signals func(signals.Report)
}

// Server serves xDS.
type Server struct {
	Config
	// Plaintext has the callers that reach sidecars in plaintext.
	Plaintext *sidecarxds.PlaintextLog
	// Taps samples the requests that its Envoys see.
	Taps *tap.Hub
	// Sidecars knows those that have lost their stream.
	Sidecars presence.Table
	// OverloadedEnvoys has those that have just reported an overload.
	OverloadedEnvoys envoyoverload.Table
	// SkippedProcessors has those without which gateways have just passed requests on.
	SkippedProcessors failedopen.Table
	// EndpointLoad counts the requests of its Envoys to single endpoints.
	EndpointLoad *endpointload.Counter

	view     *ir.View
	machines *machinecatalog.Catalog
	gateways *pinnedGateways
	cache    *cache
	quota    quota
	metrics  *metrics
	arrivals *throttle.Table
	warnings *rate.Limiter
	readers  sync.WaitGroup

	fallbackWarning sync.Once

	loads         *lrs.Server
	signals       *envoystats.Reader
	gatewayEvents *inbox
	facts         atomic.Pointer[RegionFacts]

	mu      sync.Mutex
	clients map[*client]bool
	streams uint64 // ever
	// dialed has the latest service addresses that the sidecars of each identity have requested.
	dialed map[string][]string
}

// New returns a server that is ready to [Server.Serve].
func New(c Config) *Server {
	v := ir.NewView(c.Catalog, c.TrustDomain)
	v.External = c.External
	s := &Server{
		Config: c, view: v, cache: newCache(v), quota: quota{by: map[string]int{}}, metrics: newMetrics(c.Metrics),
		arrivals: throttle.New(streamRate, streamBurst, 4096, time.Now), warnings: rate.NewLimiter(rate.Every(time.Second), 20),
		clients: map[*client]bool{}, gatewayEvents: newInbox(), dialed: map[string][]string{},
	}
	if c.Local != nil {
		v.Local = ir.NewLocalView(c.Local, c.TrustDomain)
	}
	s.gateways = &pinnedGateways{Directory: c.Ingress, pinned: map[traffic.Name]*ingress.Gateway{}}
	s.machines = machinecatalog.New(c.Catalog)
	s.Plaintext = sidecarxds.NewPlaintextLog(c.Local, s.machines)
	reporters := &ingress.Reporters{Directory: c.Ingress}
	s.Taps = tap.NewHub(tap.Config{View: v, Gateways: reporters, Region: c.Self.Region, Changed: s.tapsChanged, Envoys: s.countTappable})
	s.loads = lrs.New(v, c.Zone, s.report)
	s.EndpointLoad = s.loads.Endpoints
	s.signals = envoystats.NewReader(v, reporters)
	refusals := cause.NewLog(c.Log)
	s.Signals = func(r signals.Report) {
		refusals.Note(r, time.Now())
		s.Taps.ReceiveSignals(r, time.Now())
		if c.Signals != nil {
			c.Signals(r)
		}
	}
	return s
}

func (s *Server) report(r lrs.Report) {
	if s.Reported != nil {
		s.Reported(r)
	}
	if refusals := r.Refusals(); len(refusals.Rows) > 0 {
		s.Signals(refusals)
	}
}

// rampTick is how often ramps that are due are stepped.
const rampTick = 100 * time.Millisecond

// Serve serves the listener, whose connections are of type [Conn], until ctx ends. It may be
// called once.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	watch := s.Catalog.Watch()
	defer watch.Close()
	changes := &follower{server: s, catalog: watch}
	var ingressChanges <-chan struct{}
	if s.Ingress != nil {
		changes.gateways = s.Ingress.Watch()
		defer changes.gateways.Close()
		ingressChanges = changes.gateways.Changed()
	}
	changes.update(false)
	server := s.newGRPC()
	defer s.readers.Wait()
	defer server.Stop() // streams never end by themselves, and clients keep what they have
	failed := make(chan error, 1)
	s.readers.Go(func() { failed <- server.Serve(l) })
	review := rate.Sometimes{Interval: lrs.ReviewPaceEvery - rampTick/2} // ticks may be early
	var localChanges <-chan struct{}
	if s.Local != nil {
		localChanges = s.Local.Changed()
	}
	for tick := wait.NextPoll(ctx, rampTick); ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		case <-watch.Changed():
			changes.update(false)
		case <-localChanges:
			s.cache.invalidate(s.view.Local.Take(s.Local.Take(), time.Now()))
		case <-s.External.Changed():
			s.cache.invalidate(s.view.TakeExternal())
		case <-ingressChanges:
			changes.update(true)
		case <-tick:
			tick = wait.NextPoll(ctx, rampTick)
			s.cache.invalidate(s.view.StepRamps(time.Now()))
			s.cache.invalidate(s.view.Local.Expire(time.Now()))
			s.cache.invalidate(ir.LookupTopics(s.machines.Expire(time.Now())))
			review.Do(func() { s.loads.Review(time.Now()) })
		}
	}
}

func (s *Server) newGRPC() *grpc.Server {
	options := []grpc.ServerOption{
		grpc.Creds(connCredentials{insecure.NewCredentials()}), grpc.WaitForHandlers(true), grpc.ConnectionTimeout(5 * time.Second),
		grpc.MaxRecvMsgSize(maxRequestBytes), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(16 << 10),
		envoystats.ServerCodec(),
		grpc.ReadBufferSize(0), // TLS below has one
		// To size its windows dynamically, gRPC would answer every load report with a ping.
		// It also sends an update after each quarter of a stream's window, so a whole report of golden signals must fit into that.
		grpc.StaticStreamWindowSize(256 << 10), grpc.StaticConnWindowSize(1 << 20),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second, MaxConnectionAge: maxConnectionAge, MaxConnectionAgeGrace: 10 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
	server := grpc.NewServer(append(options, s.ServerOptions...)...)
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, ads{s})
	lrsv3.RegisterLoadReportingServiceServer(server, loadReporting{s})
	alsv3.RegisterAccessLogServiceServer(server, plaintextLog{s})
	server.RegisterService(envoystats.Service(s.receiveSignals), nil)
	server.RegisterService(s.tapService(), nil)
	meshpb.RegisterNamesServer(server, newNameService(s))
	for _, register := range s.Register {
		register(server)
	}
	return server
}

func (s *Server) take(ch catalog.Changes) {
	changed, all := s.view.Take(ch, time.Now())
	maps.Copy(changed, ir.LookupTopics(s.machines.Apply(ch)))
	s.cache.invalidate(changed)
	if all {
		for _, c := range s.connected() {
			c.inbox.wake()
		}
	}
}

// Ramp returns the current ramp factors of a service, or nil if no locality is ramping up.
func (s *Server) Ramp(name catalog.ServiceName) locality.Factors { return s.view.Ramp(name) }

func (s *Server) admit(conn Conn, delta bool) (*client, error) {
	id, _ := conn.Peer()
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // without one it is placed by its bootstrap
	if !s.arrivals.Allow(throttle.Key(from.Addr())) {
		return nil, status.Errorf(codes.ResourceExhausted, "expected at most %d new streams a second from %s; try again later", streamRate, from.Addr())
	}
	c := &client{
		server: s, from: from, since: time.Now(), delta: delta, inbox: newInbox(), issuer: issuerOf(conn), revocations: revocations{},
		Client: translate.Client{Zone: s.Zone, Identity: id.String(), Address: from.Addr().Unmap()},
	}
	c.role = basicRole{c}
	c.runtime.due = newInbox()
	for k := range translate.Kinds {
		c.subscriptions[k] = newSubscription()
	}
	if err := c.charge(0); err != nil {
		return nil, err
	}
	s.metrics.clients.Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.streams++
	c.number, s.clients[c] = s.streams, true
	return c, nil
}

func (s *Server) removeClient(c *client) {
	c.close()
	s.metrics.clients.Dec()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, c)
	if !s.quota.inUse(c.Identity) {
		delete(s.dialed, c.Identity)
	}
	if c.Identity == s.GatewayIdentity() {
		s.gatewayEvents.wake()
	}
}

func (s *Server) connected() []*client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Keys(s.clients), oldestFirst)
}

// Conn is a connection whose other end has proven its identity.
type Conn interface {
	net.Conn
	Peer() (identity.ID, bool)
}

// issuerOf returns the region whose CA has signed the peer's certificate, if the connection can tell.
func issuerOf(conn Conn) string {
	if signed, ok := conn.(interface{ Issuer() string }); ok {
		return signed.Issuer()
	}
	return ""
}

// connCredentials passes each authenticated [Conn] through gRPC to its streams.
type connCredentials struct {
	credentials.TransportCredentials
}

type authInfo struct {
	conn Conn
	// signals limits the golden signals of the connection.
	signals *rate.Limiter
	// watched is conn as gRPC uses it.
	watched *watchedConn
}

func (authInfo) AuthType() string { return "mtls" }

func (connCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if conn, ok := raw.(Conn); ok {
		if _, known := conn.Peer(); known {
			watched := &watchedConn{Conn: conn}
			return watched, authInfo{conn, newSignalsLimiter(), watched}, nil
		}
	}
	return nil, nil, errors.New("expected a connection with an authenticated peer")
}

func authOf(ctx context.Context) authInfo {
	p, _ := peer.FromContext(ctx)
	return p.AuthInfo.(authInfo)
}

func connOf(ctx context.Context) Conn { return authOf(ctx).conn }

// CallerOf returns the identity of the workload that has made a call to a service of [Config.Register].
func CallerOf(ctx context.Context) identity.ID {
	id, _ := connOf(ctx).Peer()
	return id
}
