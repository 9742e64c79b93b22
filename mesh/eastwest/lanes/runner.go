package lanes

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

const (
	// batchFor limits how often the lanes are allotted while services keep changing.
	batchFor     = 200 * time.Millisecond
	retryAfter   = time.Second
	writeTimeout = 5 * time.Second
	pageCount    = catalog.MaxLanes / catalog.LanesPerPage
)

// errRestored delays allotting, because clients may hold newer lanes than the backup or the surviving replica did.
var errRestored = errors.New("the region was restored or recovered, and waits for its new epoch and its latest lanes from the other regions")

// Raft reads and writes the state of the region.
type Raft interface {
	About() state.About
	Read(func(*state.State))
	Write(context.Context, state.Command) error
}

// Runner keeps a lane for every slot of the services in other networks, if the region has gateways.
type Runner struct {
	Region  string
	Catalog *catalog.Catalog
	Raft    Raft
	// Others returns the other regions that are members of the federation.
	Others func() []string
	Log    *slog.Logger

	remote   map[string]int // see [remoteRegions]
	needs    map[catalog.ServiceName][]need
	unneeded map[catalog.LaneTarget]time.Time
	pages    [pageCount]page
	table    *catalog.LaneTable // the catalog's, at the last step
	missing  int
}

// page caches a stored page.
type page struct {
	object *catalog.Object
	lanes  []catalog.Lane
}

// Lead runs until ctx ends. It must run on the region's leader only.
func (r *Runner) Lead(ctx context.Context) {
	watch := r.Catalog.Watch()
	defer watch.Close()
	var again time.Time
	failures := feature.ErrorLog{Log: r.Log, Message: "could not store the lanes of the gateways; trying again", Every: time.Minute}
	feature.Loop(ctx, failures, func(ctx context.Context) (_ feature.Next, err error) {
		due := !again.IsZero() && !time.Now().Before(again)
		if r.follow(watch.Take()) || due {
			again, err = r.step(ctx, time.Now())
		}
		if err != nil {
			again = time.Now().Add(retryAfter)
		}
		wait.Poll(ctx, batchFor)
		return feature.Next{At: again, Changed: watch.Changed()}, err
	})
}

// follow updates the needs of the services that changed. It reports whether any need or any stored
// lane did, which a change of health never does.
func (r *Runner) follow(ch catalog.Changes) (changed bool) {
	topology := r.Catalog.Conditions().Topology
	table := r.Catalog.LaneTable()
	changed = table != r.table
	r.table = table
	if remote := remoteRegions(topology); ch.All || !maps.Equal(remote, r.remote) {
		changed = changed || len(remote) > 0 || len(r.needs) > 0
		r.remote = remote
		r.needs = map[catalog.ServiceName][]need{}
		ch.Services = nil
		if len(remote) > 0 {
			for _, s := range r.Catalog.Services() {
				ch.Services = append(ch.Services, s.Name)
			}
		}
	}
	if len(r.remote) == 0 {
		return changed
	}
	for _, name := range ch.Services {
		needs := needsOf(r.Catalog.Service(name), topology)
		slices.SortFunc(needs, compareNeeds)
		changed = changed || !slices.Equal(needs, r.needs[name])
		r.needs[name] = needs
		if len(needs) == 0 {
			delete(r.needs, name)
		}
	}
	return changed
}

// remoteRegions returns the regions to which the region's own gateways lead, each with its [balancingGateways].
func remoteRegions(t *catalog.Topology) map[string]int {
	if !t.Separate() || t.Pools[t.Region] == nil {
		return nil
	}
	remote := map[string]int{}
	for region := range t.Paths {
		remote[region] = balancingGateways(t, region)
	}
	return remote
}

// step allots the lanes and stores the pages that differ. It returns when it has to run again.
func (r *Runner) step(ctx context.Context, now time.Time) (again time.Time, err error) {
	stored, err := r.read()
	if err != nil {
		return again, err
	}
	needs := map[catalog.LaneTarget]urgency{}
	for _, ofService := range r.needs {
		for _, n := range ofService {
			needs[n.LaneTarget] = n.urgency
		}
	}
	kept := r.keepUnknown(stored, needs)
	a := allot(stored, needs, r.unneeded, now)
	if kept {
		a.dueAt(now.Add(releaseAfter)) // the region may be removed instead of returning
	}
	if a.missing > 0 && r.missing == 0 {
		r.Log.Warn("the gateways have no free lanes, so some endpoints in other networks get no traffic from here", "slots", a.missing, "limit", catalog.MaxLanes)
	}
	r.unneeded, r.missing = a.unneeded, a.missing
	var next [pageCount][]catalog.Lane
	for _, l := range a.lanes {
		next[l.Page()] = append(next[l.Page()], l)
	}
	for i, lanes := range next {
		if !slices.Equal(lanes, r.pages[i].lanes) {
			if err := r.store(ctx, i, lanes); err != nil {
				return again, err
			}
		}
	}
	return a.again, nil
}

// keepUnknown adds a need for each lane to an unknown cluster, as long as this replica has no data of
// some region. The lane may lead there, and the clients of other replicas may still use it. It reports
// whether it added any.
func (r *Runner) keepUnknown(lanes []catalog.Lane, needs map[catalog.LaneTarget]urgency) (kept bool) {
	unknown := func(region string) bool { return r.Catalog.Version(region) == catalog.Version{} }
	if !slices.ContainsFunc(r.Others(), unknown) {
		return false
	}
	regionOf := r.Catalog.Conditions().ClusterRegion
	for _, l := range lanes {
		if l.State != catalog.LaneReleased && regionOf[l.Cluster] == "" {
			needs[l.LaneTarget], kept = first, true
		}
	}
	return kept
}

// read returns the lanes in the region's Raft state, ordered by number.
func (r *Runner) read() (lanes []catalog.Lane, err error) {
	var objects [pageCount]*catalog.Object
	if !feature.MayWrite(r.Raft.About()) {
		return nil, errRestored
	}
	r.Raft.Read(func(s *state.State) {
		for i := range objects {
			objects[i] = s.Object(catalog.LanePageKey(r.Region, i))
		}
	})
	for i, o := range objects {
		if r.pages[i].object != o {
			r.pages[i] = page{o, catalog.ReadLanes(r.Region, o)}
		}
		lanes = append(lanes, r.pages[i].lanes...)
	}
	return lanes, nil
}

// store replaces a page, unless it has changed since it was read.
func (r *Runner) store(ctx context.Context, number int, lanes []catalog.Lane) error {
	spec, err := json.Marshal(catalog.LanePage{Lanes: lanes})
	if err != nil {
		return err
	}
	var seen catalog.ObjectVersion
	if o := r.pages[number].object; o != nil {
		seen = o.Version
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return r.Raft.Write(ctx, &state.PutObject{ObjectKey: catalog.LanePageKey(r.Region, number), Spec: spec, Seen: &seen})
}

// enableSlots gives the region's endpoints their slots once the federation has a second network. That
// also puts the protocol of networks in force, so that the region admits no older release.
func (r *Runner) enableSlots(ctx context.Context) error {
	if !r.Catalog.Conditions().Topology.Separate() || r.Raft.About().Slots {
		return nil
	}
	return r.Raft.Write(ctx, &state.EnableSlots{})
}
