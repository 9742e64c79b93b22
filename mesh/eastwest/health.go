package eastwest

import (
	"cmp"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// probeEvery is the interval of probes. Path probes slow down to stay within one per
	// pathProbeSpacing, but not beyond maxProbeEvery.
	probeEvery       = 500 * time.Millisecond
	pathProbeSpacing = 10 * time.Millisecond
	maxProbeEvery    = 5 * time.Second
	// probeTimeout is the timeout of a probe without any travel time. Two round-trip times are
	// added, at most maxTravelTime. A distance that was not measured counts as unknownRTT.
	probeTimeout  = time.Second
	maxTravelTime = 2 * time.Second
	unknownRTT    = 150 * time.Millisecond
	// A target is down after downAfter failed probes in a row. One that took probeTimeout or more counts twice.
	downAfter = 4
	// upAfter is the number of successes in a row after which a target is used again.
	upAfter = 3
)

// outcome is the result of one probe.
type outcome uint8

const (
	succeeded outcome = iota
	draining
	failed
)

// health is the state of a gateway or of a path through it. A path is never draining.
type health struct {
	// state is empty until the probes have shown one.
	state catalog.GatewayState
	// used is set once the target has answered. Until then a single success makes it ready.
	used bool
	// drained is set if the last answer said that the gateway is draining.
	drained bool

	successes, failures int
}

// fold returns the health after a probe that took the given time.
func (h health) fold(o outcome, took time.Duration) health {
	switch o {
	case draining:
		return health{state: catalog.GatewayDraining, used: true, drained: true}
	case succeeded:
		next := health{state: h.state, used: true, successes: min(h.successes+1, upAfter)}
		if !h.used || next.successes == upAfter {
			next.state = catalog.GatewayReady
		}
		return next
	}
	h.successes = 0
	h.failures += 1 + int(min(took/probeTimeout, 1))
	if h.failures >= downAfter {
		h.state = catalog.GatewayUnreachable
	}
	return h
}

// changing reports whether the last probe contradicted the state, or there is no state yet.
func (h health) changing() bool {
	return h.state == "" || (h.state == catalog.GatewayReady) == (h.failures > 0)
}

// pathInterval returns the interval between the probes of a steady path, if there are so many paths.
func pathInterval(paths int) time.Duration {
	return min(max((time.Duration(paths)*pathProbeSpacing).Round(probeEvery), probeEvery), maxProbeEvery)
}

// timeoutFor returns the timeout of a probe that travels over the given round-trip times. Zero
// stands for one that is unknown.
func timeoutFor(rtts ...time.Duration) time.Duration {
	var travel time.Duration
	for _, rtt := range rtts {
		rtt = cmp.Or(rtt, unknownRTT)
		travel += 2 * rtt
	}
	return probeTimeout + min(travel, maxTravelTime)
}
