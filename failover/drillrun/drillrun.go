package drillrun

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/alarms"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/telemetry/callgraph"
)

const (
	// guardEvery is how often a leader checks the drills when nothing has changed.
	guardEvery = 500 * time.Millisecond
	// drillTimeout limits one command about a drill.
	drillTimeout = 5 * time.Second
)

// Metrics count what this replica does about drills.
type Metrics struct {
	running, cutOff prometheus.Gauge
	votes           *prometheus.CounterVec
	ends            *prometheus.CounterVec
}

// NewMetrics registers the metrics of drills.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		running: prometheus.NewGauge(prometheus.GaugeOpts{Name: "federator_federation_drills_running", Help: "Drills that are running, as this replica sees them."}),
		cutOff:  prometheus.NewGauge(prometheus.GaugeOpts{Name: "federator_federation_drill_cut_off", Help: "1 while a drill cuts this replica's region off."}),
		votes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_federation_drill_votes_total",
			Help: "Votes that this replica cast as leader: granted or refused."}, []string{"vote"}),
		ends: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_federation_drill_ends_total",
			Help: "Drills that this replica ended as leader: aborted (by a safety rule, gate or alarm) or interrupted."}, []string{"outcome"}),
	}
	var errs []error
	for _, c := range []prometheus.Collector{m.running, m.cutOff, m.votes, m.ends} {
		errs = append(errs, reg.Register(c))
	}
	return m, errors.Join(errs...)
}

// note counts a command that was accepted.
func (m *Metrics) note(cmd state.Command) {
	switch c := cmd.(type) {
	case *state.CastBallot:
		m.votes.WithLabelValues(map[bool]string{true: "granted", false: "refused"}[c.Granted]).Inc()
	case *state.MarkBallot:
		if c.End != nil {
			m.ends.WithLabelValues(string(c.End.Outcome)).Inc()
		}
	}
}

// Proposer writes the commands of drills to the region's log.
type Proposer struct {
	Region  *consensus.Region
	Members *membership.Members
	Catalog *catalog.Catalog
}

// Runner performs this replica's part of the federation's drills.
type Runner struct {
	Proposer
	Peers     *membership.Peers
	Log       *slog.Logger
	Metrics   *Metrics
	Isolation *Isolation
	Sampler   *sampler
	// AlarmCredentials is the path of the file with the credentials of alarms, or "".
	AlarmCredentials string
	// Calls has the call graph and the reports of the region's clients, and Callers the traffic that really reaches endpoints.
	Calls   *callgraph.Service
	Callers ledger.Reader
	// Tests sends the test requests of policies, and LookedUp has the services that were looked up in the region since a time.
	Tests    *testrequests.Sender
	LookedUp func(ctx context.Context, since time.Time) map[catalog.ServiceName][]string
	// TryFromPods lets the pods that call a scope connect to its standbys, in this region and in the listed ones.
	TryFromPods func(ctx context.Context, scope catalog.Scope, regions []string) []*nodespb.Failure
	// Polls returns those of the DNS providers in a region.
	Polls func(ctx context.Context, region string) outside.Polls

	// watches belongs to [Runner.JudgeCalls].
	watches map[string]*callWatch
}

// Feature returns what a replica runs for drills. guard makes a task wait while the clock is in doubt.
func (r *Runner) Feature(guard func(func(context.Context) error) func(context.Context) error) feature.Feature {
	return feature.Feature{
		Run:  []func(context.Context) error{r.Isolation.Follow},
		Lead: r.Lead,
		Tasks: []feature.Task{
			{Name: "start scheduled drills", Every: ScheduleEvery, Do: guard(r.KeepSchedules)},
			{Name: "judge the calls during drills", Every: judgeEvery, Do: r.JudgeCalls},
			{Name: "collect the samples of drills", Every: judgeEvery, Do: guard(r.CollectSamples)},
			{Name: "store the verdicts of drills", Every: ScheduleEvery, Do: guard(r.StoreVerdicts)},
			{Name: "delete old drills", Every: feature.RetireEvery, Do: guard(r.RetireDrills)},
		},
	}
}

