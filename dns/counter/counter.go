// Package counter counts the lookups of one DNS server, in bounded memory.
//
// The server adds to a [Cell] with one atomic operation. [Counter.Advance] moves those counts into the history, away from the
// path of a query.
package counter

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// Window is the time that the counts of a [Row] cover, and Step how often [Counter.Advance] must be called.
	Window, Step = time.Minute, 5 * time.Second
	// Remembered is how long a service's last lookup is listed.
	Remembered = 24 * time.Hour
	// withdrawnFor is how long a service that has left keeps its cells, and a place among the unknown names.
	withdrawnFor = time.Hour
	// maxCells limits the pairs of a service and a locality, and maxNames the unknown names. The rest shares one cell.
	maxCells, maxNames = 50_000, 1000
)

// Result is the outcome of a lookup.
type Result int

// The results.
const (
	Answered Result = iota
	Empty           // the service exists, but has no address for the client
	NotFound        // the name does not exist, or is outside the zone
	Refused         // the replica's data is incomplete
)

func (r Result) String() string { return [...]string{"answered", "empty", "not-found", "refused"}[r] }

// Counts are indexed by [Result].
type Counts [Refused + 1]uint64

// Add adds other counts.
func (c *Counts) Add(other Counts) {
	for result, n := range other {
		c[result] += n
	}
}

// Sum returns the number of all lookups.
func (c Counts) Sum() uint64 { return c[Answered] + c[Refused] + c.Failed() }

// Failed returns the number of lookups that were told that there is no address.
func (c Counts) Failed() uint64 { return c[Empty] + c[NotFound] }

// Cell counts the lookups of one service by the clients of one locality, or those of one unknown name.
type Cell struct {
	fresh [len(Counts{})]atomic.Uint64

	// [Counter.mu] guards the other fields.
	total         Counts
	steps         []step // those of the window that had a lookup
	last          time.Time
	reservedUntil time.Time // an unknown name is not forgotten before
}

type step struct {
	at     time.Time
	counts Counts
}

// Add counts one lookup.
func (c *Cell) Add(r Result) { c.fresh[r].Add(1) }

// advance returns the lookups since its last call.
func (c *Cell) advance(now time.Time) (fresh Counts) {
	for result := range c.fresh {
		if c.fresh[result].Load() > 0 {
			fresh[result] = c.fresh[result].Swap(0)
		}
	}
	for len(c.steps) > 0 && now.Sub(c.steps[0].at) >= Window {
		c.steps = c.steps[1:]
	}
	if len(c.steps) == 0 {
		c.steps = nil
	}
	if fresh.Sum() == 0 {
		return fresh
	}
	if len(c.steps) == 0 || now.Sub(c.steps[len(c.steps)-1].at) >= Step/2 {
		c.steps = append(c.steps, step{at: now})
	}
	c.steps[len(c.steps)-1].counts.Add(fresh)
	c.total.Add(fresh)
	c.last = now
	return fresh
}

// Counter has the cells of one server. It is safe for concurrent use.
type Counter struct {
	mu       sync.Mutex
	services map[catalog.ServiceName]*service
	cells    int
	rest     Cell
	// unknownTotal counts the lookups of all unknown names, also of the forgotten ones.
	unknownTotal uint64

	// namesMu is separate, so that queries for unknown names do not wait while the services are walked.
	namesMu sync.RWMutex
	names   map[string]*Cell // by the name in wire form
}

type service struct {
	cells     map[catalog.Locality]*Cell
	withdrawn time.Time
}

// New returns an empty counter.
func New() *Counter {
	return &Counter{services: map[catalog.ServiceName]*service{}, names: map[string]*Cell{}}
}

// Cell returns the cell of a service's clients. The caller may keep it until it calls [Counter.Withdraw].
func (c *Counter) Cell(name catalog.ServiceName, client catalog.Locality) *Cell {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.services[name]
	if s == nil {
		s = &service{cells: map[catalog.Locality]*Cell{}}
	}
	s.withdrawn = time.Time{}
	if s.cells[client] == nil {
		if c.cells >= maxCells {
			return &c.rest
		}
		c.cells++
		s.cells[client] = new(Cell)
		c.services[name] = s
	}
	return s.cells[client]
}

