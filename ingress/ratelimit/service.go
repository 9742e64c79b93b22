package ratelimit

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/ratelimitpb"
	"github.com/federator/federator/internal/wait"
)

const (
	// maxDescriptors is more than the limits of all policies of a rule.
	maxDescriptors = 256
	// ownerTimeout is how long a replica waits for another. Envoy waits longer.
	ownerTimeout = 200 * time.Millisecond
)

// Gateways is a part of [ingress.Directory].
type Gateways interface {
	Ready() bool
	Gateway(name traffic.Name) *ingress.Gateway
}

// Config is what a [Service] works with.
type Config struct {
	// Self is the name of this replica.
	Self     string
	Region   Region
	Gateways Gateways
	// ServerLimits returns the rate limits of a service if an identity is that of one of its servers.
	ServerLimits func(service traffic.Name, server identity.ID) []traffic.RateLimit
	// Caller returns the identity that made a call.
	Caller  func(context.Context) identity.ID
	Metrics prometheus.Registerer
}

// Service answers Envoys, and owns some of the region's counters.
type Service struct {
	Config
	ratelimitpb.UnimplementedCountersServer
	counters *counters
	owners   owners
	policies *policyIndex
	metrics  *metrics
}

// New returns a service that is ready to be registered.
func New(c Config) *Service {
	s := &Service{Config: c, counters: newCounters(maxCounters), owners: owners{self: c.Self, region: c.Region}}
	s.policies = &policyIndex{gateways: c.Gateways, byGateway: map[traffic.Name]*gatewayPolicies{}}
	s.metrics = newMetrics(c.Metrics, s.counters)
	return s
}

// Run frees what has expired, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	defer s.owners.close()
	for wait.Poll(ctx, time.Second) {
		s.counters.expire(time.Now())
		s.policies.prune(time.Now())
	}
	return nil
}

// RegisterForEnvoys adds Envoy's rate limit service, with [ratelimitpb.EnvoyRequest] in place of its request.
func (s *Service) RegisterForEnvoys(server grpc.ServiceRegistrar) {
	handle := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request := new(ratelimitpb.EnvoyRequest)
		if err := decode(request); err != nil {
			return nil, err
		}
		return s.shouldRateLimit(ctx, s.Caller(ctx), request)
	}
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: rlsv3.RateLimitService_ServiceDesc.ServiceName,
		Methods:     []grpc.MethodDesc{{MethodName: "ShouldRateLimit", Handler: handle}},
	}, nil)
}

func (s *Service) shouldRateLimit(ctx context.Context, caller identity.ID, r *ratelimitpb.EnvoyRequest) (*rlsv3.RateLimitResponse, error) {
	if n := len(r.GetDescriptors()); n > maxDescriptors {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d descriptors, found %d", maxDescriptors, n)
	}
	if r.GetDomain() == traffic.GatewayDomain && !s.policies.ready() {
		return nil, status.Error(codes.Unavailable, "this replica has not read the Gateways yet")
	}
	batches := s.batches(caller, r)
	charged, err := s.chargeAll(ctx, batches)
	retryAfter := time.Duration(charged.GetRetryAfterSeconds()) * time.Second
	response := &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK, ResponseHeadersToAdd: quotaHeaders(charged.GetQuota())}
	switch {
	case err != nil:
		return nil, err
	case len(batches) == 0:
		// Most likely the policy has just changed, and either the Envoy or this replica does not know it yet.
		s.metrics.unknown.Inc()
	case retryAfter == 0:
		s.metrics.allowed.Inc()
	default:
		s.metrics.limited.Inc()
		over := &rlsv3.RateLimitResponse_DescriptorStatus{Code: rlsv3.RateLimitResponse_OVER_LIMIT, DurationUntilReset: durationpb.New(retryAfter)}
		response.OverallCode = over.GetCode()
		response.Statuses = []*rlsv3.RateLimitResponse_DescriptorStatus{over}
	}
	return response, nil
}

// batch has the charges of one policy.
type batch struct {
	policy string
	*ratelimitpb.ChargeRequest
}

// batches returns the charges of a request, with the last policy first. That is the narrowest, and the most likely to refuse.
func (s *Service) batches(caller identity.ID, r *ratelimitpb.EnvoyRequest) (batches []batch) {
	for _, d := range slices.Backward(r.GetDescriptors()) {
		ref, values := readDescriptor(r.GetDomain(), d)
		l, applies := s.find(caller, ref)
		if !applies {
			continue
		}
		i := slices.IndexFunc(batches, func(b batch) bool { return b.policy == l.policy })
		if i < 0 {
			i = len(batches)
			batches = append(batches, batch{l.policy, &ratelimitpb.ChargeRequest{Namespace: l.namespace}})
		}
		charge := l.charge(values)
		if !slices.ContainsFunc(batches[i].Charges, func(c *ratelimitpb.Charge) bool { return c.GetLimit() == charge.GetLimit() }) {
			batches[i].Charges = append(batches[i].Charges, charge)
		}
	}
	return batches
}

