package gossip

import (
	"testing"
	"time"
)

// The estimate is the minimum of the last 32 samples, so 20 slow samples do not raise it, and 32 do.
func TestRoundTripTimeIgnoresDelayedHeartbeats(t *testing.T) {
	const ms = time.Millisecond
	o := newObserver(NodeName{"london", "a"}, newSimNetwork(anySeed, []string{"eu"}, replicasEach(1)).observers[NodeName{"eu", "r0"}].rules, randomNonce)
	far := NodeName{"virginia", "a"}
	o.setPeers(0, []target{{NodeName: far}})
	now := time.Duration(0)
	measure := func(times int, rtt time.Duration) time.Duration {
		for range times {
			q := o.dispatch(now, 0, o.regions[far.Region].peers[0], 0).request
			o.reply(now+rtt, 0, heartbeatReply{Seq: q.Seq, Nonce: q.Nonce, From: far})
			now += 2 * time.Second
			o.rtts(now)
		}
		return o.regionRTT(far.Region)
	}
	for _, step := range []struct {
		name      string
		times     int
		rtt, want time.Duration
	}{
		{"a slow start", 5, 900 * ms, 900 * ms},
		{"the first good sample", 1, 88 * ms, 88 * ms},
		{"a slightly better one", 1, 76 * ms, 76 * ms},
		{"a burst of delays", 20, 400 * ms, 76 * ms},
		{"a longer route", 32, 120 * ms, 120 * ms},
	} {
		if got := measure(step.times, step.rtt); got != step.want {
			t.Errorf("after %s: expected %s, found %s", step.name, step.want, got)
		}
	}
}
