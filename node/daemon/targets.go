package daemon

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
)

// targets has the addresses whose connections the daemon may touch, as the connected replica has named them.
type targets struct {
	// needsLook wakes the loop that reports the flows, when a replica has connected or has begun to wait for them. hasGrown
	// tells it of a new target, whose connections the last look has left out.
	needsLook, hasGrown chan struct{}

	mu sync.RWMutex
	// states is nil without a replica.
	states   map[netip.AddrPort]nodespb.TargetState
	isUrgent bool
}

func newTargets() *targets {
	return &targets{needsLook: make(chan struct{}, 1), hasGrown: make(chan struct{}, 1)}
}

func (t *targets) follow(next *nodespb.Instructions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.states == nil || next.IsUrgent && !t.isUrgent {
		wait.Wake(t.needsLook)
	}
	if t.states == nil {
		t.states = map[netip.AddrPort]nodespb.TargetState{}
	}
	t.isUrgent = next.IsUrgent
	for _, target := range next.Targets {
		address, err := netip.ParseAddrPort(target.Address)
		if err == nil && target.State != nodespb.TargetState_TARGET_STATE_UNSPECIFIED {
			if _, isKnown := t.states[address]; !isKnown {
				wait.Wake(t.hasGrown)
			}
			t.states[address] = target.State
		} else {
			delete(t.states, address)
		}
	}
}

// awaitLook returns when the flows are due again, after a look that cost some CPU time. It returns false when ctx ends.
func (t *targets) awaitLook(ctx context.Context, cost time.Duration) bool {
	looked := time.Now()
	pause := min(max(cost*restFactor, minRest), maxRest)
	if _, isUrgent := t.status(); isUrgent {
		pause = min(max(cost*urgentFactor, minUrgent), maxUrgent)
	}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-t.needsLook:
			return true
		case <-time.After(pause - time.Since(looked)):
			return true
		case <-t.hasGrown: // a user who has just exported a service plans a drill next
			pause = min(pause, max(cost*restFactor, minUrgent))
		}
	}
}

// forget is called when the stream ends, because nothing would then say that a lost endpoint is back.
func (t *targets) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.states = nil
	t.isUrgent = false
}

func (t *targets) has(address netip.AddrPort) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.states[address] != nodespb.TargetState_TARGET_STATE_UNSPECIFIED
}

// status reports whether a replica is connected, and whether it waits for reports.
func (t *targets) status() (isConnected, isUrgent bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.states != nil, t.isUrgent
}
