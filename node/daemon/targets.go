package daemon

import (
	"net/netip"
	"sync"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
)

// targets has the addresses whose connections the daemon may touch, as the connected replica has named them.
type targets struct {
	// needsLook wakes the loop that reports the flows, when a replica has connected or has begun to wait for them.
	needsLook chan struct{}

	mu sync.RWMutex
	// states is nil without a replica.
	states   map[netip.AddrPort]nodespb.TargetState
	isUrgent bool
}

func newTargets() *targets { return &targets{needsLook: make(chan struct{}, 1)} }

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
			t.states[address] = target.State
		} else {
			delete(t.states, address)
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
