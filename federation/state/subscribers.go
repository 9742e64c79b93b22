package state

import (
	"sync"

	"github.com/federator/federator/internal/wait"
)

// subscribers wakes the goroutines that wait for a change of a [Node]'s records or leadership. Its zero value is ready to use.
type subscribers struct {
	mu   sync.Mutex
	wake map[chan struct{}]struct{}
}

// subscribe returns a channel that holds a value after each signal, and a function that ends the subscription.
func (s *subscribers) subscribe() (<-chan struct{}, func()) {
	ch := make(chan struct{}, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wake == nil {
		s.wake = map[chan struct{}]struct{}{}
	}
	s.wake[ch] = struct{}{}
	return ch, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.wake, ch)
	}
}

// follow drains Raft's NotifyCh, on which Raft would otherwise block, and signals each change of leadership until done is
// closed. It calls onStepDown whenever this replica stops leading, and once more at shutdown, when Raft may not have stepped
// down yet.
func (s *subscribers) follow(notifyCh <-chan bool, onStepDown func(), done <-chan struct{}) {
	defer onStepDown()
	for {
		select {
		case isLeader := <-notifyCh:
			if !isLeader {
				onStepDown()
			}
			s.signal()
		case <-done:
			return
		}
	}
}

func (s *subscribers) signal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ch := range s.wake {
		wait.Wake(ch)
	}
}
