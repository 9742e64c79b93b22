package workloadapi

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/svid"
)

const (
	// maxRequest has room for Envoy, which lists all its extensions.
	maxRequest = 256 << 10
	maxStreams = 2 * MaxEntries
	// header is required on every call, to prevent server-side request forgery (Workload Endpoint,
	// section 3).
	header = "workload.spiffe.io"
)

// errStopping ends a stream. It is not Canceled, because clients do not reconnect after that code.
var errStopping = status.Error(codes.Unavailable, "the stream has ended")

// Server answers on one socket.
type Server struct {
	trustDomain string
	entries     []Entry
	agent       Agent
	log         *slog.Logger
	tokens      tokens
	refreshing  *semaphore.Weighted
	onDemand    *rate.Limiter // of refreshes that callers cause

	mu      sync.Mutex
	held    map[identity.ID]*certificate
	bundles *bundles
	changed chan struct{} // is closed by the next change of either
}

// Agent makes the calls to the replicas.
type Agent struct {
	IssueJWT   func(context.Context, *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error)
	GetBundles func(context.Context, *pb.GetBundlesRequest) (*pb.GetBundlesResponse, error)
	// Poll is how often it is asked for bundles; zero means by the own bundle's hint.
	Poll time.Duration
}

// certificate is an SVID with what goes with it, in DER. It never changes.
type certificate struct {
	id           identity.ID
	chain, roots [][]byte
	key          []byte
	notAfter     time.Time
	holder       jwtsvid.Holder
}

// New returns a server that has no certificate yet.
func New(trustDomain string, entries []Entry, agent Agent, log *slog.Logger) *Server {
	return &Server{
		trustDomain: trustDomain, entries: entries, agent: agent, log: log, refreshing: semaphore.NewWeighted(1), onDemand: rate.NewLimiter(rate.Every(5*time.Second), 3),
		held: map[identity.ID]*certificate{}, bundles: &bundles{}, changed: make(chan struct{}),
	}
}

// Put replaces the certificate of an identity.
func (s *Server) Put(id identity.ID, b svid.Bundle) error {
	key, keyErr := identity.MarshalKey(b.Key)
	leaf, err := identity.ParseCertificate(b.Chain[0])
	if err := errors.Join(keyErr, err); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[id] = &certificate{id, b.Sent(), identity.DER(b.Roots), key, leaf.NotAfter, jwtsvid.Holder{Chain: b.Chain, Key: b.Key}}
	s.notify()
	return nil
}

// notify wakes the streams. The caller holds the lock.
func (s *Server) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Serve opens the socket once each entry has a certificate, and answers until ctx ends. It waits
// for the bundles and for a usable path for as long as that takes.
func (s *Server) Serve(ctx context.Context, path string) error {
	if !s.awaitAll(ctx) {
		return nil
	}
	// A first message without the foreign bundles would take them from clients that reconnect.
	if wait.Retry(ctx, s.log, "get the bundles", wait.AnyError, func() error { return s.refresh(ctx) }) != nil {
		return nil // ctx has ended
	}
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	following.Go(func() { s.followBundles(ctx) })
	server := grpc.NewServer(
		grpc.MaxRecvMsgSize(maxRequest), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(16<<10),
		grpc.ConnectionTimeout(5*time.Second), grpc.WaitForHandlers(true), grpc.InTapHandle(admit),
	)
	workload.RegisterSpiffeWorkloadAPIServer(server, service{server: s})
	secretv3.RegisterSecretDiscoveryServiceServer(server, newSecretService(s))
	reflection.Register(server)
	defer server.Stop()
	defer context.AfterFunc(ctx, server.Stop)()
	return s.keepListening(ctx, server, path)
}

func (s *Server) awaitAll(ctx context.Context) bool {
	for {
		s.mu.Lock()
		held, changed := len(s.held), s.changed
		s.mu.Unlock()
		if held == len(s.entries) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// admit judges a call by its headers, before its request is read. Envoy's configurations for SDS do not set the header.
func admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	isSDS := call.FullMethodName == secretv3.SecretDiscoveryService_StreamSecrets_FullMethodName
	if !isSDS && !slices.Equal(call.Header.Get(header), []string{"true"}) {
		return nil, status.Errorf(codes.InvalidArgument, "expected the metadata %s: true", header)
	}
	if from := callerOf(ctx); len(from.identities) == 0 {
		return nil, status.Errorf(codes.PermissionDenied, "no identity for %s; add an entry to the file of \"federator svid serve\", and restart that command", from)
	}
	return ctx, nil
}

func callerOf(ctx context.Context) caller {
	p, _ := peer.FromContext(ctx) // gRPC sets it for every call
	return p.Addr.(caller)
}

// grant holds the certificates and bundles that one caller may receive.
type grant struct {
	certificates []*certificate
	bundles      *bundles
}

// grantOf returns a caller's grant, and a channel that is closed when it may have changed. It fails
// if any certificate has expired: the first is the caller's default, and another must not take its
// place.
func (s *Server) grantOf(c caller) (g grant, changed <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range c.identities {
		held := s.held[id]
		if time.Now().After(held.notAfter) {
			return g, nil, status.Errorf(codes.Unavailable, "the certificate of %s expired at %s; the log of \"federator svid serve\" says why it is not renewed", id, held.notAfter.Format(time.RFC3339))
		}
		g.certificates = append(g.certificates, held)
	}
	g.bundles = s.bundles
	return g, s.changed, nil
}

// domainID is the SPIFFE ID of the trust domain.
func (s *Server) domainID() string { return "spiffe://" + s.trustDomain }
