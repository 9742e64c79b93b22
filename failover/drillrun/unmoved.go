package drillrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
)

// maxUnmoved limits the services that a result names for each cause.
const maxUnmoved = 20

// unmovedWatch notes the traffic that a drill does not move, and that no load report would show: calls to a kept name, and the
// users whom a DNS provider sends. Only the region of the scope has one.
type unmovedWatch struct {
	// kept has the clusters whose calls to a service's kept name have stayed at some time.
	kept map[catalog.ServiceName]keptCalls
	// providers has the services whose provider should leave the region.
	providers map[catalog.ServiceName]*provider
}

type keptCalls struct {
	clusters []string
	why      string
}

type provider struct {
	delay time.Duration
	// told is true once a poll was told to leave.
	told bool
}

func newUnmovedWatch() *unmovedWatch {
	return &unmovedWatch{kept: map[catalog.ServiceName]keptCalls{}, providers: map[catalog.ServiceName]*provider{}}
}

// watchUnmoved looks at the services and the polls once more.
func (r *Runner) watchUnmoved(ctx context.Context, w *callWatch) {
	if w.drill.Kind != catalog.DrillEvacuate || w.drill.Scope.Region != r.Members.Self.Region {
		return
	}
	if w.unmoved == nil {
		w.unmoved = newUnmovedWatch()
		w.unmoved.noteServices(&w.world, w.drill.Scope)
	} else if w.ended.IsZero() {
		w.unmoved.noteServices(&w.world, w.drill.Scope)
	}
	if r.Polls != nil && w.unmoved.awaitsPolls() {
		w.unmoved.notePolls(r.Polls(ctx, w.drill.Scope.Region), w.begun)
	}
}

func (u *unmovedWatch) noteServices(world *whatif.World, scope catalog.Scope) {
	isWholeRegion := scope.Zone == "" && scope.Cluster == "" // a provider leaves nothing smaller
	for _, s := range world.Services {
		if clusters := whatif.Immovable(s, scope); len(clusters) > len(u.kept[s.Name].clusters) {
			u.kept[s.Name] = keptCalls{clusters, whatif.WhyImmovable(s, clusters)}
		}
		runsThere := slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region == scope.Region })
		if isWholeRegion && runsThere && u.providers[s.Name] == nil && outside.Concerns(world.Conditions, s.Name, scope) {
			u.providers[s.Name] = &provider{delay: outside.ProviderDelay(outside.SettingsOf(world.Conditions, s.Name))}
		}
	}
}

func (u *unmovedWatch) awaitsPolls() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(u.providers)), func(p *provider) bool { return !p.told })
}

func (u *unmovedWatch) notePolls(polls outside.Polls, begun time.Time) {
	for name, p := range u.providers {
		p.told = p.told || polls.LastLeave[name].After(begun)
	}
}

// addTo adds what is known so far to the result of a drill. u may be nil.
func (u *unmovedWatch) addTo(result *calljudge.Result, d *catalog.Drill) {
	if u == nil {
		return
	}
	var kept, stayed []string
	for _, name := range slices.SortedFunc(maps.Keys(u.kept), catalog.ServiceName.Compare) {
		kept = append(kept, fmt.Sprintf("the calls to %s in cluster %s were not moved, because %s",
			whatif.OwnName(name), brief.List(u.kept[name].clusters, 3), u.kept[name].why))
	}
	for _, name := range slices.SortedFunc(maps.Keys(u.providers), catalog.ServiceName.Compare) {
		switch p, hold := u.providers[name], time.Duration(d.Shape.Hold); {
		case !p.told:
			stayed = append(stayed, fmt.Sprintf("the outside traffic of %s was not moved, because no poll in %s was told to leave", name, d.Scope.Region))
		case hold < p.delay:
			stayed = append(stayed, fmt.Sprintf("the outside traffic of %s may not have moved, because its provider needs %s and the hold was %s",
				name, p.delay, hold))
		default:
			result.ToldToLeave = append(result.ToldToLeave, name.String())
		}
	}
	result.Unmoved = slices.Concat(brief.Most(kept, maxUnmoved), brief.Most(stayed, maxUnmoved))
	result.ToldToLeave = brief.Most(result.ToldToLeave, maxUnmoved)
}
