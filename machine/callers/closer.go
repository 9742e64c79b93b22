package callers

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// spreadOver is the shortest time in which all connections are closed, so that the standby does not get all handshakes at once.
	spreadOver = 2 * time.Second
	// closeEvery is the mean time between two attempts, each of which looks at up to maxAttempts connections.
	closeEvery, maxAttempts = 40 * time.Millisecond, 250
	// A client that has come back keeps its new connection for half of the time since the closing began, within these limits.
	minRespite, maxRespite = 3 * time.Second, time.Minute
	// returnWithin is for how long after the return of the traffic a standby tries to close the connections that it has taken over.
	returnWithin = 5 * time.Minute
)

// closer closes the kept connections of one endpoint, as a server's idle timeout would.
type closer struct {
	// orders are the shares that are not yet in effect, because resolvers may still have earlier answers.
	orders []timedShare
	share  uint32
	// allAfter is the operator's deadline, which counts from ordered.
	allAfter time.Duration
	ordered  time.Time
	// began is when the first share took effect, and initial the number of connections then.
	began   time.Time
	initial int
	// queue has the connections to try, the longest idle first.
	queue []*connection
	// files has those of the connections that existed at searched. A search can take longer than the time between two lists.
	files    map[uint32]sockets.File
	searched time.Time
	// openedFrom and openedUntil, if they are set, spare the connections that were opened at other times.
	openedFrom, openedUntil time.Time
	// err is why the last connection could not be closed.
	err error
}

type timedShare struct {
	from  time.Time
	share uint32
}

// follow takes the current order, and the time for which resolvers keep an answer.
func (c *closer) follow(o lease.Order, ttl time.Duration, now time.Time) {
	if o.Close == 0 && !c.isReturning(now) || o.Close > 0 && !c.openedFrom.IsZero() {
		*c = closer{}
	}
	if o.Close == 0 {
		return
	}
	if o.CloseAllAfter != c.allAfter {
		c.allAfter = o.CloseAllAfter
		c.ordered = now
	}
	latest := c.share
	if n := len(c.orders); n > 0 {
		latest = c.orders[n-1].share
	}
	if o.Close != latest {
		c.orders = append(c.orders, timedShare{now.Add(ttl), o.Close})
	}
}

// sendBack closes the connections that were opened since a time, once resolvers lead their clients home again.
func (c *closer) sendBack(since time.Time, ttl, allAfter time.Duration, now time.Time) {
	*c = closer{orders: []timedShare{{now.Add(ttl), locality.Unit}}, openedFrom: since, openedUntil: now.Add(ttl), allAfter: allAfter, ordered: now}
}

func (c *closer) isReturning(now time.Time) bool {
	return !c.openedFrom.IsZero() && now.Sub(c.openedUntil) < c.allAfter+returnWithin
}

// plan queues the connections that are old enough. It is called after each list.
func (c *closer) plan(l *ledger, now time.Time) {
	if !c.openedFrom.IsZero() && !c.isReturning(now) {
		*c = closer{}
	}
	c.queue = nil
	if c.share == 0 {
		return
	}
	respite := min(max(now.Sub(c.began)/2, minRespite), maxRespite)
	c.queue = slices.DeleteFunc(slices.Collect(maps.Values(l.connections)), func(k *connection) bool {
		isSpared := !c.openedFrom.IsZero() && (k.opened.Before(c.openedFrom) || k.opened.After(c.openedUntil))
		return isSpared || k.opened.After(c.began) && now.Sub(k.opened) < respite
	})
	slices.SortFunc(c.queue, func(a, b *connection) int { return cmp.Compare(b.Idle(), a.Idle()) })
}

// surplus returns how many connections should be closed by now.
func (c *closer) surplus(l *ledger, now time.Time) int {
	for len(c.orders) > 0 && !now.Before(c.orders[0].from) {
		c.share = c.orders[0].share
		c.orders = c.orders[1:]
		if c.began.IsZero() {
			c.began = now
			c.initial = len(l.connections)
			c.plan(l, now)
		}
	}
	if c.share == 0 {
		return 0
	}
	moved := min(float64(c.share)/locality.Unit, now.Sub(c.began).Seconds()/spreadOver.Seconds())
	return len(l.connections) - int(math.Round(float64(c.initial)*(1-moved)))
}

// hasWork reports whether [closer.step] may have anything to do before the next list.
func (c *closer) hasWork() bool { return len(c.orders) > 0 || len(c.queue) > 0 && c.err == nil }

// step closes the connections that are due, and between two calls or overdue. It returns their number.
func (c *closer) step(l *ledger, now time.Time) (closed int) {
	surplus := c.surplus(l, now)
	for range min(len(c.queue), maxAttempts) {
		if closed >= surplus {
			break
		}
		next := c.queue[0]
		c.queue = c.queue[1:]
		if l.connections[next.ID.Cookie()] == nil { // it has ended, or is ignored now
			continue
		}
		current, err := l.namespace.Get(next.ID)
		if err != nil || current.State != sockets.Established {
			delete(l.connections, next.ID.Cookie())
			surplus--
			continue
		}
		l.observe(current, time.Now())
		isDue := next.doubt == noDoubt || c.isOverdue(next, now)
		if isDue && c.searched.Before(next.noticed) {
			c.searched = time.Now()
			c.files = l.namespace.FindFiles()
			isDue = false // that takes a while, so the connection needs another look
		}
		if !isDue {
			c.queue = append(c.queue, next)
			continue
		}
		if c.err = closeConnection(l.namespace, current, c.files[current.Inode]); c.err == nil {
			delete(l.connections, next.ID.Cookie())
			closed++
		}
	}
	return closed
}

func closeConnection(n sockets.Namespace, s sockets.TCP, f sockets.File) error {
	err := sockets.Shutdown(s, f)
	if err != nil && n.Reset(s.ID) != nil {
		return fmt.Errorf("the kernel forbids it (%w); start the program with the command run, or give federator CAP_NET_ADMIN", err)
	}
	return nil
}

// isOverdue reports whether the operator's deadline has passed. A client that has come back gets the same time for its calls.
func (c *closer) isOverdue(k *connection, now time.Time) bool {
	return c.allAfter > 0 && now.Sub(wait.Latest(c.ordered, k.opened)) >= c.allAfter
}

// leftOpen returns the callers with a connection that is due but in doubt, and the most lasting reason.
func (c *closer) leftOpen(l *ledger) map[netip.Addr]arrivalspb.Doubt {
	reasons := map[netip.Addr]arrivalspb.Doubt{}
	if c.share == locality.Unit && c.openedFrom.IsZero() {
		for _, k := range l.connections {
			if !k.opened.After(c.began) {
				reasons[k.Remote.Addr()] = max(reasons[k.Remote.Addr()], k.doubt)
			}
		}
	}
	return reasons
}
