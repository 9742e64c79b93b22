package errorfailover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/signals/loadreport"
)

const (
	stepEvery    = 200 * time.Millisecond
	cleanEvery   = 10 * time.Second
	writeTimeout = 5 * time.Second
)

// Raft reads and writes the state of the region.
type Raft interface {
	Read(func(*state.State))
	Write(context.Context, state.Command) error
}

// Runner applies the decisions of [State.Step] to every service whose policy enables failover on
// errors. It writes to Raft when a breaker changes its state, and to renew a decision at half of
// its lifetime.
type Runner struct {
	Region  string
	Catalog *catalog.Catalog
	Store   *loadreport.Store
	Raft    Raft
	Log     *slog.Logger
}

// Lead runs until ctx ends. It must run on the region's leader only.
func (r *Runner) Lead(ctx context.Context) {
	watch := r.Catalog.Watch()
	defer watch.Close()
	enabled := map[catalog.ServiceName]*State{}
	active := map[catalog.ServiceName]bool{} // may have a suspicion or a decision, or remember one
	clean := rate.Sometimes{Interval: cleanEvery}
	decisions := true // the region may have stored some
	failures := feature.ErrorLog{Log: r.Log, Message: "could not store a decision of failover on errors; trying again", Every: time.Minute}
	defer r.Store.WantFreshSummaries(false)
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		ch := watch.Take()
		r.follow(ch, enabled, active)
		errs := r.stepActive(ctx, enabled, active)
		r.Store.WantFreshSummaries(len(active) > 0) // a decision waits only for summaries that are newer than its suspicion
		decisions = decisions || ch.All || ch.Conditions || len(active) > 0
		if decisions {
			clean.Do(func() {
				var err error
				decisions, err = r.deleteUnused(ctx, enabled)
				errs = append(errs, err)
			})
		}
		next := feature.Next{Poll: stepEvery}
		if len(enabled) == 0 {
			next = feature.Next{Poll: cleanEvery, Changed: watch.Changed()}
		}
		return next, errors.Join(errs...)
	})
}

// stepActive steps the services that have load reports or are active. The others cannot change, so
// a policy costs nothing while its service has no traffic.
func (r *Runner) stepActive(ctx context.Context, enabled map[catalog.ServiceName]*State, active map[catalog.ServiceName]bool) (errs []error) {
	if len(enabled) > 0 {
		for _, name := range r.Store.Services() {
			if enabled[name] != nil {
				active[name] = true
			}
		}
	}
	for name := range active {
		s := enabled[name]
		if s == nil {
			delete(active, name)
		} else if err := r.step(ctx, name, s); err != nil {
			errs = append(errs, err)
		} else if len(s.closed) == 0 && r.decision(name) == nil {
			delete(active, name)
		}
	}
	return errs
}

// decision returns this region's stored decision about a service, or nil.
func (r *Runner) decision(name catalog.ServiceName) (d *catalog.BreakerDecision) {
	r.Raft.Read(func(s *state.State) {
		_, _, d = catalog.ReadBreakerDecision(s.Object(catalog.BreakerKey(r.Region, name)))
	})
	return d
}

// follow keeps an entry for each service that has failover on errors. A new entry is active,
// because an earlier leader may have left a decision.
func (r *Runner) follow(ch catalog.Changes, enabled map[catalog.ServiceName]*State, active map[catalog.ServiceName]bool) {
	names := ch.Services
	if ch.All {
		names = nil
		for _, s := range r.Catalog.Services() {
			if s.Traffic != nil {
				names = append(names, s.Name)
			}
		}
		names = slices.AppendSeq(names, maps.Keys(enabled))
	}
	for _, name := range names {
		if s := r.Catalog.Service(name); s == nil || s.Traffic.ServicePolicy().ErrorFailover == nil {
			delete(enabled, name)
		} else if enabled[name] == nil {
			enabled[name], active[name] = &State{}, true
		}
	}
}

// step advances the breakers of one service. They are always read from Raft, so a write that
// failed or whose outcome is unknown needs no special care.
func (r *Runner) step(ctx context.Context, name catalog.ServiceName, s *State) error {
	service, now := r.Catalog.Service(name), time.Now()
	if service == nil || service.Traffic.ServicePolicy().ErrorFailover == nil {
		return nil
	}
	key := catalog.BreakerKey(r.Region, name)
	current := r.decision(name)
	in := Input{Now: now, Service: name, Rule: service.Traffic.ServicePolicy().ErrorFailover.Rule(), Reports: r.reports(service)}
	recent := in.Reports(now.Add(-in.Rule.Window))
	if current == nil && recent.Total().Errors == 0 && len(s.closed) == 0 {
		s.audited = nil
		return nil
	}
	checkedNow := r.Catalog.Now() // the catalogs end a decision by this time
	expired := current != nil && !checkedNow.Before(current.Until())
	s.Breakers = nil
	if current != nil && !expired {
		s.Breakers = current.Breakers
	}
	in.Serving, in.Summaries = serving(service), r.Store.Summaries()
	in.Reports = ofVersions(r.versionsInUse(service), in.Reports)
	r.Raft.Read(func(st *state.State) { in.Recovering = r.Store.Recovering(st.About().Founded, now) })
	next, changes := s.Step(in)
	lifetime := lifetimeOf(in.Rule.Window)
	renew := len(next.Breakers) > 0 && len(changes) == 0 && (len(recent) > 0 || in.Recovering) && current.Until().Sub(checkedNow) < lifetime/2
	if expired {
		for _, b := range current.Breakers {
			changes = slices.Insert(changes, 0, Change{catalog.Breaker{Locality: b.Locality, State: Closed}, "the decision has expired"})
		}
	}
	if err := r.record(ctx, name, s, changes); err != nil {
		return err
	}
	if len(changes) > 0 || renew || expired {
		decision := catalog.BreakerDecision{DecidedAt: checkedNow, Duration: catalog.Duration(lifetime), Breakers: next.Breakers}
		if err := r.store(ctx, key, decision); err != nil {
			return err
		}
	}
	*s = next
	return nil
}

