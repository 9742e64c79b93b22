package loadreport

import (
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// noticeableWait is from when requests without an answer make a row in Top. Earlier their client may just not have
// sent its golden signals yet.
const noticeableWait = goldenInterval

// saturationRates is the saturation of some [Rates].
type saturationRates struct {
	// sum is of periods that may differ, so only its counts and its maxima have a meaning.
	sum signals.Saturation
	// These are mean numbers, and rates a second.
	open, waiting, hanging, queued, connections, saturated float64
	retries, overflows                                     float64
	// reported is true if there is a client, so that the absence of saturation means zero. envoys is true if that also
	// holds for retries and ejections.
	reported, envoys bool
}

// meanOf returns the mean number of requests or connections that were open for so many milliseconds within a period.
func meanOf(millis uint64, period time.Duration) float64 {
	return float64(millis) / 1000 * perSecond(period)
}

func (r *saturationRates) count(s signals.Saturation, period time.Duration) {
	r.add(&saturationRates{
		sum:         s,
		open:        meanOf(s.Open, period),
		waiting:     meanOf(s.Waiting, period),
		hanging:     meanOf(s.Hanging, period),
		queued:      meanOf(s.Queued, period),
		connections: meanOf(s.Connections, period),
		saturated:   meanOf(s.Saturated, period),
		retries:     float64(s.Retries) * perSecond(period),
		overflows:   float64(s.Overflows) * perSecond(period),
	})
}

// noteClient records what is known about a client.
func (r *saturationRates) noteClient(k Key, selected selection) {
	if k.Kind == Mirror {
		return
	}
	r.reported = true
	r.envoys = r.envoys || k.Kind != GRPC && !selected.byEndpoint
}

func (r *saturationRates) add(o *saturationRates) {
	r.sum.Add(o.sum)
	r.open += o.open
	r.waiting += o.waiting
	r.hanging += o.hanging
	r.queued += o.queued
	r.connections += o.connections
	r.saturated += o.saturated
	r.retries += o.retries
	r.overflows += o.overflows
	r.reported = r.reported || o.reported
	r.envoys = r.envoys || o.envoys
}

func (r *saturationRates) longestWait() time.Duration {
	return time.Duration(min(r.sum.LongestWait, 1<<40)) * time.Millisecond
}

// isInUse reports whether there is anything to show.
func (r *saturationRates) isInUse() bool {
	shown := r.sum
	shown.Unreported = 0
	return shown != signals.Saturation{}
}

// encode returns nil if the saturation is unknown. tcp is the mean number of open TCP connections, if there are any.
func (r *saturationRates) encode(tcp *loadpb.TCPRates) *loadpb.Saturation {
	if !r.reported && !r.isInUse() {
		return nil
	}
	out := &loadpb.Saturation{
		OpenRequests:       r.open,
		WaitingRequests:    r.waiting,
		LongestWaitSeconds: r.longestWait().Seconds(),
		HangingRequests:    r.hanging,
		OverflowsPerSecond: r.overflows,
	}
	if r.sum.Pools > 0 {
		out.QueuedRequests = new(r.queued)
	}
	if r.sum.Pools > 0 || tcp != nil {
		out.OpenConnections = new(max(r.connections, tcp.GetOpenConnections())) // both have those of a port of --forward
	}
	if use := r.sum.Fullest; use.Allowed > 0 {
		out.Breaker = &loadpb.BreakerUse{Limit: use.Limit.String(), Used: uint32(use.Used), Allowed: uint32(use.Allowed), Percent: 100 * use.Share()}
	}
	complete := r.envoys && r.sum.Unreported == 0
	if complete || r.sum.Retries > 0 {
		out.RetriesPerSecond = new(r.retries)
	}
	if complete || r.sum.Ejected > 0 {
		out.EjectedEndpoints = new(uint32(r.sum.Ejected))
	}
	return out
}
