package enroll

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/throttle"
	"github.com/federator/federator/peering/token"
)

// Description is the server's public information.
type Description struct {
	TrustDomain              string
	Region, Cluster          string
	Epoch                    uint64
	MinProtocol, MaxProtocol int
	Build                    string
	// TrustList is the signed list in force, and Lineage the lineage; both are public.
	TrustList, Lineage []byte
}

// TokenRecord is the stored form of a token that the region has issued.
type TokenRecord struct {
	// SecretHash is [token.Secret.Hash] of its secret.
	SecretHash []byte
	Expires    time.Time
	// Region and Cluster, if set, restrict where the token is valid.
	Region, Cluster string
	// UsedBy is the key of the replica that it admitted, or zero if it is unused.
	UsedBy identity.KeyID
}

// Admission is a validated join request from a replica that has proven possession of its keys.
type Admission struct {
	TokenID string
	// Replica has the public key of CSR; JoinedAt is not set.
	Replica catalog.Replica
	CSR     []byte
	// Request is the parsed CSR.
	Request *identity.Request
	// IntermediateCSR is used for the region's CA if the joiner creates the region.
	IntermediateCSR []byte
	// Origin is the client's address, for the audit trail.
	Origin string
}

// Renewal is a request for a new certificate, signed with a replica's enrolled key.
type Renewal struct {
	Region, Name string
	CSR          []byte
	// Request is the parsed CSR.
	Request *identity.Request
}

// Backend is the server's interface to the region. Errors that wrap a sentinel of this package
// are sent to the joiner. All others are hidden from it.
type Backend interface {
	Describe() Description
	// Token returns the current record of a token, or false if the ID is unknown.
	Token(ctx context.Context, id string) (TokenRecord, bool, error)
	// Check reports why Admit would fail, without changing anything. A retry with the same key
	// is not a conflict.
	Check(ctx context.Context, a Admission) error
	// Redeem spends the token on the replica's key, in one Raft command that checks expiry and use again. Repeating it with
	// the same key succeeds.
	Redeem(ctx context.Context, a Admission) error
	// Admit admits the replica, or registers the region that it creates. A retry with the same
	// key returns the same admission.
	Admit(ctx context.Context, a Admission) (*pb.EnrollResponse, error)
	// Renew signs a certificate if the key is the one on record for the name.
	Renew(ctx context.Context, r Renewal) (*pb.RenewResponse, error)
	// IssueSVID attests a pod by its token, which it does not keep, and has the pod's
	// certificate signed.
	IssueSVID(ctx context.Context, r SVIDAttempt) (*pb.IssueSVIDResponse, error)
}

// Server serves clients that have no certificate.
type Server struct {
	pb.UnimplementedEnrollmentServer
	// Reports handles the Report call. It may be nil.
	Reports func(context.Context, *pb.ReportRequest) (*pb.ReportResponse, error)
	// Workloads handles the calls of workloads and machines. It may be nil.
	Workloads Workloads
	// XDSAddress tells machines where their sidecars connect; see [pb.HelloResponse].
	XDSAddress string

	backend Backend
	log     *slog.Logger
	now     func() time.Time
	calls   *throttle.Table
}

// The rate limit per address. It is high enough for a rack of machines behind one NAT address.
const (
	callsPerSecond = 5
	callsBurst     = 60
	callers        = 4096 // the number of addresses that are tracked
)

// NewServer returns a server for a backend. now returns the current time.
func NewServer(b Backend, now func() time.Time, log *slog.Logger) *Server {
	return &Server{backend: b, log: log, now: now, calls: throttle.New(callsPerSecond, callsBurst, callers, now)}
}

const maxHelloNonce = 64

// Hello returns the server's time and public information, which a client checks before it sends a secret.
func (s *Server) Hello(ctx context.Context, req *pb.HelloRequest) (*pb.HelloResponse, error) {
	if err := s.checkRateLimit(ctx); err != nil {
		return nil, s.fail(ctx, "hello", err)
	}
	if len(req.GetNonce()) > maxHelloNonce {
		return nil, s.fail(ctx, "hello", fmt.Errorf("%w: a nonce of %d bytes, expected at most %d", ErrInvalid, len(req.GetNonce()), maxHelloNonce))
	}
	d := s.backend.Describe()
	if !req.GetFollows() { // the client does not follow root rotations, and needs no lineage
		d.Lineage = nil
	}
	return &pb.HelloResponse{
		Nonce: req.GetNonce(), Time: timestamppb.New(s.now()),
		TrustDomain: d.TrustDomain, Region: d.Region, Cluster: d.Cluster, Epoch: d.Epoch,
		MinProtocol: uint32(d.MinProtocol), MaxProtocol: uint32(d.MaxProtocol), Build: d.Build,
		TrustList: d.TrustList, Lineage: d.Lineage, XdsAddress: s.XDSAddress,
	}, nil
}

// Enroll redeems a join token and admits a new replica.
func (s *Server) Enroll(ctx context.Context, req *pb.EnrollRequest) (*pb.EnrollResponse, error) {
	resp, err := s.enroll(ctx, req)
	if err != nil {
		return nil, s.fail(ctx, "enroll", err)
	}
	resp.Time = timestamppb.New(s.now())
	s.log.Info("admitted a replica", "region", resp.GetRegion(), "replica", req.GetReplica().GetName(),
		"token", req.GetTokenId(), "founding", resp.GetFounding(), "peer", rpc.Origin(ctx))
	return resp, nil
}

