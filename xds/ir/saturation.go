package ir

import (
	"fmt"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Envoy sends a gauge with every report once it has used it, even while it is zero. So the gauges of a cluster are sent
// only where load reports cannot tell how full its circuit breaker is. A bootstrap can select statistics only by their
// names, so those of such a cluster end in its limits. That also lets any replica read them without knowing the sender.

// LimitsInfix precedes the [Limits] in the name of a cluster's statistics.
const LimitsInfix = "/limits-"

// The statistics of a cluster that tell its saturation. Printed bootstraps contain these names.
const (
	RetriesStatistic = "upstream_rq_retry"
	EjectedStatistic = "outlier_detection.ejections_active"
	// The others are sent only with a [LimitsInfix].
	RequestsStatistic        = "upstream_rq_total"
	OpenRequestsStatistic    = "upstream_rq_active"
	QueuedRequestsStatistic  = "upstream_rq_pending_active"
	OpenConnectionsStatistic = "upstream_cx_active"
)

// Limits are those of a circuit breaker. Zero stands for no limit.
type Limits struct{ Requests, Connections, Pending uint32 }

// LimitsOf returns the limits of a circuit breaker, which may be nil.
func LimitsOf(b *traffic.CircuitBreaker) Limits {
	if b == nil {
		return Limits{}
	}
	orZero := func(n *uint32) uint32 {
		if n == nil {
			return 0
		}
		return *n
	}
	return Limits{Requests: orZero(b.MaxRequests), Connections: orZero(b.MaxConnections), Pending: orZero(b.MaxPendingRequests)}
}

// NeedGauges reports whether a cluster with these limits has them in the name of its statistics.
func (l Limits) NeedGauges(cluster string) bool {
	return l.Connections+l.Pending > 0 || l.Requests > 0 && HasIngressPolicy(cluster)
}

const limitsFormat = "%d-%d-%d"

// Suffix ends the name of a cluster's statistics.
func (l Limits) Suffix() string {
	return LimitsInfix + fmt.Sprintf(limitsFormat, l.Requests, l.Connections, l.Pending)
}

// ParseLimits returns the limits at the end of the name of a cluster's statistics, or false if it has none.
func ParseLimits(name string) (l Limits, ok bool) {
	_, written, found := strings.Cut(name, LimitsInfix)
	if !found {
		return Limits{}, false
	}
	_, err := fmt.Sscanf(written, limitsFormat, &l.Requests, &l.Connections, &l.Pending)
	return l, err == nil
}

// HasIngressPolicy reports whether a cluster is an ingress gateway's copy with other settings than the service has.
func HasIngressPolicy(cluster string) bool {
	_, variant, _ := strings.Cut(cluster, IngressInfix)
	return strings.Contains(variant, "/policy-")
}
