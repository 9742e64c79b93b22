package state

import (
	"sync"

	"github.com/federator/federator/internal/wait"
)

// subscribers notifies the goroutines that wait for one kind of change. Its zero value is ready to use.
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

// follow drains Raft's notifications of the leadership until done is closed. Raft blocks otherwise.
// It calls ended at the end of each leadership, and when it returns. During a shutdown, Raft's state can still be Leader then.
func (s *subscribers) follow(changes <-chan bool, ended func(), done <-chan struct{}) {
	defer ended()
	for {
		select {
		case leads := <-changes:
			if !leads {
				ended()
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
