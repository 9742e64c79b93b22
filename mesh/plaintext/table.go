// Package plaintext remembers which callers still reach sidecars in plaintext, so that a port is not made
// strict while they would fail. Sidecars report those connections to Envoy's gRPC access log service.
//
// The records are in memory only, and each replica has those of the sidecars that report to it.
package plaintext

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
)

const (
	// Retention is how long a caller is remembered.
	Retention = 24 * time.Hour
	// MinWindow is the time in which a sidecar certainly reports a connection that stays open.
	MinWindow = 40 * time.Second

	// maxPerPort and maxCallers limit the callers of one port of a service, and of all ports. Beyond them
	// the table remembers only that there were more.
	maxPerPort = 64
	maxCallers = 50_000
	sweepEvery = 10 * time.Minute
)

// Source is where connections come from.
type Source struct {
	Address netip.Addr
	// Pod had the address at the time. It is zero if no pod of the cluster did.
	Pod sidecar.PodName
}

// Describe returns "pod NAMESPACE/NAME" or "address ADDRESS".
func (s Source) Describe() string {
	if s.Pod == (sidecar.PodName{}) {
		return "address " + s.Address.String()
	}
	return "pod " + s.Pod.Namespace + "/" + s.Pod.Name
}

// Caller is a source of plaintext connections to one port of a service.
type Caller struct {
	Source
	Port     uint16
	LastSeen time.Time
	// SentData is false while no report has shown a byte from it, as for a TCP health probe.
	SentData bool
	// Connections counts those that it has opened.
	Connections  uint32
	countedSince time.Time
}

// Rate returns the caller's connections a second.
func (c Caller) Rate(now time.Time) float64 {
	return float64(c.Connections) / max(1, now.Sub(c.countedSince).Seconds())
}

// Table holds the recent callers. The zero value is empty, and it is safe for concurrent use.
type Table struct {
	// Started is when the replica began to listen.
	Started time.Time

	mu       sync.Mutex
	services map[catalog.ServiceName]map[uint16]*portCallers
	size     int
	swept    time.Time
}

type portCallers struct {
	callers map[Source]Caller
	// unlisted is when the latest caller was seen that did not fit.
	unlisted time.Time
}

// Record notes a connection to a port of a service.
func (t *Table) Record(service catalog.ServiceName, c Caller) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.LastSeen.Sub(t.swept) > sweepEvery {
		t.sweep(c.LastSeen)
	}
	p := t.port(service, c.Port)
	earlier, known := p.callers[c.Source]
	if c.Connections > 0 {
		c.countedSince = c.LastSeen
	}
	switch {
	case known:
		c.countedSince = cmp.Or(earlier.countedSince, c.countedSince)
		c.Connections += earlier.Connections
		c.SentData = c.SentData || earlier.SentData
	case len(p.callers) < maxPerPort && t.size < maxCallers:
		t.size++
	case len(p.callers) > 0:
		p.dropOldest()
	default:
		p.unlisted = c.LastSeen
		return
	}
	p.callers[c.Source] = c
}

func (t *Table) port(service catalog.ServiceName, number uint16) *portCallers {
	if t.services == nil {
		t.services = map[catalog.ServiceName]map[uint16]*portCallers{}
	}
	if t.services[service] == nil {
		t.services[service] = map[uint16]*portCallers{}
	}
	if t.services[service][number] == nil {
		t.services[service][number] = &portCallers{callers: map[Source]Caller{}}
	}
	return t.services[service][number]
}

func (p *portCallers) dropOldest() {
	var oldest Caller
	for _, c := range p.callers {
		if oldest.LastSeen.IsZero() || c.LastSeen.Before(oldest.LastSeen) {
			oldest = c
		}
	}
	delete(p.callers, oldest.Source)
	p.unlisted = wait.Latest(p.unlisted, oldest.LastSeen)
}

// sweep forgets what is older than [Retention].
func (t *Table) sweep(now time.Time) {
	t.swept = now
	t.size = 0
	for service, ports := range t.services {
		for number, p := range ports {
			maps.DeleteFunc(p.callers, func(_ Source, c Caller) bool { return now.Sub(c.LastSeen) > Retention })
			t.size += len(p.callers)
			if len(p.callers) == 0 && now.Sub(p.unlisted) > Retention {
				delete(ports, number)
			}
		}
		if len(ports) == 0 {
			delete(t.services, service)
		}
	}
}

// Callers returns the callers of some ports of a service since a time, the most recent first. more is true
// if there were others.
func (t *Table) Callers(service catalog.ServiceName, wanted func(port uint16) bool, since time.Time) (callers []Caller, more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for number, p := range t.services[service] {
		if !wanted(number) {
			continue
		}
		more = more || p.unlisted.After(since)
		for _, c := range p.callers {
			if c.LastSeen.After(since) {
				callers = append(callers, c)
			}
		}
	}
	slices.SortFunc(callers, func(a, b Caller) int {
		return cmp.Or(b.LastSeen.Compare(a.LastSeen), a.Address.Compare(b.Address), cmp.Compare(a.Port, b.Port))
	})
	return callers, more
}

// Services returns the services that have had callers, in no order.
func (t *Table) Services() []catalog.ServiceName {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.services))
}
