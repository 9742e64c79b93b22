package failback

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/internal/wait"
)

const (
	// observePause and writePause limit how often the leader looks at changes, and how often it writes its record.
	observePause = 100 * time.Millisecond
	writePause   = 500 * time.Millisecond
	// reviewEvery is how often the leader looks at the recorded failures without a change.
	reviewEvery = 5 * time.Second
)

// Runner records the failures that this region sees, while its replica is the leader.
type Runner struct {
	Region  string
	Catalog *catalog.Catalog
	Raft    feature.Raft
	Log     *slog.Logger
}

// Feature returns what a replica runs for the failback.
func Feature(r *Runner, s *Service) feature.Feature {
	flaps := &flapCounter{}
	return feature.Feature{
		Run:      []func(context.Context) error{func(ctx context.Context) error { return flaps.follow(ctx, r.Catalog) }},
		Lead:     r.Lead,
		Tasks:    []feature.Task{{Name: "delete old failback releases", Every: time.Minute, Do: r.deleteOldReleases}},
		Register: func(server grpc.ServiceRegistrar) { evacuationpb.RegisterFailbackServer(server, s) },
		Snapshot: func() feature.Snapshot { return &Snapshot{Outages: flaps.outages()} },
	}
}

// leader is the state of one term.
type leader struct {
	*Runner
	*observer
	// present has the services that exist. It is nil while no policy has a failback.
	present            map[catalog.ServiceName]bool
	reviewed, written  time.Time
	dirty, hasFailback bool
	// policies are those of the last round.
	policies     persistent.Map[catalog.Policy]
	withFailback persistent.Subset[catalog.Policy]
}

// Lead runs until ctx ends. It must run on the region's leader only.
func (r *Runner) Lead(ctx context.Context) {
	watch := r.Catalog.Watch()
	defer watch.Close()
	l := &leader{Runner: r, observer: newObserver(catalog.ReadFailures(r.stored()))}
	failures := feature.ErrorLog{Log: r.Log, Message: "could not record the failures that delay a failback; trying again", Every: time.Minute}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		if r.Catalog.Version(r.Region) == (catalog.Version{}) { // without the policies, every failure would be forgotten
			return feature.Next{Poll: writePause}, nil
		}
		l.observe(watch.Take(), r.Catalog.Now().UTC())
		err := l.write(ctx)
		wait.For(ctx, observePause)
		next := feature.Next{Changed: watch.Changed()}
		if l.dirty {
			next.Poll = writePause
		} else if l.hasFailback {
			next.Poll = reviewEvery
		}
		return next, err
	})
}

func (r *Runner) key() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindFailures, Name: r.Region}
}

func (r *Runner) stored() (o *catalog.Object) {
	r.Raft.Read(func(s *state.State) { o = s.Object(r.key()) })
	return o
}

// observe applies a change of the catalog to the observer.
func (l *leader) observe(ch catalog.Changes, now time.Time) {
	cond := l.Catalog.Conditions()
	changedPolicies := cond.Policies.Changed(l.policies)
	l.policies = cond.Policies
	l.hasFailback = len(l.withFailback.Update(cond.Policies, func(p catalog.Policy) bool { return p.Failback != nil })) > 0
	l.dirty = l.dirty || len(l.failures) > 0
	if !l.hasFailback {
		if l.present != nil || len(l.failures) > 0 {
			l.observer, l.present = newObserver(catalog.FailureRecord{}), nil
		}
		return
	}
	l.observeRegions(cond, now)
	names := ch.Services
	isFirst := l.present == nil
	if isFirst {
		l.present = map[catalog.ServiceName]bool{}
	}
	review := now.Sub(l.reviewed).Abs() >= reviewEvery
	if isFirst || ch.All {
		names = slices.Collect(maps.Keys(l.present))
		for _, s := range l.Catalog.Services() {
			names = append(names, s.Name)
		}
	} else {
		names = append(names, l.unobserved(changedPolicies)...)
	}
	if review || ch.Conditions {
		names = slices.AppendSeq(names, maps.Keys(l.failures))
	}
	for _, name := range names {
		l.observeNamed(name, cond, isFirst, now)
	}
	if review {
		l.reviewed = now
		l.dirty = true // the region may have been unable to write
		l.forgetEnded(now, l.isHeld)
	}
	l.dirty = l.dirty || len(l.failures) > 0
}

// unobserved returns the services that are not observed yet, and to which one of some policies may apply.
func (l *leader) unobserved(policies iter.Seq[string]) (names []catalog.ServiceName) {
	for written := range policies {
		if written == catalog.DefaultPolicy {
			names = slices.AppendSeq(names, maps.Keys(l.present))
		} else if name, _ := catalog.ParseServiceName(written); l.present[name] {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, func(name catalog.ServiceName) bool {
		_, observed := l.serving[name]
		return observed
	})
}

func (l *leader) observeNamed(name catalog.ServiceName, cond *catalog.Conditions, isFirst bool, now time.Time) {
	if name == (catalog.ServiceName{}) {
		return
	}
	s := l.Catalog.Service(name)
	if s == nil {
		delete(l.present, name)
	} else {
		if !isFirst && !l.present[name] {
			l.expectNew(name)
		}
		l.present[name] = true
	}
	switch policy, _ := cond.Policy(name); {
	case policy.Failback == nil:
		l.drop(name)
	case s == nil:
		// Its earlier failures stay, or a standby that restarts would release the former primary. Its last endpoints have not
		// failed over to anything.
		l.expectNew(name)
		l.observeService(&catalog.Service{Name: name}, cond, now)
		delete(l.serving, name)
	default:
		l.observeService(s, cond, now)
	}
}

// isHeld reports whether a failure that this region has seen still holds a service.
func (l *leader) isHeld(f catalog.Failure) bool {
	holds := func(s *catalog.Service) bool {
		return s != nil && slices.ContainsFunc(s.Holds, func(h catalog.Hold) bool {
			return h.SeenBy == l.Region && h.Locality == f.Locality && h.Service == f.Service
		})
	}
	if f.Service != (catalog.ServiceName{}) {
		return holds(l.Catalog.Service(f.Service))
	}
	return slices.ContainsFunc(l.Catalog.Services(), holds)
}

// write stores the record if it may have changed.
func (l *leader) write(ctx context.Context) error {
	if !l.dirty || time.Since(l.written) < writePause {
		return nil
	}
	var spec any
	if record := l.record(); len(record.Failures) > 0 {
		spec = record
	}
	before := l.stored()
	err := feature.WriteIfChanged(ctx, l.Raft, l.key(), spec)
	if err != nil || l.stored() != before {
		l.written = time.Now()
	}
	l.dirty = err != nil
	return err
}

// deleteOldReleases deletes this region's releases that no recorded failure needs any more. It waits for a day, because
// a region that is cut off may still have such a failure.
func (r *Runner) deleteOldReleases(ctx context.Context) error {
	return feature.DeleteOwn(ctx, r.Raft, r.Catalog, catalog.KindFailbackRelease, func(o *catalog.Object, release *catalog.FailbackRelease) bool {
		if r.Catalog.Now().Sub(time.Unix(0, o.Version.HLC)) < 24*time.Hour {
			return false
		}
		return !slices.ContainsFunc(r.Catalog.Objects(catalog.KindFailures), func(record *catalog.Object) bool {
			return slices.ContainsFunc(catalog.ReadFailures(record).Failures, func(f catalog.Failure) bool {
				return release.Covers(release.Scope.Service, record.Name, f)
			})
		})
	})
}
