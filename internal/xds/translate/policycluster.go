package translate

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/policy/traffic"
)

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
