package drillrun

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/internal/brief"
)

const (
	// lookEvery is the time between two looks at the callers. In the last seconds of the hold, there is one at each opportunity.
	lookEvery  = 2 * time.Second
	holdEnding = 5 * time.Second
	// firstLookWithin is how long after the beginning of a drill a look still shows the callers as they were before it.
	firstLookWithin = 5 * time.Second
)

// callersWatch keeps the ledger of an evacuation. Only the region of the scope has one.
type callersWatch struct {
	ledger *ledger.Watch
	looked time.Time
	// providers has the services whose DNS provider should leave the region, and whether a poll was told to.
	providers map[catalog.ServiceName]bool
	// world has the call graph from the end of the hold, once that has come.
	world *drill.World
}

func newCallersWatch(world *drill.World, scope catalog.Scope, times ledger.Times) *callersWatch {
	c := &callersWatch{ledger: ledger.NewWatch(scope, times, world.Services, world.Graph.NamesOf), providers: map[catalog.ServiceName]bool{}}
	isWholeRegion := scope.Zone == "" && scope.Cluster == "" // a provider leaves nothing smaller
	for _, s := range world.Services {
		if isWholeRegion && outside.Concerns(world.Conditions, s.Name, scope) && slices.ContainsFunc(s.Backends, scope.Touches) {
			c.providers[s.Name] = false
		}
	}
	return c
}

func (c *callersWatch) notePolls(polls outside.Polls) {
	for name, told := range c.providers {
		c.providers[name] = told || polls.LastLeave[name].After(c.ledger.Begun)
	}
}

// watchCallers takes one more look, from the beginning of a drill until its return.
func (r *Runner) watchCallers(ctx context.Context, w *callWatch) {
	d := w.drill
	if d.Kind != catalog.DrillEvacuate || d.Scope.Region != r.Members.Self.Region {
		return
	}
	times := ledger.TimesOf(&d, w.begun)
	times.EndAt(w.ended)
	world := drill.World{Services: w.world.Services, Conditions: w.world.Conditions, Now: time.Now()}
	if w.callers == nil {
		world.Graph = w.world.Graph
		w.callers = newCallersWatch(&world, d.Scope, times)
		w.partial = w.partial || world.Now.Sub(w.begun) > firstLookWithin
	}
	c := w.callers
	c.ledger.Times = times
	if slices.Contains(slices.Collect(maps.Values(c.providers)), false) {
		c.notePolls(r.Polls(ctx, d.Scope.Region))
	}
	switch left := times.Restored.Sub(world.Now); {
	case left <= 0 && c.world == nil:
		world.Graph = r.Calls.Graph(ctx)
		c.world = &world
	case left > 0 && (left < holdEnding || world.Now.Sub(c.looked) >= lookEvery):
		look := r.Callers(ctx, d.Scope, c.looked)
		c.looked = look.At
		// An answer from after the return may have calls that have come back.
		if current, _ := r.Catalog.Drill(d.ID); current.State == catalog.DrillRunning && time.Now().Before(times.Restored) {
			world.NoteCallers(c.ledger, d, look)
		}
	}
}

// addTo adds the ledger to a region's evidence. Before the return, it has only the callers that have vanished, because each of the
// others may still arrive.
func (c *callersWatch) addTo(e *drill.Evidence, w *callWatch, nameOf func(string) string) {
	for _, name := range w.proof.tested {
		c.ledger.NoteTest(name, w.proof.succeeded[name] > 0)
	}
	e.Ledger = c.ledger.Result()
	for i := range e.Ledger.Entries {
		entry := &e.Ledger.Entries[i]
		for _, name := range []*string{&entry.Caller, &entry.Workload, &entry.Pod} {
			if *name != "" {
				*name = nameOf(*name)
			}
		}
	}
	if c.world == nil {
		e.Ledger = &ledger.Result{Entries: slices.DeleteFunc(e.Ledger.Entries, func(e ledger.Entry) bool { return e.Fate != ledger.Vanished })}
		return
	}
	c.world.AddDependencies(e.Ledger, w.drill)
	for _, name := range slices.SortedFunc(maps.Keys(c.providers), catalog.ServiceName.Compare) {
		switch delay := outside.ProviderDelay(outside.SettingsOf(c.world.Conditions, name)); {
		case !c.providers[name]:
			e.Ledger.Add(name, ledger.Limit{Code: ledger.OutsideStays, Names: []string{w.drill.Scope.Region}})
		case c.ledger.Restored.Sub(c.ledger.Shifted) < delay:
			e.Ledger.Add(name, ledger.Limit{Code: ledger.SlowProvider, Needs: catalog.Duration(delay)})
		default:
			e.ToldToLeave = append(e.ToldToLeave, name.String())
		}
	}
	e.ToldToLeave = brief.Most(e.ToldToLeave, 20)
}