// leader does a leader's part in the drills of the federation.
type leader struct {
	r        *Runner
	seen     map[string]time.Time // since when each drill is known
	alarms   *alarms.Poller
	standbys standbyTests
}

// Lead runs the leader's part until ctx ends. It acts on every change, and also every guardEvery, because
// some failures cause no change in the catalog.
func (r *Runner) Lead(ctx context.Context) {
	c := &leader{r: r, seen: map[string]time.Time{}, alarms: alarms.NewPoller(r.Log, "drill", r.AlarmCredentials)}
	defer c.alarms.Close()
	defer c.standbys.running.Wait()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() { r.Tests.Run(ctx) })
	watch := r.Catalog.Watch()
	defer watch.Close()
	feature.Loop(ctx, feature.ErrorLog{}, func(ctx context.Context) (feature.Next, error) {
		c.step(ctx) // it logs its own errors
		return feature.Next{Poll: guardEvery, Objects: watch}, nil
	})
}

// step decides once, and proposes the resulting commands.
func (c *leader) step(ctx context.Context) {
	if len(c.r.Catalog.Drills()) == 0 {
		clear(c.seen)
		c.alarms.Watch(ctx, nil)
		return
	}
	w := c.r.World(c.r.Catalog.Now())
	c.note(w)
	c.alarms.Watch(ctx, w.alarming())
	w.failing = c.alarms.Failed
	w.standbys = c.standbys.follow(ctx, c.r, w.drills)
	for _, a := range w.decide() {
		c.act(ctx, a)
	}
}

// note remembers since when each drill is known.
func (c *leader) note(w *world) {
	for i := range w.drills {
		if id := w.drills[i].ID; c.seen[id].IsZero() {
			c.seen[id] = w.now
		}
	}
	maps.DeleteFunc(c.seen, func(id string, _ time.Time) bool {
		return !slices.ContainsFunc(w.drills, func(v catalog.DrillView) bool { return v.ID == id })
	})
	w.seen = c.seen
}

// act proposes one command. If the region's vote is not free, and it cannot wait any longer, it proposes a refusal
// that says why.
func (c *leader) act(ctx context.Context, a action) {
	err := c.r.Propose(ctx, a.cmd)
	if vote, ok := a.cmd.(*state.CastBallot); ok && vote.Granted && !a.mayWait && errors.Is(err, state.ErrConflict) {
		a.cmd = &state.CastBallot{Drill: vote.Drill, Scope: vote.Scope, Reason: brief.Clip(err.Error(), 2000, "...")}
		a.says = "this region refuses a drill"
		err = c.r.Propose(ctx, a.cmd)
	}
	log := c.r.Log.With("drill", a.drill)
	switch {
	case errors.Is(err, state.ErrConflict) || ctx.Err() != nil:
		log.Debug("ignored an outdated drill command", "error", err)
	case err != nil:
		log.Warn("could not act on a drill; trying again", "error", err)
	default:
		c.r.Metrics.note(a.cmd)
		if a.says != "" {
			log.Info(a.says, detailOf(a.cmd)...)
		}
	}
}

// detailOf returns the log attributes of a command, apart from the drill's ID.
func detailOf(cmd state.Command) []any {
	switch c := cmd.(type) {
	case *state.AdvanceDrill:
		return []any{"state", c.State, "outcome", c.Outcome, "detail", c.Detail}
	case *state.CastBallot:
		return []any{"scope", c.Scope.String(), "reason", c.Reason}
	case *state.MarkBallot:
		if c.End != nil {
			return []any{"outcome", c.End.Outcome, "reason", c.End.Reason}
		}
		if c.Ack != nil {
			return []any{"phase", c.Ack.Phase}
		}
	}
	return nil
}

