package ratelimit

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/internal/api/ratelimitpb"
)

func chargeOf(name string, requests uint32, period time.Duration, value any) *ratelimitpb.Charge {
	return limit{name: name, requests: requests, period: period}.charge([][]byte{fmt.Append(nil, value)})
}

func TestCountersAgreeWithAPlainMap(t *testing.T) {
	type window struct {
		used uint32
		end  time.Time
	}
	rapid.Check(t, func(t *rapid.T) {
		c, windows, now := newCounters(maxCounters), map[string]window{}, time.Unix(0, 0)
		for range rapid.IntRange(1, 200).Draw(t, "requests") {
			now = now.Add(time.Duration(rapid.IntRange(0, 4).Draw(t, "pause")) * 250 * time.Millisecond)
			if rapid.Bool().Draw(t, "sweep") {
				c.expire(now)
			}
			charges := []*ratelimitpb.Charge{
				chargeOf("user", 2, 3*time.Second, rapid.IntRange(0, 3).Draw(t, "user")),
				chargeOf("all", 3, time.Second, ""),
			}
			var want time.Duration
			for _, charge := range charges {
				if w := windows[string(charge.Counter)]; w.used >= charge.Requests {
					want = max(want, w.end.Sub(now))
				}
			}
			if got := c.charge(now, "shop", charges); got != want {
				t.Fatalf("expected to wait for %s, found %s", want, got)
			}
			if want > 0 {
				continue
			}
			for _, charge := range charges {
				w := windows[string(charge.Counter)]
				if !now.Before(w.end) {
					w = window{0, now.Add(time.Duration(charge.PeriodSeconds) * time.Second)}
				}
				windows[string(charge.Counter)] = window{w.used + 1, w.end}
			}
		}
		c.expire(now.Add(3 * time.Second))
		if len(c.all)+len(c.tenants) > 0 {
			t.Fatalf("%d counters of %d namespaces remain", len(c.all), len(c.tenants))
		}
	})
}

func TestTwiceTheRateIsAdmittedAtTheRate(t *testing.T) {
	c, admitted := newCounters(maxCounters), 0
	for i := range 10 * 200 {
		if c.charge(time.UnixMilli(int64(5*i)), "shop", []*ratelimitpb.Charge{chargeOf("all", 100, time.Second, "")}) == 0 {
			admitted++
		}
	}
	if admitted != 10*100 {
		t.Errorf("expected 1000 requests in ten seconds, found %d", admitted)
	}
}

func TestInventedValuesEvictOnlyTheirOwnCounters(t *testing.T) {
	const capacity = 1000
	now := time.Now()
	for what, flood := range map[string]func(i int) (namespace, limit string){
		"many values of one limit":         func(int) (string, string) { return "shop", "by header" },
		"many limits of another namespace": func(i int) (string, string) { return "greedy", fmt.Sprint(i) },
	} {
		c := newCounters(capacity)
		usedUp := func(user int) bool {
			return c.charge(now, "shop", []*ratelimitpb.Charge{chargeOf("user", 1, time.Hour, user)}) > 0
		}
		for user := range 100 {
			usedUp(user)
		}
		for i := range 5 * capacity {
			namespace, limit := flood(i)
			c.charge(now, namespace, []*ratelimitpb.Charge{chargeOf(limit, 1, time.Hour, i)})
		}
		if size, evicted := c.statistics(); size > capacity || size+evicted != 100+5*capacity {
			t.Errorf("%s: found %d counters, and %d evicted ones", what, size, evicted)
		}
		for user := range 100 {
			if !usedUp(user) {
				t.Fatalf("%s: the counter of user %d is gone", what, user)
			}
		}
	}
}
