package port

import (
	"strings"
	"sync"
	"time"
)

// A new trust list reaches every replica within trustLagLimit. Failures that are trustLagGap apart have separate causes.
const trustLagLimit, trustLagGap = 30 * time.Second, 5 * time.Minute

// trustLag recognizes harmless handshake failures, so that they are not logged as warnings. When a region joins, its handshakes fail
// until the other side has received the trust list with the new region's CA.
type trustLag struct {
	mu          sync.Mutex
	first, last time.Time // the current series of failures
}

// explains reports whether an outdated trust list can have caused err, and the series of such errors is within trustLagLimit.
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
