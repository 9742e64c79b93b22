package tap

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/xds/ir"
)

const (
	// MaxSessions limits the taps that one replica serves at a time.
	MaxSessions = 4
	// budget is how many entries a replica wants in a second, from all its Envoys.
	budget = 2000
	// every is the sampling rate of all requests, in parts per million.
	every = 1_000_000
	// sendEvery is how often a session passes its requests on.
	sendEvery = 250 * time.Millisecond
	// linger is how long the last entries may take. Envoy sends them once a second.
	linger = 1500 * time.Millisecond
)

// Config holds the dependencies of a [Hub].
type Config struct {
	View     *ir.View
	Gateways *ingress.Reporters
	Region   string
	// Changed is called when the result of [Hub.Layer] has changed. It must not block.
	Changed func()
	// Envoys counts the connected Envoys that can be tapped, and those that cannot.
	Envoys func() (current, old uint32)
}

// Hub connects the taps of a replica to its Envoys.
type Hub struct {
	Config

	mu sync.Mutex
	// sessions is true for those that still sample.
	sessions map[*session]bool
	sampler  sampler
}

// NewHub returns a hub without taps.
func NewHub(c Config) *Hub { return &Hub{Config: c, sessions: map[*session]bool{}} }

// Layer returns the runtime keys of an Envoy whose identity is in a namespace.
func (h *Hub) Layer(namespace string) map[string]uint32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	layer := map[string]uint32{}
	for s, sampling := range h.sessions {
		if sampling {
			for _, key := range s.keys(namespace) {
				layer[key] = h.sampler.rate
			}
		}
	}
	return layer
}

// Watch sends the requests that match a valid request, until its duration is over. The first response has the start.
func (h *Hub) Watch(ctx context.Context, r *tappb.WatchRequest, send func(*tappb.WatchResponse) error) error {
	s := newSession(h.View, h.Gateways, h.Region, r)
	if err := h.add(s); err != nil {
		return err
	}
	defer h.update(func() { delete(h.sessions, s) })
	// A receiver that blocks must not keep the Envoys sampling.
	stop := time.AfterFunc(r.GetDuration().AsDuration(), func() { h.update(func() { h.stopSampling(s) }) })
	defer stop.Stop()
	start := s.start()
	start.Envoys, start.OldEnvoys = h.Envoys()
	if err := send(&tappb.WatchResponse{Start: start}); err != nil {
		return err
	}
	end := time.Now().Add(r.GetDuration().AsDuration() + linger)
	told := uint32(every)
	for tick := time.Tick(sendEvery); time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-tick:
		}
		if s.refresh() {
			h.Changed()
		}
		response := s.take()
		if rate := h.count(0); rate != told {
			response.SamplePercent = 100 * float64(rate) / every
			told = rate
		}
		if len(response.Requests) == 0 && response.Omitted == 0 && response.SamplePercent == 0 {
			continue
		}
		if err := send(response); err != nil {
			return err
		}
	}
	return nil
}

func (h *Hub) add(s *session) (err error) {
	h.update(func() {
		if len(h.sessions) >= MaxSessions {
			err = status.Errorf(codes.ResourceExhausted, "%d taps are running already; wait for one to end", MaxSessions)
			return
		}
		if len(h.sessions) == 0 {
			h.sampler = sampler{rate: every, since: time.Now()}
		}
		h.sessions[s] = true
	})
	return err
}

func (h *Hub) stopSampling(s *session) {
	if h.sessions[s] {
		h.sessions[s] = false
	}
}

// update changes the sessions under the lock, and then tells the Envoys.
func (h *Hub) update(change func()) {
	h.mu.Lock()
	change()
	h.mu.Unlock()
	h.Changed()
}

// count notes that entries have arrived, and returns the sampling rate.
func (h *Hub) count(entries int) uint32 {
	h.mu.Lock()
	changed := h.sampler.add(entries, time.Now())
	rate := h.sampler.rate
	h.mu.Unlock()
	if changed {
		h.Changed()
	}
	return rate
}

func (h *Hub) running() []*session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.sessions))
}

// Receive takes a message of OpenTelemetry's log service from an Envoy with an identity.
func (h *Hub) Receive(identity string, message []byte) {
	sessions := h.running()
	if len(sessions) == 0 {
		return
	}
	entries := 0
	for e := range entriesOf(message) {
		entries++
		for _, s := range sessions {
			s.offer(identity, e)
		}
	}
	h.count(entries)
}

// sampler keeps the entries of all Envoys near the [budget]. Envoys spread their messages over the replicas of a
// cluster, so these all arrive at about the same rate.
type sampler struct {
	rate    uint32
	entries int
	since   time.Time
}

// add counts entries, and reports whether the rate has changed. It falls at once, and doubles at most every second.
func (s *sampler) add(entries int, now time.Time) (changed bool) {
	s.entries += entries
	elapsed := now.Sub(s.since)
	before := s.rate
	switch {
	case s.entries > 2*budget && elapsed >= sendEvery: // Envoys need a moment to follow the previous change
		s.rate = max(1, uint32(float64(s.rate)*min(1, budget*elapsed.Seconds()/float64(s.entries))))
	case elapsed < time.Second:
		return false
	case s.entries < budget/2:
		s.rate = min(every, 2*s.rate)
	}
	s.entries = 0
	s.since = now
	return s.rate != before
}
