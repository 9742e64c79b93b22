package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// linger keeps a feed after its last subscriber has left, because the next view often needs it.
	linger = 2 * time.Second
	// A source that fails is started again after a pause that grows within these bounds.
	minRetryPause, maxRetryPause = 250 * time.Millisecond, 2 * time.Second
)

// source publishes the JSON of a topic until it fails or ctx ends.
type source func(ctx context.Context, publish func([]byte)) error

// state is the latest data of a topic, or the reason why there is none.
type state struct {
	Data  json.RawMessage `json:"data,omitempty"`
	Error *failure        `json:"error,omitempty"`
}

// feed runs one source for all of its subscribers. The hub's mutex guards its fields.
type feed struct {
	latest      *state
	subscribers map[chan struct{}]bool
	stop        context.CancelFunc
	idle        *time.Timer
}

// hub shares feeds among tabs. A subscriber is only woken, and then reads the latest state, so a
// slow tab delays no other.
type hub struct {
	ctx     context.Context
	running sync.WaitGroup
	mu      sync.Mutex
	feeds   map[string]*feed
}

func newHub(ctx context.Context) *hub { return &hub{ctx: ctx, feeds: map[string]*feed{}} }

// subscribe signals wake whenever the feed of a key has a new state. It starts the source unless
// the feed exists.
func (h *hub) subscribe(key string, run source, wake chan struct{}) (f *feed, leave func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f = h.feeds[key]; f == nil {
		ctx, stop := context.WithCancel(h.ctx)
		f = &feed{subscribers: map[chan struct{}]bool{}, stop: stop}
		h.feeds[key] = f
		if ctx.Err() == nil {
			h.running.Go(func() { h.run(ctx, f, run) })
		}
	}
	if f.idle != nil {
		f.idle.Stop()
	}
	f.subscribers[wake] = true
	return f, func() { h.leave(key, f, wake) }
}

func (h *hub) leave(key string, f *feed, wake chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if delete(f.subscribers, wake); len(f.subscribers) > 0 {
		return
	}
	f.idle = time.AfterFunc(linger, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if len(f.subscribers) == 0 && h.feeds[key] == f {
			f.stop()
			delete(h.feeds, key)
		}
	})
}

func (h *hub) run(ctx context.Context, f *feed, run source) {
	for pause := time.Duration(0); wait.For(ctx, pause); {
		err := run(ctx, func(data []byte) {
			pause = 0
			h.publish(f, &state{Data: data})
		})
		if ctx.Err() == nil {
			h.publish(f, &state{Error: failureOf(err)})
		}
		pause = wait.Backoff(pause, minRetryPause, maxRetryPause)
	}
}

func (h *hub) publish(f *feed, s *state) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.latest != nil && s.Data != nil && bytes.Equal(f.latest.Data, s.Data) {
		return
	}
	f.latest = s
	for wake := range f.subscribers {
		wait.Wake(wake)
	}
}

func (h *hub) latest(f *feed) *state {
	h.mu.Lock()
	defer h.mu.Unlock()
	return f.latest
}

// wait returns when all sources have ended. The hub's context must have ended.
func (h *hub) wait() {
	h.mu.Lock()
	clear(h.feeds)
	h.mu.Unlock()
	h.running.Wait()
}
