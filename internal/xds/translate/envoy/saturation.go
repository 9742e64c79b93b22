package envoy

import (
	"cmp"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/xds/ir"
)

// GaugeBreaker makes Envoy send the gauges of a cluster with a circuit breaker, if they are needed. breaker may be nil.
func (a Observer) GaugeBreaker(c *clusterv3.Cluster, breaker *traffic.CircuitBreaker) {
	if limits := ir.LimitsOf(breaker); a.Saturation && limits.NeedGauges(c.GetName()) {
		c.AltStatName = cmp.Or(c.GetAltStatName(), c.GetName()) + limits.Suffix()
	}
}
