package transparency

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/federator/federator/test/support/xdsserver"
)

// observations holds a value for each aspect of an exchange, such as "response 1 status".
type observations map[string]string

// record collects what the client and the server of a case see.
type record struct {
	mu     sync.Mutex
	seen   observations
	counts map[string]int

	// pauseLength is how long a side of the case stops reading or writing.
	pauseLength time.Duration

	finished chan struct{}
	// finish says that the server has recorded everything.
	finish func()
}

func newRecord() *record {
	r := &record{seen: observations{}, counts: map[string]int{}, pauseLength: shortPause, finished: make(chan struct{})}
	r.finish = sync.OnceFunc(func() { close(r.finished) })
	return r
}

const (
	// shortPause is longer than Envoy's shortest timeouts.
	shortPause = 2500 * time.Millisecond
	// longPause is also longer than those of keepalive, and than the two minutes for which Linux tracks a half-closed connection.
	longPause = 130 * time.Second
)

func (r *record) pause() { time.Sleep(r.pauseLength) }

// patience bounds a case.
func (r *record) patience() time.Duration { return xdsserver.Patience + r.pauseLength }

func (r *record) note(aspect string, value any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen[aspect] = fmt.Sprint(value)
}

// next numbers the messages of a kind over all connections: "request 1", "request 2" and so on.
func (r *record) next(kind string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[kind]++
	return fmt.Sprint(kind, " ", r.counts[kind])
}

func (r *record) snapshot() observations {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.seen)
}

func (r *record) awaitServer() {
	select {
	case <-r.finished:
	case <-time.After(r.patience()):
		r.note("server", "did not finish")
	}
}

// noteData reads until the end, and records the data and how it ended. Of a broken transfer it records
// only that it broke, because a reset may overtake data.
func (r *record) noteData(aspect string, from io.Reader) {
	digest := sha256.New()
	n, err := io.Copy(digest, from)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		r.note(aspect, "never ends")
	case err != nil:
		r.note(aspect, broken)
	default:
		r.note(aspect, fmt.Sprintf("%d bytes, %.4x", n, digest.Sum(nil)))
	}
}

// broken is the value for a transfer that ended with an error.
const broken = "broken"
