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

// follow signals the subscribers at each change of leadership, until done is closed. Raft blocks unless changes is drained. It calls
// ended whenever this replica stops leading, and once more at shutdown, when Raft may not have stepped down yet.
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
