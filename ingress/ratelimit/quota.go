package ratelimit

import (
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/internal/api/ratelimitpb"
)

// quota returns the tightest among the charges that ask for theirs, or nil.
func (c *counters) quota(now time.Time, charges []*ratelimitpb.Charge) (tightest *ratelimitpb.Quota) {
	for _, charge := range charges {
		if charge.GetReport() {
			tightest = tighter(tightest, c.quotaOf(now, charge))
		}
	}
	return tightest
}

func (c *counters) quotaOf(now time.Time, charge *ratelimitpb.Charge) *ratelimitpb.Quota {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &ratelimitpb.Quota{Requests: charge.GetRequests(), Remaining: charge.GetRequests(), ResetSeconds: charge.GetPeriodSeconds()}
	if found := c.all[counterKey(charge.GetCounter())]; found != nil && now.Before(found.end) {
		q.Remaining -= min(found.used, q.Remaining)
		q.ResetSeconds = wholeSeconds(found.end.Sub(now))
	}
	return q
}

// wholeSeconds rounds up, so that a client that waits for that long is served.
func wholeSeconds(d time.Duration) uint32 { return uint32((d + time.Second - 1) / time.Second) }

// tighter returns the quota with fewer requests left, or else the one that is reset later. Either may be nil.
func tighter(a, b *ratelimitpb.Quota) *ratelimitpb.Quota {
	switch {
	case a == nil:
		return b
	case b == nil, a.Remaining < b.Remaining, a.Remaining == b.Remaining && a.ResetSeconds >= b.ResetSeconds:
		return a
	}
	return b
}

// quotaHeaders returns nothing for a nil quota.
func quotaHeaders(q *ratelimitpb.Quota) []*corev3.HeaderValue {
	if q == nil {
		return nil
	}
	number := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	return []*corev3.HeaderValue{
		{Key: "x-ratelimit-limit", Value: number(q.GetRequests())},
		{Key: "x-ratelimit-remaining", Value: number(q.GetRemaining())},
		{Key: "x-ratelimit-reset", Value: number(q.GetResetSeconds())},
	}
}
