package dns

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
)

// This file counts lookups by service and by name; see Config.Lookups.

// lookupCell is an element of a service's list of counters, which has one for each kind of client that has asked.
type lookupCell struct {
	at     localityID
	shared bool
	cell   *counter.Cell
	next   *lookupCell
}

// lookupCell returns the counter of a client.
func (w *worker) lookupCell(snapshot *snapshot, p *prepared, client *clientInfo) *counter.Cell {
	first := p.lookups.Load()
	for c := first; c != nil; c = c.next {
		if c.at == client.at && c.shared == client.shared {
			return c.cell
		}
	}
	at := snapshot.localities[client.at]
	if client.shared { // the zone is that of the replica or of a resolver
		at.Zone = ""
	}
	cell := w.s.cfg.Lookups.Cell(p.service.Name, at)
	p.lookups.CompareAndSwap(first, &lookupCell{client.at, client.shared, cell, first}) // if that fails, the next query tries again
	return cell
}

// countLookup counts the finished answer for a service. It leaves out one without records if that is truncated, or is for a
// family or a type that the service does not have.
func (w *worker) countLookup(snapshot *snapshot, name *node, client *clientInfo, hasTable bool) {
	result := counter.Answered
	switch {
	case w.an > 0:
	case !w.isLookup() || w.flags&flagTC != 0:
		return
	case w.rcode == rcodeRefused:
		result = counter.Refused
	case hasTable && w.expectsRecords(name):
		result = counter.Empty
	default:
		return
	}
	w.lookupCell(snapshot, name.service, client).Add(result)
}

func (w *worker) isLookup() bool {
	return w.q.qtype == typeA || w.q.qtype == typeAAAA || w.q.qtype == typeSRV
}

// expectsRecords requires that a table of the service has been built.
func (w *worker) expectsRecords(name *node) bool {
	if w.q.qtype == typeSRV {
		return name.kind != nodeEndpoint && len(name.service.service.Ports) > 0
	}
	return name.kind == nodeService && name.service.expects(w.q.qtype)
}

// countUnknown counts the query as one for a name that does not exist.
func (w *worker) countUnknown() {
	if w.isLookup() && w.s.public == nil {
		w.s.cfg.Lookups.AddUnknown(w.q.name[:w.q.nameLen])
	}
}

// hasServiceForm reports whether the queried name begins like that of a service, with NAME.NAMESPACE.svc.
func (w *worker) hasServiceForm() bool { return w.q.labels > 2 && relativeName{q: &w.q}.is(2, "svc") }

func (s *Server) withdrawLookups(name catalog.ServiceName, now time.Time) {
	s.cfg.Lookups.Withdraw(name, append(packLabel(appendIndexKey(nil, name), "svc"), s.zone...), now)
}