func readDescriptor(domain string, d *ratelimitpb.EnvoyDescriptor) (ref reference, values [][]byte) {
	ref.domain = domain
	for _, entry := range d.GetEntries() {
		switch entry.GetKey() {
		case traffic.DescriptorPolicy:
			ref.policy = string(entry.GetValue())
		case traffic.DescriptorLimit:
			ref.limit = string(entry.GetValue())
		case traffic.DescriptorTier:
			ref.tier = string(entry.GetValue())
		default:
			values = append(values, entry.GetValue())
		}
	}
	return ref, values
}

func (l limit) charge(values [][]byte) *ratelimitpb.Charge {
	name := l.policy + " " + l.name
	hash := sha256.New()
	for _, part := range append([][]byte{[]byte(name)}, values...) {
		hash.Write(binary.AppendUvarint(nil, uint64(len(part))))
		hash.Write(part)
	}
	return &ratelimitpb.Charge{
		Limit:         name,
		Counter:       hash.Sum(nil)[:len(counterKey{})],
		Requests:      l.requests,
		PeriodSeconds: uint32(l.period.Seconds()),
		Report:        l.report,
	}
}

// chargeAll charges all policies or none, so that a client that exceeds its own limit uses up no shared one.
func (s *Service) chargeAll(ctx context.Context, batches []batch) (*ratelimitpb.ChargeResponse, error) {
	var failed []*sibling
	var quota *ratelimitpb.Quota
	for i, b := range batches {
		response, err := s.chargeAtOwner(ctx, b, &failed)
		if err != nil {
			return nil, err
		}
		if response.GetRetryAfterSeconds() > 0 {
			for _, charged := range batches[:i] {
				charged.Refund = true
				_, _ = s.chargeAtOwner(ctx, charged, &failed) // it fails only if Envoy has stopped waiting
			}
			return response, nil
		}
		quota = tighter(quota, response.GetQuota())
	}
	return &ratelimitpb.ChargeResponse{Quota: quota}, nil
}

// chargeAtOwner skips and extends the replicas that have failed this request. Envoy would not wait for several timeouts.
func (s *Service) chargeAtOwner(ctx context.Context, b batch, failed *[]*sibling) (*ratelimitpb.ChargeResponse, error) {
	for _, owner := range s.owners.before(time.Now(), b.policy) {
		if slices.Contains(*failed, owner) {
			continue
		}
		client := s.owners.connect(ctx, time.Now(), owner)
		if client == nil {
			continue
		}
		call, cancel := context.WithTimeout(ctx, ownerTimeout)
		response, err := client.Charge(call, b.ChargeRequest)
		cancel()
		if deadline, has := ctx.Deadline(); ctx.Err() != nil || has && !time.Now().Before(deadline) {
			// A caller that hangs up must not be able to move the counters to another replica.
			return nil, status.Error(codes.Canceled, "the caller has stopped waiting")
		}
		s.owners.noteResult(time.Now(), owner, err)
		if err == nil {
			return response, nil
		}
		s.metrics.ownerFailures.Inc()
		*failed = append(*failed, owner)
	}
	return s.Charge(ctx, b.ChargeRequest)
}

// Charge implements [ratelimitpb.CountersServer].
func (s *Service) Charge(_ context.Context, r *ratelimitpb.ChargeRequest) (*ratelimitpb.ChargeResponse, error) {
	invalid := func(c *ratelimitpb.Charge) bool { return len(c.GetCounter()) != len(counterKey{}) }
	if len(r.GetCharges()) > maxDescriptors || slices.ContainsFunc(r.GetCharges(), invalid) {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d charges, with counters of %d bytes", maxDescriptors, len(counterKey{}))
	}
	if r.GetRefund() {
		s.counters.refund(r.GetCharges())
		return &ratelimitpb.ChargeResponse{}, nil
	}
	now := time.Now()
	retryAfter := s.counters.charge(now, r.GetNamespace(), r.GetCharges())
	return &ratelimitpb.ChargeResponse{RetryAfterSeconds: wholeSeconds(retryAfter), Quota: s.counters.quota(now, r.GetCharges())}, nil
}

// Feature returns what a replica runs and serves for regional rate limits.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Run:               []func(context.Context) error{s.Run},
		Register:          func(server grpc.ServiceRegistrar) { ratelimitpb.RegisterCountersServer(server, s) },
		RegisterForEnvoys: s.RegisterForEnvoys,
	}
}
