package xds

import (
	"math"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/traffic"
)

// The defaults of a policy's outlier detection and retry budget.
const (
	defaultOutlierInterval     = 10 * time.Second
	defaultBaseEjectionTime    = 30 * time.Second
	defaultOutlierMinRequests  = 10
	maxEjectionTimeFactor      = 10
	defaultMinRetryConcurrency = 3
)

// applyGRPCClusterPolicy modifies a complete cluster for gRPC. It may use only [clusterSettings].
func applyGRPCClusterPolicy(c *clusterv3.Cluster, policy traffic.Effective) {
	applyGRPCLoadBalancing(c, policy.LoadBalancer)
	if b := policy.CircuitBreaker; b != nil {
		c.CircuitBreakers.Thresholds[0].MaxRequests = numberOr(b.MaxRequests, math.MaxInt32)
	}
	if o := policy.OutlierDetection; o != nil && o.FailurePercentage != nil {
		d := &clusterv3.OutlierDetection{EnforcingSuccessRate: wrapperspb.UInt32(0)} // which is on by default
		applyOutlierDetection(d, o)
		d.MaxEjectionPercent.Value = min(d.GetMaxEjectionPercent().GetValue(), traffic.MaxGRPCEjectionPercent)
		// gRPC ejects above the threshold, and Envoy at it. No endpoint is above 100%.
		d.FailurePercentageThreshold.Value = min(*o.FailurePercentage, 99)
		c.OutlierDetection = d
	}
}

// applyEnvoyClusterPolicy modifies a complete cluster for Envoy. It may use only [clusterSettings].
func applyEnvoyClusterPolicy(c *clusterv3.Cluster, policy traffic.Effective) {
	applyEnvoyLoadBalancing(c, policy.LoadBalancer)
	limits := c.GetCircuitBreakers().GetThresholds()[0]
	if b := policy.CircuitBreaker; b != nil {
		limits.MaxConnections = numberOr(b.MaxConnections, math.MaxInt32)
		limits.MaxPendingRequests = numberOr(b.MaxPendingRequests, math.MaxInt32)
		limits.MaxRequests = numberOr(b.MaxRequests, math.MaxInt32)
	}
	if r := policy.Retry; r != nil && r.Budget != nil {
		limits.RetryBudget = &clusterv3.CircuitBreakers_Thresholds_RetryBudget{
			BudgetPercent:       &typev3.Percent{Value: float64(numberOr(r.Budget.Percent, 0).GetValue())},
			MinRetryConcurrency: numberOr(r.Budget.MinConcurrency, defaultMinRetryConcurrency),
		}
	}
	if o := policy.OutlierDetection; o != nil {
		d := c.GetOutlierDetection() // it keeps ejecting endpoints that refuse connections
		applyOutlierDetection(d, o)
		d.AlwaysEjectOneHost = wrapperspb.Bool(true) // as gRPC does, however small the percentage is
		if o.Consecutive5xxErrors != nil {
			d.Consecutive_5Xx, d.EnforcingConsecutive_5Xx = wrapperspb.UInt32(*o.Consecutive5xxErrors), wrapperspb.UInt32(100)
		}
	}
}

// applyOutlierDetection sets the fields that both gRPC and Envoy read.
func applyOutlierDetection(d *clusterv3.OutlierDetection, o *traffic.OutlierDetection) {
	d.Interval = durationOr(o.Interval, defaultOutlierInterval)
	d.BaseEjectionTime = durationOr(o.BaseEjectionTime, defaultBaseEjectionTime)
	d.MaxEjectionTime = durationpb.New(maxEjectionTimeFactor * d.GetBaseEjectionTime().AsDuration())
	d.MaxEjectionPercent = numberOr(o.MaxEjectionPercent, 100)
	if o.FailurePercentage != nil {
		d.FailurePercentageThreshold, d.EnforcingFailurePercentage = wrapperspb.UInt32(*o.FailurePercentage), wrapperspb.UInt32(100)
		d.FailurePercentageRequestVolume = numberOr(o.MinRequests, defaultOutlierMinRequests)
		d.FailurePercentageMinimumHosts = wrapperspb.UInt32(1) // by default a locality with fewer than five is never judged
	}
}
