// Package rolloutrun runs rollouts. Any replica accepts operators' commands, and the leader of each
// region judges the steps and writes the region's ballots. Package rollout makes the decisions.
package rolloutrun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

// writeTimeout limits one write, including the wait for the region's leader.
const writeTimeout = 15 * time.Second

// Runner performs this replica's part of the federation's rollouts. Read them from the catalog.
//
// Its errors are [state.Error] values. [state.ErrInvalid] and [state.ErrConflict] mean that a
// request was refused, and the message says why.
type Runner struct {
	Region  *consensus.Region
	Members *membership.Members
	Catalog *catalog.Catalog
	Load    *loadreport.Store
	Log     *slog.Logger
	// AlarmCredentials is the path of the file with the credentials of alarms, or "".
	AlarmCredentials string

	steps *prometheus.CounterVec
}

func failure(kind *state.Error, format string, args ...any) error {
	return &state.Error{Code: kind.Code, Message: fmt.Sprintf(format, args...)}
}

func (r *Runner) self() string { return r.Members.Self.Region }

// world gathers what the catalog knows about a rollout's services.
func (r *Runner) world(ro *canary.Rollout, now time.Time) rollout.World {
	name := catalog.ServiceName(ro.Service)
	w := rollout.World{
		Now: now, Conditions: r.Catalog.Conditions(), Drills: r.Catalog.Drills(), Routes: r.Catalog.TrafficStatusesOf(name),
		Service: r.Catalog.Service(name), Next: r.Catalog.RolloutBackend(name, catalog.ServiceName(ro.To())),
	}
	if len(ro.Spec.Gates) > 0 {
		w.Gates = drillstore.Gates(r.Catalog)
	}
	return w
}

// own identifies the current version of one of the region's objects. Call it before reading the
// content, so that a change in between makes the write fail.
func (r *Runner) own(kind catalog.ObjectKind, name string) state.RolloutWrite {
	w := state.RolloutWrite{ObjectKey: catalog.ObjectKey{Kind: kind, Name: canary.ObjectName(name, r.self())}}
	r.Region.Read(func(s *state.State) {
		if o := s.Object(w.ObjectKey); o != nil && !o.Deleted {
			w.Seen, w.Spec = o.Version.Generation, o.Spec
		}
	})
	return w
}

func holding(w state.RolloutWrite, value any) state.RolloutWrite {
	w.Spec, _ = json.Marshal(value) // a value that cannot be encoded is refused as an empty spec
	return w
}

// put stores objects, and waits until the catalog shows them.
func (r *Runner) put(ctx context.Context, meta state.Meta, id string, events []string, writes ...state.RolloutWrite) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := r.Region.Propose(ctx, meta, &state.PutRollout{Rollout: id, Writes: writes, Detail: strings.Join(events, "; ")})
	if err != nil {
		return err
	}
	for _, event := range events {
		r.Log.Info("rollout: "+event, "rollout", id, "actor", meta.Actor)
	}
	return r.Region.AwaitResult(ctx, r.Catalog, result)
}

// Do applies an operator's command to a rollout, and returns the new view.
func (r *Runner) Do(ctx context.Context, meta state.Meta, id string, c rollout.Command) (*canary.View, error) {
	const attempts = 10
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	c.Actor = meta.Actor
	meta.ID = ""
	for attempt := 1; ; attempt++ {
		if err := r.Region.CatchUp(ctx); err != nil {
			return nil, err
		}
		ballot := r.own(catalog.KindRolloutBallot, id)
		if err := r.Region.AwaitCatalog(ctx, r.Catalog); err != nil {
			return nil, err
		}
		v := r.Catalog.Rollout(id)
		if v == nil {
			return nil, failure(state.ErrNotFound, "rollout %.100s does not exist", id)
		}
		d, err := c.Apply(v, r.self(), time.Now().UTC())
		if err != nil {
			return nil, failure(state.ErrConflict, "%v", err)
		}
		if err = r.put(ctx, meta, id, d.Events, holding(ballot, d.Ballot)); err == nil {
			return r.Catalog.Rollout(id), nil
		}
		if !errors.Is(err, state.ErrConflict) || attempt == attempts {
			return nil, err
		}
	}
}

// Abort returns all regions to the stable version. It does nothing if the rollout has ended or
// does not exist, so aborting a finished rollout reverts nothing.
func (r *Runner) Abort(ctx context.Context, meta state.Meta, id, reason string) error {
	_, err := r.Do(ctx, meta, id, rollout.Command{Verb: rollout.Abort, Reason: reason})
	if v := r.Catalog.Rollout(id); v == nil || v.State.Ended() {
		return nil
	}
	return err
}

// AbortWarnings says why a return to the stable version would not help a rollout's clients.
func (r *Runner) AbortWarnings(v *canary.View) []string {
	stable := r.Catalog.RolloutBackend(catalog.ServiceName(v.Service), catalog.ServiceName(v.From))
	if rollout.HasAvailable(stable, r.Catalog.Conditions()) {
		return nil
	}
	return []string{fmt.Sprintf("the stable version %s has no healthy endpoint, so requests to %s will fail; restore it, or return to the new "+
		"version with \"federator rollout start %s --to %s --blue-green\"", v.From, v.Service, v.Service, v.To())}
}
