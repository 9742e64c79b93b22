package kube

import (
	"maps"
	"time"

	"golang.org/x/time/rate"
)

// WriteLimiter limits the rate of changes for the cluster and for each namespace, so that one
// namespace cannot use up the cluster's budget.
type WriteLimiter struct {
	all   *rate.Limiter
	every time.Duration // of one namespace, after a burst
	burst int
	of    map[string]*rate.Limiter
}

// NewWriteLimiter takes the interval and burst for the cluster, and then those for each namespace, where an interval of 0 is no limit.
func NewWriteLimiter(allEvery time.Duration, allBurst int, every time.Duration, burst int) *WriteLimiter {
	return &WriteLimiter{all: rate.NewLimiter(rate.Every(allEvery), allBurst), every: every, burst: burst, of: map[string]*rate.Limiter{}}
}

// Allows reports whether the users of a namespace may make a change now.
func (a *WriteLimiter) Allows(namespace string, now time.Time) bool {
	one := a.of[namespace]
	return a.all.TokensAt(now) >= 1 && (one == nil || one.TokensAt(now) >= 1)
}

// Take records a change in a namespace.
func (a *WriteLimiter) Take(namespace string, now time.Time) {
	a.all.AllowN(now, 1)
	a.limiterOf(namespace, now).AllowN(now, 1)
}

// Reserve records a change in a namespace, and returns how long it must wait for the namespace's
// limit. The caller applies the cluster's limit with [WriteLimiter.ClusterDelay] and [WriteLimiter.TakeCluster].
func (a *WriteLimiter) Reserve(namespace string, now time.Time) time.Duration {
	return a.limiterOf(namespace, now).ReserveN(now, 1).DelayFrom(now)
}

// ClusterDelay returns how long the next change must wait for the cluster's limit.
func (a *WriteLimiter) ClusterDelay(now time.Time) time.Duration {
	missing := max(0, 1-a.all.TokensAt(now))
	return time.Duration(missing / float64(a.all.Limit()) * float64(time.Second))
}

// TakeCluster records a change in the cluster.
func (a *WriteLimiter) TakeCluster(now time.Time) { a.all.ReserveN(now, 1) }

func (a *WriteLimiter) limiterOf(namespace string, now time.Time) *rate.Limiter {
	if a.of[namespace] == nil {
		maps.DeleteFunc(a.of, func(_ string, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(a.burst) })
		a.of[namespace] = rate.NewLimiter(rate.Every(a.every), a.burst)
	}
	return a.of[namespace]
}
