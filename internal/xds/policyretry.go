package xds

import (
	"net/http"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/traffic"
)

// defaultRetries applies if a policy lists status codes and no number of attempts.
const defaultRetries = 2

// grpcRetryPolicy returns nil unless a policy lists gRPC codes. gRPC needs no policy to retry a
// call that no server has received, and rejects one with zero retries.
func grpcRetryPolicy(r *traffic.Retry) *routev3.RetryPolicy {
	if r == nil || len(r.GRPCCodes) == 0 || r.Attempts != nil && *r.Attempts == 0 {
		return nil
	}
	retries := numberOr(r.Attempts, defaultRetries)
	retries.Value = min(retries.GetValue(), traffic.MaxGRPCRetries)
	return &routev3.RetryPolicy{RetryOn: strings.Join(grpcConditions(r), ","), NumRetries: retries, RetryBackOff: retryBackoff(r)}
}

// envoyRetryPolicy modifies and returns the policy of [retryUnsent].
//
// Envoy has one number of retries and one choice of priority for all causes. The five retries in
// ever more distant localities suit only requests that no server has received. On a status code
// they would multiply the load of a failing service, and spread it to every region. So with codes
// the retries stay in their priority, which Envoy leaves when it has ejected the endpoints.
func envoyRetryPolicy(policy *routev3.RetryPolicy, r *traffic.Retry) *routev3.RetryPolicy {
	if r == nil {
		return policy
	}
	policy.RetryBackOff = retryBackoff(r)
	if len(r.Codes) == 0 && len(r.GRPCCodes) == 0 {
		policy.NumRetries = numberOr(r.Attempts, policy.GetNumRetries().GetValue())
		return policy
	}
	conditions := append([]string{policy.GetRetryOn()}, grpcConditions(r)...)
	if len(r.Codes) > 0 {
		conditions = append(conditions, "retriable-status-codes")
	}
	if slices.Contains(r.Codes, http.StatusGatewayTimeout) {
		conditions = append(conditions, "reset") // Envoy treats a try that timed out as a reset
	}
	policy.RetryOn, policy.RetriableStatusCodes = strings.Join(conditions, ","), r.Codes
	policy.NumRetries, policy.RetryPriority = numberOr(r.Attempts, defaultRetries), nil
	return policy
}

// grpcConditions spells gRPC codes as xDS does: DEADLINE_EXCEEDED is "deadline-exceeded".
func grpcConditions(r *traffic.Retry) (conditions []string) {
	for _, code := range r.GRPCCodes {
		conditions = append(conditions, strings.ReplaceAll(strings.ToLower(code), "_", "-"))
	}
	return conditions
}

// retryBackoff never returns a maximum below the base, which Envoy would reject. The two can come
// from different objects, because a rule's backoff overrides that of a policy.
func retryBackoff(r *traffic.Retry) *routev3.RetryPolicy_RetryBackOff {
	base := r.BaseBackoff()
	longest := max(base, durationOr(r.MaxBackoff, 10*base).AsDuration())
	return &routev3.RetryPolicy_RetryBackOff{BaseInterval: durationpb.New(base), MaxInterval: durationpb.New(longest)}
}
