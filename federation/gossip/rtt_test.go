package gossip

import (
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// The estimate is the minimum of the last 32 samples, so 20 slow samples do not raise it, and 32 do.
func TestRoundTripTimeIgnoresDelayedHeartbeats(t *testing.T) {
	const ms = time.Millisecond
	o := newObserver(NodeName{"london", "a"}, verdict.Standard(), randomNonce)
	far := NodeName{"virginia", "a"}
	o.setPeers(0, []target{{NodeName: far}})
	now := time.Duration(0)
	// measure simulates heartbeats that are answered after rtt, and returns the published estimate.
	const wallNanos = 0 // does not affect the round-trip time
	measure := func(samples int, rtt time.Duration) time.Duration {
		for range samples {
			q := o.dispatch(now, wallNanos, o.regions[far.Region].peers[0]).request
			o.reply(now+rtt, wallNanos, heartbeatReply{Seq: q.Seq, Nonce: q.Nonce, From: far})
			now += 2 * time.Second
			o.rtts(now) // publishes the estimate
		}
		return o.regionRTT(far.Region)
	}
	for _, step := range []struct {
		name      string
		samples   int
		rtt, want time.Duration
	}{
		{name: "a slow start", samples: 5, rtt: 900 * ms, want: 900 * ms},
		{name: "the first good sample", samples: 1, rtt: 88 * ms, want: 88 * ms},
		{name: "a slightly better one", samples: 1, rtt: 76 * ms, want: 76 * ms},
		{name: "a burst of delays", samples: 20, rtt: 400 * ms, want: 76 * ms},
		{name: "a longer route", samples: 32, rtt: 120 * ms, want: 120 * ms},
	} {
		if got := measure(step.samples, step.rtt); got != step.want {
			t.Errorf("after %s: expected %s, found %s", step.name, step.want, got)
		}
	}
}
