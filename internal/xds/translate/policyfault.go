package translate

import (
	"math"

	faultcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/fault/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/federator/federator/internal/policy/traffic"
)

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
