package translate

import (
	"math"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	faultcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/fault/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// ConfigureFilter sets the configuration of an HTTP filter for a route or a virtual host.
func ConfigureFilter(configs *map[string]*anypb.Any, filter string, config proto.Message) {
	if *configs == nil {
		*configs = map[string]*anypb.Any{}
	}
	(*configs)[filter] = Pack(config)
}

func OptionalDuration(d *traffic.Duration) *durationpb.Duration {
	if d == nil {
		return nil
	}
	return durationpb.New(time.Duration(*d))
}

func DurationOr(d *traffic.Duration, fallback time.Duration) *durationpb.Duration {
	if d == nil {
		return durationpb.New(fallback)
	}
	return OptionalDuration(d)
}

func NumberOr(n *uint32, fallback uint32) *wrapperspb.UInt32Value {
	if n == nil {
		return wrapperspb.UInt32(fallback)
	}
	return wrapperspb.UInt32(*n)
}

// DefaultRetries applies if a policy lists status codes and no number of attempts.
const DefaultRetries = 2

// GRPCConditions spells gRPC codes as xDS does: DEADLINE_EXCEEDED is "deadline-exceeded".
func GRPCConditions(r *traffic.Retry) []string {
	return lists.Map(r.GRPCCodes, func(code string) string { return strings.ReplaceAll(strings.ToLower(code), "_", "-") })
}

// RetryBackoff never returns a maximum below the base, which Envoy would reject. The two can come
// from different objects, because a rule's backoff overrides that of a policy.
func RetryBackoff(r *traffic.Retry) *routev3.RetryPolicy_RetryBackOff {
	base := r.BaseBackoff()
	longest := max(base, DurationOr(r.MaxBackoff, 10*base).AsDuration())
	return &routev3.RetryPolicy_RetryBackOff{BaseInterval: durationpb.New(base), MaxInterval: durationpb.New(longest)}
}

// The defaults of a policy's outlier detection and retry budget.
const (
	defaultOutlierInterval     = 10 * time.Second
	defaultBaseEjectionTime    = 30 * time.Second
	defaultOutlierMinRequests  = 10
	maxEjectionTimeFactor      = 10
	DefaultMinRetryConcurrency = 3
)

// ApplyOutlierDetection sets the fields that both gRPC and Envoy read.
func ApplyOutlierDetection(d *clusterv3.OutlierDetection, o *traffic.OutlierDetection) {
	d.Interval = DurationOr(o.Interval, defaultOutlierInterval)
	d.BaseEjectionTime = DurationOr(o.BaseEjectionTime, defaultBaseEjectionTime)
	d.MaxEjectionTime = durationpb.New(maxEjectionTimeFactor * d.GetBaseEjectionTime().AsDuration())
	d.MaxEjectionPercent = NumberOr(o.MaxEjectionPercent, 100)
	if o.FailurePercentage != nil {
		d.FailurePercentageThreshold, d.EnforcingFailurePercentage = wrapperspb.UInt32(*o.FailurePercentage), wrapperspb.UInt32(100)
		d.FailurePercentageRequestVolume = NumberOr(o.MinRequests, defaultOutlierMinRequests)
		d.FailurePercentageMinimumHosts = wrapperspb.UInt32(1) // by default a locality with fewer than five is never judged
	}
}

const FaultFilter = "fault"

// HTTPFault is the same for gRPC and Envoy.
func HTTPFault(f *traffic.Fault) *faultv3.HTTPFault {
	out := &faultv3.HTTPFault{}
	if d := f.Delay; d != nil {
		out.Delay = &faultcommonv3.FaultDelay{
			FaultDelaySecifier: &faultcommonv3.FaultDelay_FixedDelay{FixedDelay: OptionalDuration(&d.FixedDelay)},
			Percentage:         faultShare(d.Percentage),
		}
	}
	if a := f.Abort; a != nil {
		out.Abort = &faultv3.FaultAbort{ErrorType: &faultv3.FaultAbort_HttpStatus{HttpStatus: a.HTTPStatus}, Percentage: faultShare(a.Percentage)}
		if a.GRPCStatus != "" {
			out.Abort.ErrorType = &faultv3.FaultAbort_GrpcStatus{GrpcStatus: traffic.GRPCStatusCode(a.GRPCStatus)}
		}
	}
	return out
}

func faultShare(percentage float64) *typev3.FractionalPercent {
	return &typev3.FractionalPercent{Numerator: uint32(math.Round(percentage * 10_000)), Denominator: typev3.FractionalPercent_MILLION}
}