func (s *Server) enroll(ctx context.Context, req *pb.EnrollRequest) (*pb.EnrollResponse, error) {
	if err := s.checkRateLimit(ctx); err != nil {
		return nil, err
	}
	a, err := s.admission(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := s.checkToken(ctx, req.GetSecret(), &a); err != nil {
		return nil, err
	}
	if err := checkRelease("the joining replica "+a.Replica.Name, a.Replica.MaxProtocol); err != nil {
		return nil, err
	}
	if err := s.backend.Check(ctx, a); err != nil {
		return nil, err
	}
	if err := s.backend.Redeem(ctx, a); err != nil {
		return nil, err
	}
	var warnings []string
	var addressTest sync.WaitGroup
	addressTest.Go(func() { warnings = testAddresses(ctx, a.Replica, req.GetTrial()) })
	resp, err := s.backend.Admit(ctx, a)
	addressTest.Wait()
	if err != nil {
		return nil, err
	}
	resp.Warnings = append(resp.Warnings, warnings...)
	return resp, nil
}

// admission validates a join request, except for its secret.
func (s *Server) admission(ctx context.Context, req *pb.EnrollRequest) (Admission, error) {
	r, err := ReplicaFromWire(req.GetReplica())
	if err != nil {
		return Admission{}, err
	}
	csr, err := parseRequests(s.backend.Describe().TrustDomain, req, &r)
	if err != nil {
		return Admission{}, err
	}
	r.PublicKey = csr.SPKI
	return Admission{
		TokenID: req.GetTokenId(), Replica: r, CSR: req.GetCsr(), Request: csr,
		IntermediateCSR: req.GetIntermediateCsr(), Origin: rpc.Origin(ctx),
	}, nil
}

// checkToken reveals nothing about a token to a caller without its secret. It takes the same
// time whether or not the token exists.
func (s *Server) checkToken(ctx context.Context, secret []byte, a *Admission) error {
	t, known, err := s.backend.Token(ctx, a.TokenID)
	if err != nil {
		return err
	}
	if !secretMatches(secret, t.SecretHash) || !known {
		return ErrUnknownToken
	}
	if t.UsedBy == a.Request.KeyID() {
		return nil // a retry succeeds even after the token has expired
	}
	if !t.UsedBy.IsZero() {
		return ErrReused
	}
	if now := s.now(); !now.Before(t.Expires) {
		return fmt.Errorf("%w (it expired at %s, and the server's time is %s)", ErrExpired, formatTime(t.Expires), formatTime(now))
	}
	if (t.Region != "" && t.Region != a.Replica.Region) || (t.Cluster != "" && t.Cluster != a.Replica.Cluster) {
		return fmt.Errorf("%w: it is for region %q and cluster %q (empty means any)", ErrRestricted, t.Region, t.Cluster)
	}
	return nil
}

func secretMatches(secret, hash []byte) bool {
	var s token.Secret
	lengthMatches := subtle.ConstantTimeEq(int32(len(secret)), int32(len(s)))
	copy(s[:], secret)
	if len(hash) != sha256.Size {
		hash = make([]byte, sha256.Size) // an unknown token has no hash; compare anyway, to take the same time
	}
	return s.Matches(hash) && lengthMatches == 1
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Renew issues a certificate to a replica whose own has expired.
func (s *Server) Renew(ctx context.Context, req *pb.RenewRequest) (*pb.RenewResponse, error) {
	resp, err := s.renew(ctx, req)
	if err != nil {
		return nil, s.fail(ctx, "renew", err)
	}
	resp.Time = timestamppb.New(s.now())
	return resp, nil
}

func (s *Server) renew(ctx context.Context, req *pb.RenewRequest) (*pb.RenewResponse, error) {
	if err := s.checkRateLimit(ctx); err != nil {
		return nil, err
	}
	csr, err := parseCSR(s.backend.Describe().TrustDomain, req.GetCsr(), req.GetRegion(), req.GetName())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return s.backend.Renew(ctx, Renewal{Region: req.GetRegion(), Name: req.GetName(), CSR: req.GetCsr(), Request: csr})
}

// Report receives a region's progress with key rotations, for replicas that no longer accept each other's certificates.
func (s *Server) Report(ctx context.Context, req *pb.ReportRequest) (*pb.ReportResponse, error) {
	if s.Reports == nil {
		return s.UnimplementedEnrollmentServer.Report(ctx, req)
	}
	if err := s.checkRateLimit(ctx); err != nil {
		return nil, s.fail(ctx, "report", err)
	}
	resp, err := s.Reports(ctx, req)
	if err != nil {
		return nil, s.fail(ctx, "report", err)
	}
	return &pb.ReportResponse{Trust: resp.GetTrust()}, nil
}

func (s *Server) checkRateLimit(ctx context.Context) error {
	if s.calls.Allow(callerAddr(ctx)) {
		return nil
	}
	return ErrTooMany
}

func callerAddr(ctx context.Context) netip.Addr {
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		if ap, err := netip.ParseAddrPort(p.Addr.String()); err == nil {
			return throttle.Key(ap.Addr())
		}
	}
	return netip.Addr{}
}

// fail converts an error for the response. Internal errors are logged and replaced with a
// generic one.
func (s *Server) fail(ctx context.Context, what string, err error) error {
	if statusErr, ok := ToStatus(err); ok {
		return statusErr
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		statusErr, _ := ToStatus(fmt.Errorf("%w: the region did not answer in time", ErrUnavailable))
		return statusErr
	}
	s.log.Error("enrolment failed", "call", what, "peer", rpc.Origin(ctx), "error", err)
	return status.Error(codes.Internal, "internal error; see the log of the replica that handled the request")
}