// lifetimeOf returns how long a decision lasts unless it is renewed.
func lifetimeOf(window time.Duration) time.Duration { return min(4*window, catalog.MaxBreakerDuration) }

func (r *Runner) reports(s *catalog.Service) func(time.Time) loadreport.Rows {
	return func(since time.Time) loadreport.Rows {
		query := loadreport.Query{Service: s.Name, Since: since}
		all := r.Store.Read(query).Rows
		if s.Traffic.ServiceObjective().CountsStatuses() {
			all = withErrorStatuses(all, r.Store.ReadGolden(query).Rows)
		}
		return slices.DeleteFunc(all, func(row loadreport.Row) bool { return row.ClientRegion != r.Region || !row.Kind.CallsFederation() })
	}
}

// serving returns, for each locality, the versions of a service with an available endpoint there.
func serving(s *catalog.Service) map[catalog.Locality][]catalog.ServiceName {
	out := map[catalog.Locality][]catalog.ServiceName{}
	add := func(version *catalog.Service) {
		for _, b := range version.Backends {
			for i, health := range b.Health {
				at := catalog.Locality{Region: b.Region, Zone: b.Set.Endpoints[i].Zone}
				if health != catalog.Unhealthy && health != catalog.Draining && !slices.Contains(out[at], version.Name) {
					out[at] = append(out[at], version.Name)
				}
			}
		}
	}
	add(s)
	for _, version := range s.Versions {
		if version != nil {
			add(version)
		}
	}
	return out
}

// store writes a decision, or deletes the object if all breakers are closed.
func (r *Runner) store(ctx context.Context, key catalog.ObjectKey, d catalog.BreakerDecision) (err error) {
	put := &state.PutObject{ObjectKey: key, Deleted: len(d.Breakers) == 0}
	if !put.Deleted {
		if put.Spec, err = json.Marshal(d); err != nil {
			return err
		}
	}
	return r.write(ctx, put)
}

func (r *Runner) write(ctx context.Context, cmd state.Command) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return r.Raft.Write(ctx, cmd)
}

// record explains changes in the log and in the audit log, before they are stored. In the other order, a leader that fails in
// between would leave a change without an entry. A change that is tried again gets no second entry.
func (r *Runner) record(ctx context.Context, name catalog.ServiceName, s *State, changes []Change) error {
	for _, c := range changes {
		change := fmt.Sprint(c.Locality, c.State)
		if slices.Contains(s.audited, change) {
			continue
		}
		if err := r.write(ctx, &state.Audit{Action: "failover on errors", Target: "service/" + name.String(), Detail: c.String()}); err != nil {
			return err
		}
		r.Log.Warn("failover on errors: "+c.String(), "service", name.String())
		s.audited = append(s.audited, change)
	}
	return nil
}

// deleteUnused deletes this region's expired decisions for services that no longer have the policy.
// The authority region also deletes those of removed regions. It reports whether it found any decision.
func (r *Runner) deleteUnused(ctx context.Context, enabled map[catalog.ServiceName]*State) (found bool, err error) {
	var unused []catalog.ObjectKey
	members := r.Catalog.Conditions().Reach
	now := r.Catalog.Now()
	r.Raft.Read(func(s *state.State) {
		for _, o := range s.Objects(catalog.KindBreaker) {
			region, name, d := catalog.ReadBreakerDecision(o)
			found = found || d != nil
			if d == nil || now.Before(d.Until()) {
				continue
			}
			if _, member := members[region]; region == r.Region && enabled[name] == nil || !member && s.About().Authority {
				unused = append(unused, o.ObjectKey)
			}
		}
	})
	var errs []error
	for _, key := range unused {
		errs = append(errs, r.store(ctx, key, catalog.BreakerDecision{}))
	}
	return found, errors.Join(errs...)
}

// String describes the change with its numbers.
func (c Change) String() string {
	parts := []string{fmt.Sprintf("the breaker of %s is %s, because %s", c.Locality, c.State, c.Reason)}
	if c.Observed.Requests > 0 && c.State != catalog.BreakerHalfOpen {
		parts = append(parts, describe(c.Observed))
	}
	if c.Elsewhere.Requests > 0 && (c.Reason == reasonStandsOut || c.Reason == reasonAlike) {
		parts = append(parts, "elsewhere "+describe(c.Elsewhere))
	}
	if c.State == catalog.BreakerOpen {
		parts = append(parts, "next trial in "+c.RetryAt.Sub(c.Since).String())
	}
	return strings.Join(parts, "; ")
}

func describe(r catalog.ErrorRate) string {
	callers := "1 caller"
	if r.Callers != 1 {
		callers = fmt.Sprint(r.Callers, " callers")
	}
	return fmt.Sprintf("%.1f%% errors (%d of %d requests, %s)", float64(r.PerMillion)/1e4, r.Errors, r.Requests, callers)
}

// Feature returns what a replica runs for failover on errors.
func Feature(r *Runner) feature.Feature {
	return feature.Feature{Lead: r.Lead, Snapshot: func() feature.Snapshot { return Snapshot{} }}
}
