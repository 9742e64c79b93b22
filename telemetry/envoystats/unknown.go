package envoystats

import (
	"maps"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// This file counts the calls to names and ports that do not exist. A caller chooses their text, so it is limited.

const (
	// An identity has at most maxAskedPerCaller texts, each until it was unused for askedFor. Further ones count without a text.
	maxAskedPerCaller, maxAsked = 16, 2_000
	askedFor                    = 5 * time.Minute
)

// askedTexts has when each identity last used each of its texts.
type askedTexts struct {
	mu       sync.Mutex
	byCaller map[string]map[string]time.Time
	size     int
	swept    time.Time
}

// admit returns a text in the form that is safe to store and to print, or "" at a limit.
func (a *askedTexts) admit(caller, text string, now time.Time) string {
	text = strings.Clone(strings.Map(hostCharacter, brief.Clip(text, ir.MaxUnknownBytes, "...")))
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.swept) > time.Minute {
		a.swept, a.size = now, 0
		maps.DeleteFunc(a.byCaller, func(_ string, texts map[string]time.Time) bool {
			maps.DeleteFunc(texts, func(_ string, used time.Time) bool { return now.Sub(used) > askedFor })
			a.size += len(texts)
			return len(texts) == 0
		})
	}
	if _, known := a.byCaller[caller][text]; !known {
		if a.size >= maxAsked || len(a.byCaller[caller]) >= maxAskedPerCaller {
			return ""
		}
		if a.byCaller[caller] == nil {
			a.byCaller[caller] = map[string]time.Time{}
		}
		a.size++
	}
	a.byCaller[caller][text] = now
	return text
}

func hostCharacter(r rune) rune {
	if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune(".-_:", r) {
		return r
	}
	return '?'
}

func callerFault(service catalog.ServiceName) destination {
	return destination{kind: signals.CallerFault, service: service, version: service}
}

// readUnknown reads a series of [ir.UnknownHostPrefix] or [ir.UnknownPortPrefix], after the statistic's prefix.
func (m *reading) readUnknown(name string, counter *metric) bool {
	n, ok := counter.number(sumField, maxCount)
	if !ok || n == 0 {
		return ok
	}
	name, _, _ = strings.CutLast(name, reasonInfix)
	if host, found := strings.CutPrefix(name, ir.UnknownHostPrefix); found {
		row := m.unknownHost(host)
		row.Status4xx += n
		row.Errors += n
		return true
	}
	written, port, _ := strings.Cut(strings.TrimPrefix(name, ir.UnknownPortPrefix), ":")
	service, err := catalog.ParseServiceName(written)
	if service, ok = m.existing(service); err != nil || !ok {
		return false
	}
	countFailed(m.unknownPort(service, port, signals.TCP), n)
	return true
}

// existing reports whether a federated or a local service exists, or just did. It returns a copy of the name.
func (m *reading) existing(name catalog.ServiceName) (catalog.ServiceName, bool) {
	d, ok := m.destinations.accept(destination{kind: signals.Federated, service: name, version: name}, m.now)
	if !ok {
		d, ok = m.destinations.accept(destination{kind: signals.Local, service: name, version: name}, m.now)
	}
	return d.service, ok
}

func (m *reading) unknownPort(service catalog.ServiceName, port string, protocol signals.Protocol) *signals.Row {
	if port = m.destinations.asked.admit(m.Caller, port, m.now); port != "" {
		port = "port " + port
	}
	i := m.rowOf(callerFault(service), protocol, "", verdict{signals.UnknownPort, port})
	return &m.Rows[i]
}

func (m *reading) unknownName(name string, protocol signals.Protocol) *signals.Row {
	_, namespace := ir.WorkloadName(m.Caller)
	d := callerFault(catalog.ServiceName{Namespace: namespace, Name: signals.UnknownNames})
	i := m.rowOf(d, protocol, "", verdict{signals.UnknownName, m.destinations.asked.admit(m.Caller, name, m.now)})
	return &m.Rows[i]
}

// unknownHost returns the row of the requests that match no host of an explicit Envoy.
func (m *reading) unknownHost(authority string) *signals.Row {
	if host, port, err := net.SplitHostPort(authority); err == nil {
		if s := m.destinations.view.Service(ir.ServiceOfTarget(host)); s != nil {
			if _, exists := s.RoutedPort(port, "http"); !exists {
				return m.unknownPort(s.Name, port, signals.HTTP)
			}
		}
	}
	return m.unknownName(authority, signals.HTTP)
}

// Lookup counts the DNS queries of a program for one name that does not exist.
type Lookup struct {
	// Name is empty for those that the program's resolver had no room for.
	Name string
	// Service is zero unless the name has the form of a service's.
	Service catalog.ServiceName
	// Existed is true if the program has resolved the name before.
	Existed bool
	Count   uint32
}

// ReadLookups returns the report of failed lookups, each of which counts as a connection. It is not the caller's fault if the
// service had recently vanished.
func (r *Reader) ReadLookups(lookups []Lookup, caller, clientRegion string, now time.Time) signals.Report {
	m := r.newReading(caller, clientRegion, now)
	for _, l := range lookups {
		n := min(uint64(l.Count), maxCount)
		d, known := m.destinations.accept(destination{kind: signals.Federated, service: l.Service, version: l.Service}, now)
		if known && (l.Existed || !d.exists(m.destinations.view)) {
			i := m.rowOf(d, signals.TCP, "", verdict{cause: signals.NoEndpoint})
			countFailed(&m.Rows[i], n)
		} else {
			countFailed(m.unknownName(l.Name, signals.TCP), n)
		}
	}
	return m.Report
}