// Propose proposes a command and waits until the catalog shows what it did,
// so that the next decision knows of it.
func (r *Proposer) Propose(ctx context.Context, cmd state.Command) error {
	ctx, cancel := context.WithTimeout(ctx, drillTimeout)
	defer cancel()
	result, err := r.Region.Propose(ctx, r.Region.Meta(), cmd)
	if err != nil {
		return err
	}
	_ = r.Region.AwaitResult(ctx, r.Catalog, result) // the command has succeeded either way
	return nil
}

// AwaitFreeVote waits until a region has released its votes for the drills that have ended, which its leader does a moment after
// their end. Until then the region would refuse to start an overlapping drill.
func AwaitFreeVote(ctx context.Context, c *catalog.Catalog, region string) {
	ctx, cancel := context.WithTimeout(ctx, drillTimeout)
	defer cancel()
	holdsVote := func(v catalog.DrillView) bool {
		b := v.Ballot(region)
		return v.State == catalog.DrillEnded && b != nil && b.Granted && !b.Released
	}
	for slices.ContainsFunc(c.Drills(), holdsVote) && wait.For(ctx, 10*time.Millisecond) {
	}
}

// World gathers what decisions about drills depend on.
func (r *Runner) World(now time.Time) *world {
	cond := r.Catalog.Conditions()
	w := &world{
		now: now, region: r.Members.Self.Region, Members: r.Members.Regions(),
		drills: r.Catalog.Drills(), seen: map[string]time.Time{},
		isolated: cond.Isolated || cond.CutOff != "",
		probing:  awaitsProbes(cond, r.Members.Others()),
		judge:    r.Judge,
		failing:  func(string) string { return "" },
		blocked:  func(name string) bool { return blocked(drillstore.Schedules(r.Catalog)[name], now) },
	}
	for _, e := range r.Catalog.ScopedEvacuations() {
		if !e.FromCluster() { // a namespace must not be able to prevent scheduled drills
			w.evacuations = append(w.evacuations, e.Scope.String())
		}
	}
	slices.Sort(w.Members)
	return w
}

// awaitsProbes reports whether the local region will count as cut off, unless an endpoint of another region answers its first probe.
// The probes of one region can fail before those of the others. That must not look like the loss of a standby.
func awaitsProbes(c *catalog.Conditions, others []string) bool {
	isSilent := func(region string) bool { return c.Reach[region] == catalog.Silent }
	answers := func(region string) bool { return !isSilent(region) && c.Reach[region] != catalog.Out }
	return slices.ContainsFunc(others, isSilent) && !slices.ContainsFunc(others, answers)
}

// alarming returns the alarms of the running drills that this region coordinates,
// by drill.
func (w *world) alarming() map[string][]catalog.Alarm {
	out := map[string][]catalog.Alarm{}
	for i := range w.drills {
		if v := &w.drills[i]; v.Region == w.region && v.State == catalog.DrillRunning && len(v.Alarms) > 0 {
			out[v.ID] = v.Alarms
		}
	}
	return out
}

// Judge returns the current findings against a drill.
func (r *Proposer) Judge(d catalog.Drill) []drill.Finding {
	return drill.Check(drill.World{
		Services: r.Catalog.Services(), Conditions: r.Catalog.Conditions(),
		Gates: drillstore.Gates(r.Catalog), Drills: r.Catalog.Drills(), Now: r.Catalog.Now(),
	}, d)
}

// RetireDrills deletes expired drill records.
func (r *Runner) RetireDrills(ctx context.Context) error {
	about := r.Region.About()
	if !feature.MayWrite(about) {
		return nil
	}
	var errs []error
	objects := r.Catalog.Objects(append([]catalog.ObjectKind{catalog.KindDrill}, regionalKinds...)...)
	for _, key := range retired(objects, r.World(r.Catalog.Now()), about.Authority) {
		_, err := r.Region.Propose(ctx, r.Region.Meta(), &state.PutObject{ObjectKey: key, Deleted: true})
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
