package dns

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
)

const (
	// rampTick is how often ramps that are due are stepped.
	rampTick = 100 * time.Millisecond
	// sweepTurns is the number of draw periods after which unused tables are dropped.
	sweepTurns = 600
)

// follow keeps the answers current until the context ends.
func (s *Server) follow(ctx context.Context, w *catalog.Watch) error {
	turns := time.NewTicker(drawPeriod)
	defer turns.Stop()
	ramps := time.NewTicker(rampTick)
	defer ramps.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Changed():
			s.apply(w.Take(), s.clock())
			s.refresh(w.Changed())
		case <-s.vipsChanged():
			s.applyVIPs(s.clock())
		case <-ramps.C:
			s.stepRamps(s.clock())
		case <-turns.C:
			s.turn()
			if s.second.Load()%sweepTurns == 0 {
				s.sweep()
			}
		}
	}
}

// apply updates the answers after a change of the catalog.
func (s *Server) apply(ch catalog.Changes, now time.Time) {
	changed, all := s.follower.Take(ch)
	old := s.snapshot.Load()
	next := old
	if c := s.follower.Conditions(); old == nil || old.conditions != c {
		next = s.newSnapshot(c)
	}
	names := map[catalog.ServiceName]bool{}
	for _, n := range changed {
		names[n] = true
	}
	if all {
		for p := range s.index.all {
			names[p.service.Name] = true
		}
		for _, svc := range s.catalog.Services() {
			names[svc.Name] = true
		}
	}
	for name := range names {
		s.update(name, next, now)
	}
	s.snapshot.Store(next)
	if next != old || len(changed) > 0 {
		s.serial.Add(1)
	}
}

// update rebuilds the answers of one service, if they have changed.
func (s *Server) update(name catalog.ServiceName, w *snapshot, now time.Time) {
	in, again := s.follower.Input(name, now)
	svc, factors := in.Service, in.Ramp
	if again.IsZero() {
		delete(s.rampDue, name)
	} else {
		s.rampDue[name] = again
	}
	old := s.index.find([]byte(indexKey(name)))
	if svc == nil {
		s.index.set(name, nil)
		if old != nil {
			old.retire(s.tables)
		}
		return
	}
	ips := s.lookupVIP(svc)
	if old != nil && old.service == svc && maps.Equal(old.ramp, factors) && slices.Equal(old.vip.addresses(), ips) {
		return
	}
	next := newPrepared(svc, factors, s.ttl, &s.tallyIndex)
	next.vip = s.newVIP(svc, ips)
	s.replace(old, next, w)
}

// replace publishes a service. It first builds the tables for the localities of this region, and
// for those that clients have used.
func (s *Server) replace(old, next *prepared, w *snapshot) {
	keys := map[tableKey]bool{}
	for _, id := range w.eager {
		keys[tableKey(id)] = true
	}
	if old != nil {
		for _, t := range *old.tables.Load() {
			keys[t.key] = keys[t.key] || t.used.Load()
		}
	}
	for key, wanted := range keys {
		if wanted {
			next.build(w, key, s.tables)
		}
	}
	s.index.set(next.service.Name, next)
	if old != nil {
		old.retire(s.tables)
	}
}

// stepRamps steps the ramps that are due.
func (s *Server) stepRamps(now time.Time) {
	w := s.snapshot.Load()
	for name, due := range s.rampDue {
		if !now.Before(due) {
			s.update(name, w, now)
		}
	}
}

// refresh rebuilds the outdated tables that are in use, so that queries do not have to. It stops
// when urgent is readable.
func (s *Server) refresh(urgent <-chan struct{}) {
	w := s.snapshot.Load()
	if s.fresh == w.generation {
		return
	}
	for p := range s.index.all {
		if len(urgent) > 0 {
			return
		}
		for _, t := range *p.tables.Load() {
			if t.generation != w.generation && t.used.Load() {
				p.build(w, t.key, s.tables)
			}
		}
	}
	s.fresh = w.generation
}

func (s *Server) sweep() {
	for p := range s.index.all {
		p.sweep(s.tables)
	}
}

// newSnapshot prepares the conditions for queries.
func (s *Server) newSnapshot(c *catalog.Conditions) *snapshot {
	w := &snapshot{conditions: c, regions: map[string]localityID{}, generation: 1}
	if old := s.snapshot.Load(); old != nil {
		w.generation = old.generation + 1
	}
	own := s.ids.id(s.cfg.Own)
	w.eager = []localityID{own}
	for _, at := range c.Localities {
		if at.Region == s.cfg.Own.Region && at != s.cfg.Own {
			w.eager = append(w.eager, s.ids.id(at))
		}
	}
	for _, r := range append(c.Regions(), c.Region, s.cfg.Own.Region) {
		w.regions[r] = s.ids.id(catalog.Locality{Region: r})
	}
	w.clients = newClients(own, c, &s.cfg, &s.ids)
	w.localities, w.clusters = slices.Clone(s.ids.names), append([]string{""}, s.ids.clusters...)
	return w
}
