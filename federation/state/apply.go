package state

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// AuditEntry is one line of the region's audit log.
type AuditEntry struct {
	Seq    uint64    `json:"seq"`
	Time   time.Time `json:"time"`
	Actor  string    `json:"actor"`
	From   string    `json:"from,omitempty"`
	Action string    `json:"action"`
	Target string    `json:"target"`
	Detail string    `json:"detail,omitempty"`
}

// maxAuditDetail bounds the detail of an audit entry, in bytes.
const maxAuditDetail = 1024

// change is one command being applied: writes to records are collected and take effect together, or not at all.
type change struct {
	*State
	meta   Meta
	writes map[catalog.RecordKey]*catalog.Record // nil deletes
	after  []func()                              // changes other than records, which run if the command is accepted
	reset  bool                                  // the command begins a new epoch, so readers need a snapshot instead of a delta
}

// Apply runs one command. If the Result has a Code, the command was rejected and changed nothing. The delta is nil if no
// exported record changed. An error means that this release cannot run the command. Nothing was applied, and the caller must not
// apply any later command.
func (s *State) Apply(env Envelope) (Result, *catalog.Delta, error) {
	return s.applyAs(env, Protocol)
}

// applyAs is Apply for a release that understands commands up to the given protocol version.
func (s *State) applyAs(env Envelope, protocol int) (Result, *catalog.Delta, error) {
	if known, ok := s.seen.get(env.ID); ok { // a retry gets the result of the first attempt
		return known, nil, nil
	}
	cmd, err := env.decode(protocol)
	if err != nil {
		return Result{}, nil, ErrHalted.withf("%v", err)
	}
	c := &change{State: s, meta: env.Meta, writes: map[catalog.RecordKey]*catalog.Record{}}
	value, err := c.run(cmd, env.Version)
	var delta *catalog.Delta
	if err == nil {
		delta = c.commit()
		c.log(cmd)
	}
	result := Result{Version: s.Version(), Code: CodeOf(err)}
	if err != nil {
		result.Message = err.Error()
	} else if value != nil {
		result.Value = encodeValue(value)
	}
	s.seen.put(env.ID, result)
	return result, delta, nil
}

func (c *change) run(cmd Command, version int) (any, error) {
	if err := cmd.validate(); err != nil {
		return nil, err
	}
	if _, founding := cmd.(*Found); !founding && c.about.Epoch == 0 {
		return nil, ErrNotFounded
	}
	if common := c.CommonProtocol(); version > common {
		return nil, ErrProtocol.withf("command %q needs protocol %d, the oldest replica of this region understands %d: upgrade it first", cmd.kind(), version, common)
	}
	value, err := cmd.apply(c)
	if err == nil && version > c.about.Protocol {
		// From here on, a release that does not know this command cannot replay the log. Such
		// a replica must not join, and no replica may register a downgrade to it.
		c.onCommit(func() { c.about.Protocol = max(c.about.Protocol, version) })
	}
	return value, err
}

// get returns a record, taking the pending writes into account.
func (c *change) get(key catalog.RecordKey) (catalog.Record, bool) {
	if w, ok := c.writes[key]; ok {
		if w == nil {
			return catalog.Record{}, false
		}
		return *w, true
	}
	return c.Record(key)
}

// put writes a record, unless it would change nothing.
func (c *change) put(r catalog.Record) {
	key := r.Key()
	if old, ok := c.Record(key); ok && sameRecord(old, r) {
		delete(c.writes, key)
		return
	}
	c.writes[key] = &r
}

func (c *change) drop(key catalog.RecordKey) {
	if _, ok := c.Record(key); ok {
		c.writes[key] = nil
		return
	}
	delete(c.writes, key)
}

// onCommit schedules f to run if the command is accepted.
func (c *change) onCommit(f func()) { c.after = append(c.after, f) }

// commit applies the writes and returns them as a delta.
func (c *change) commit() *catalog.Delta {
	for _, f := range c.after {
		f()
	}
	if len(c.writes) == 0 {
		return nil
	}
	c.seq++
	delta := &catalog.Delta{Region: c.about.Region, Version: c.Version()}
	for _, key := range slices.Sorted(maps.Keys(c.writes)) {
		if r := c.writes[key]; r != nil {
			c.store(*r)
			delta.Upserts = append(delta.Upserts, *r)
			continue
		}
		if o := c.records[key.Kind()][key].Object; o != nil {
			delete(c.objects[o.Kind], o.Name)
		}
		delete(c.records[key.Kind()], key)
		delete(c.tombstones, key)
		delta.Deletes = append(delta.Deletes, key)
	}
	if c.reset {
		return nil
	}
	c.retainDelta(*delta)
	return delta
}

func (s *State) store(r catalog.Record) {
	key := r.Key()
	records := s.records[key.Kind()]
	if records == nil {
		records = map[catalog.RecordKey]catalog.Record{}
		s.records[key.Kind()] = records
	}
	records[key] = r
	if o := r.Object; o != nil {
		if s.objects[o.Kind] == nil {
			s.objects[o.Kind] = map[string]*catalog.Object{}
		}
		s.objects[o.Kind][o.Name] = o
	}
	if r.Object != nil && r.Object.Deleted {
		s.tombstones[key] = struct{}{}
	} else {
		delete(s.tombstones, key)
	}
}

func (c *change) log(cmd Command) {
	target, detail := cmd.audit()
	if target == "" {
		return
	}
	// The first audited command of each day expires the history, because that walks all of it.
	if n := len(c.State.audit); n > 0 && !c.State.audit[n-1].Time.Truncate(brief.Day).Equal(c.meta.Time.Truncate(brief.Day)) {
		c.expireServices()
	}
	c.auditSeq++
	c.State.audit = append(c.State.audit, AuditEntry{
		Seq: c.auditSeq, Time: c.meta.Time, Actor: c.meta.Actor, From: c.meta.From,
		Action: string(cmd.kind()), Target: target, Detail: brief.Prefix(detail, maxAuditDetail),
	})
	if over := len(c.State.audit) - AuditLimit; over > 0 {
		c.State.audit = c.State.audit[over:]
	}
}

// encodeValue encodes a value of this package's types, which cannot fail.
func encodeValue(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		return nil
	}
	return b
}
