package translate

import (
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/policy/traffic"
)

// DefaultRetries applies if a policy lists status codes and no number of attempts.
const DefaultRetries = 2

// GRPCConditions spells gRPC codes as xDS does: DEADLINE_EXCEEDED is "deadline-exceeded".
func GRPCConditions(r *traffic.Retry) (conditions []string) {
	for _, code := range r.GRPCCodes {
		conditions = append(conditions, strings.ReplaceAll(strings.ToLower(code), "_", "-"))
	}
	return conditions
}

// RetryBackoff never returns a maximum below the base, which Envoy would reject. The two can come
// from different objects, because a rule's backoff overrides that of a policy.
func RetryBackoff(r *traffic.Retry) *routev3.RetryPolicy_RetryBackOff {
	base := r.BaseBackoff()
	longest := max(base, DurationOr(r.MaxBackoff, 10*base).AsDuration())
	return &routev3.RetryPolicy_RetryBackOff{BaseInterval: durationpb.New(base), MaxInterval: durationpb.New(longest)}
}
