package port

import (
	"strings"
	"sync"
	"time"
)

// A new trust list reaches every replica within trustLagLimit. Failures that are trustLagGap apart have separate causes.
const trustLagLimit, trustLagGap = 30 * time.Second, 5 * time.Minute

// trustLag recognizes the handshakes that fail after a region has joined, until both sides have the trust list with its CA.
type trustLag struct {
	mu          sync.Mutex
	first, last time.Time
}

// explains reports whether an error is of that kind, and such errors have not gone on for too long.
func (l *trustLag) explains(err error, now time.Time) bool {
	if text := err.Error(); !strings.Contains(text, "is not in the trust list") && !strings.Contains(text, "tls: bad certificate") {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.last) > trustLagGap {
		l.first = now
	}
	l.last = now
	return now.Sub(l.first) < trustLagLimit
}
