package callers

import (
	"errors"
	"slices"
	"time"

	"github.com/federator/federator/internal/ownconn"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/mesh/sockets"
)

// evictEvery is the time between two lists while an endpoint evicts its callers.
const evictEvery = 100 * time.Millisecond

var errNoReplication = errors.New("none comes from the standby, which either does not replicate from here, or connects from another address; " +
	"add that to the policy's ignoreCallers")

// evict closes the callers' connections to the server of a single-writer service that is not the primary, even during a call. It reports
// whether it must be called again soon.
//
// At the start of a switch, one of the connections carries the last writes to the standby. Closing that could lose them, so nothing
// is closed unless it is recognized. A standby behind NAT is not. The closing then ends, because the operator's command may connect too.
func (w *watched) evict(open []sockets.TCP, now time.Time) (again bool) {
	isSwitch := w.order.Evict == lease.EvictForSwitch
	if w.order.Evict == 0 || isSwitch && now.Sub(w.evicting) >= lease.EvictFor {
		return false
	}
	isSpared := func(s sockets.TCP) bool {
		return w.isIgnored(s.Remote.Addr()) || slices.Contains(w.order.Spared, s.Remote.Addr())
	}
	open = slices.DeleteFunc(slices.Clone(open), func(s sockets.TCP) bool { return ownconn.IsMarked(s.SegmentSize) })
	callers := slices.DeleteFunc(slices.Clone(open), isSpared)
	w.evictErr = nil
	switch {
	case len(callers) == 0:
	case isSwitch && len(callers) == len(open):
		w.evictErr = errNoReplication
	default:
		files := w.namespace.FindFiles()
		for _, s := range callers {
			if err := closeConnection(w.namespace, s, files[s.Inode]); err != nil {
				w.evictErr = err
			}
		}
	}
	return true
}
