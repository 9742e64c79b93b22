package state

import (
	"sync"

	"github.com/federator/federator/internal/wait"
)

// leadership notifies subscribers when this replica gains or loses the leadership.
type leadership struct {
	mu   sync.Mutex
	wake map[chan struct{}]struct{}
}

func newLeadership() *leadership { return &leadership{wake: map[chan struct{}]struct{}{}} }

func (l *leadership) subscribe() (<-chan struct{}, func()) {
	ch := make(chan struct{}, 1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake[ch] = struct{}{}
	return ch, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.wake, ch)
	}
}

// follow drains Raft's notifications until done is closed. Raft blocks otherwise.
func (l *leadership) follow(changes <-chan bool, done <-chan struct{}) {
	for {
		select {
		case <-changes:
			l.signal()
		case <-done:
			return
		}
	}
}

func (l *leadership) signal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ch := range l.wake {
		wait.Wake(ch)
	}
}
