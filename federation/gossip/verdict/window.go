package verdict

import "time"

const (
	bucketSpan = 100 * time.Millisecond
	buckets    = 32
)

// Window counts heartbeats sent and answered over the last few seconds, in steps of
// 100 ms. The zero value is empty and ready. It is not safe for concurrent use.
type Window struct {
	head  int64 // number of the newest bucket
	count [buckets]struct{ sent, answered uint16 }
}

// Send counts a heartbeat sent at now.
func (w *Window) Send(now time.Duration) {
	w.advance(now)
	w.count[w.head%buckets].sent++
}

// Answer counts a heartbeat answered at now.
func (w *Window) Answer(now time.Duration) {
	w.advance(now)
	w.count[w.head%buckets].answered++
}

// Sum returns the counts of the span before now, with a resolution of 100 ms.
func (w *Window) Sum(now, span time.Duration) (sent, answered int) {
	first := max(bucketOf(now-span), w.head-buckets+1, 0)
	for b := first; b <= w.head; b++ {
		c := w.count[b%buckets]
		sent += int(c.sent)
		answered += int(c.answered)
	}
	return sent, answered
}

func (w *Window) advance(now time.Duration) {
	to := bucketOf(now)
	if to-w.head >= buckets {
		*w = Window{head: to}
		return
	}
	for w.head < to {
		w.head++
		w.count[w.head%buckets] = struct{ sent, answered uint16 }{}
	}
}

func bucketOf(at time.Duration) int64 { return int64(max(at, 0) / bucketSpan) }

// SentSince counts the heartbeats sent to a region since evidence, the time when it was last heard from. It looks back at most
// [Rules.Back], the time for which an unreachable region must answer to count as reachable again.
func (r Rules) SentSince(w *Window, now, evidence time.Duration) int {
	sent, _ := w.Sum(now, min(now-evidence, r.Back))
	return sent
}

// ShareSince estimates [Rules.SentSince] for another local replica. Only its count within the
// last [Rules.Back] is known, so a constant rate is assumed.
func (r Rules) ShareSince(backSent int, now, evidence time.Duration) int {
	return backSent * int(min(max(now-evidence, 0), r.Back)/time.Millisecond) / int(r.Back/time.Millisecond)
}