// Withdraw notes that a service has left the zone. If it has had clients, its name, which is given in wire form, is counted by
// itself from now on, however many other unknown names are asked for.
func (c *Counter) Withdraw(name catalog.ServiceName, wire []byte, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.services[name]
	if s == nil {
		return
	}
	s.withdrawn = now
	c.namesMu.Lock()
	defer c.namesMu.Unlock()
	if c.names[string(wire)] == nil {
		c.names[string(wire)] = new(Cell)
	}
	c.names[string(wire)].reservedUntil = now.Add(withdrawnFor)
}

// AddUnknown counts a lookup of a name that does not exist. The name is in lower-case wire form. Only a new name allocates.
func (c *Counter) AddUnknown(wire []byte) {
	c.namesMu.RLock()
	cell, isFull := c.names[string(wire)], len(c.names) >= maxNames
	c.namesMu.RUnlock()
	switch {
	case cell != nil:
	case isFull || !isPlain(wire):
		cell = &c.rest
	default:
		cell = c.addName(string(wire))
	}
	cell.Add(NotFound)
}

func (c *Counter) addName(wire string) *Cell {
	c.namesMu.Lock()
	defer c.namesMu.Unlock()
	if c.names[wire] == nil {
		c.names[wire] = new(Cell)
	}
	return c.names[wire]
}

// isPlain reports whether a name has only the characters of host and SRV names, so that it is safe to show.
func isPlain(wire []byte) bool {
	for ; wire[0] != 0; wire = wire[1+wire[0]:] {
		for _, c := range wire[1 : 1+wire[0]] {
			if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' {
				return false
			}
		}
	}
	return true
}

func dotted(wire string) string {
	var labels []string
	for ; wire[0] != 0; wire = wire[1+wire[0]:] {
		labels = append(labels, wire[1:1+wire[0]])
	}
	return strings.Join(labels, ".")
}

// Advance dates the new lookups, and forgets what is old.
func (c *Counter) Advance(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest.advance(now)
	for name, s := range c.services {
		for _, cell := range s.cells {
			cell.advance(now)
		}
		if !s.withdrawn.IsZero() && now.Sub(s.withdrawn) >= withdrawnFor {
			c.cells -= len(s.cells)
			delete(c.services, name)
		}
	}
	c.namesMu.Lock()
	defer c.namesMu.Unlock()
	isFull := len(c.names) >= maxNames
	maps.DeleteFunc(c.names, func(_ string, cell *Cell) bool {
		c.unknownTotal += cell.advance(now)[NotFound]
		isRare := isFull && cell.total.Sum() <= 2 // one client's A and AAAA queries make room for a name that is repeated
		return (len(cell.steps) == 0 || isRare) && now.After(cell.reservedUntil)
	})
}

// Key says what a row counts. It is zero for the lookups beyond the limits.
type Key struct {
	// Service and Client are set for a service that exists. The zone is empty if it is unknown.
	Service catalog.ServiceName
	Client  catalog.Locality
	// Name is set for a name that does not exist.
	Name string
}

// Row has the lookups of the last [Window].
type Row struct {
	Key
	Counts Counts
	// Last is the time of the last lookup, which may be before the window.
	Last time.Time
	// FirstFailure and LastFailure are those of the window, or zero.
	FirstFailure, LastFailure time.Time
}

// Rows returns a row for everything that was looked up within [Remembered], as of the last call of [Counter.Advance].
func (c *Counter) Rows(now time.Time) (rows []Row) {
	c.mu.Lock()
	defer c.mu.Unlock()
	add := func(key Key, cell *Cell) {
		row := Row{Key: key, Last: cell.last}
		for _, s := range cell.steps {
			row.Counts.Add(s.counts)
			if s.counts.Failed() == 0 {
				continue
			}
			if row.FirstFailure.IsZero() {
				row.FirstFailure = s.at
			}
			row.LastFailure = s.at
		}
		rows = append(rows, row)
	}
	add(Key{}, &c.rest)
	for name, s := range c.services {
		for client, cell := range s.cells {
			add(Key{Service: name, Client: client}, cell)
		}
	}
	c.namesMu.RLock()
	defer c.namesMu.RUnlock()
	for wire, cell := range c.names {
		add(Key{Name: dotted(wire)}, cell)
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return r.Last.IsZero() || now.Sub(r.Last) >= Remembered })
}

// Totals returns the counts since the start, as of the last call of [Counter.Advance]. The zero key has all unknown names too.
func (c *Counter) Totals() map[Key]Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	rest := c.rest.total
	rest[NotFound] += c.unknownTotal
	totals := map[Key]Counts{{}: rest}
	for name, s := range c.services {
		for client, cell := range s.cells {
			totals[Key{Service: name, Client: client}] = cell.total
		}
	}
	return totals
}
