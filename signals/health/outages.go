package health

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
)

// In a large federation, minutes pass between two runs of the checks that nobody has asked for. A whole outage can lie between
// them. So the monitor follows the few facts that every outage changes, which costs nothing while they stay the same.

// followPause lets the changes of a busy catalog accumulate.
const followPause = 200 * time.Millisecond

// Vitals are the parts of the checks that are cheap, and wait for no other replica.
type Vitals interface {
	// LostRegions returns the problems that this replica has with the reachability of regions.
	LostRegions() []*pb.Problem
	// OwnRegion returns the leader of the replica's region, and how many of the other replicas answer.
	OwnRegion() OwnRegion
}

// OwnRegion changes when a replica of the region or its quorum is lost, or returns.
type OwnRegion struct {
	Leader    string
	Answering int
}

// FollowOutages records the loss and the return of a region when they happen, until ctx ends. It has the checks run often for a
// while after those, after a change of [OwnRegion], and after a service has lost or regained all its endpoints in a cluster.
func (m *Monitor) FollowOutages(ctx context.Context, vitals Vitals) error {
	watch := m.catalog.Watch()
	defer watch.Close()
	down := downClusters{}
	var own OwnRegion
	reach := &catalog.Conditions{}
	poll := wait.NextPoll(ctx, idlePoll)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-poll:
			poll = wait.NextPoll(ctx, idlePoll)
			if now := vitals.OwnRegion(); now != own {
				own = now
				m.disturb()
			}
			if m.showsLosses() { // their descriptions say for how long
				m.noteLost(vitals.LostRegions())
			}
		case <-watch.Changed():
			changes := watch.Take()
			if now := m.catalog.Conditions(); now.Isolated != reach.Isolated || !maps.Equal(now.Reach, reach.Reach) {
				reach = now
				m.noteLost(vitals.LostRegions())
				m.disturb()
			}
			if down.update(m.catalog, changes) {
				m.disturb()
			}
			wait.For(ctx, followPause)
		}
	}
}

// downClusters counts, for each service that has any, the clusters in which none of its endpoints serves.
type downClusters map[catalog.ServiceName]int

// update reports whether a count has changed.
func (down downClusters) update(c *catalog.Catalog, changes catalog.Changes) (changed bool) {
	names := changes.Services
	if changes.All {
		names = slices.AppendSeq(lists.Map(c.Services(), func(s *catalog.Service) catalog.ServiceName { return s.Name }), maps.Keys(down))
	}
	conditions := c.Conditions()
	for _, name := range names {
		count := 0
		if s := c.Service(name); s != nil {
			count = len(lists.Filter(s.Backends, func(b catalog.Backend) bool { return endpointsOf(s, &b, conditions).isDown() }))
		}
		changed = changed || count != down[name]
		down[name] = count
		if count == 0 {
			delete(down, name)
		}
	}
	return changed
}

// disturb shortens the pause between the checks. It does not start them, because a failover needs the CPU more.
func (m *Monitor) disturb() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disturbed = time.Now()
}

func (m *Monitor) showsLosses() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.lost) > 0 && time.Since(m.asked) < MaxAge
}

func (m *Monitor) noteLost(lost []*pb.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lost = lost
	m.lostAt = time.Now()
	m.result = nil
	m.record(cmp.Or(m.examination, &Examination{}), m.lostAt)
}

// withLatestLosses returns an examination as it would be with what [Monitor.FollowOutages] has seen since it began.
// The caller must hold the lock.
func (m *Monitor) withLatestLosses(e *Examination) *Examination {
	if e == nil || !m.lostAt.After(e.Began) {
		return e
	}
	return e.withLosses(m.lost)
}

// withLosses returns a copy with these lost regions in place of its own. It keeps the losses that only some replicas have seen.
func (e *Examination) withLosses(lost []*pb.Problem) *Examination {
	replace := func(problems []*pb.Problem) []*pb.Problem {
		has := func(list []*pb.Problem, p *pb.Problem) bool {
			return slices.ContainsFunc(list, func(o *pb.Problem) bool { return idOf(o) == idOf(p) })
		}
		added := lists.Filter(lost, func(p *pb.Problem) bool { return !has(problems, p) })
		return append(added, lists.Filter(problems, func(p *pb.Problem) bool {
			return !slices.Contains(problem.LostRegion.Codes, p.GetCode()) || len(p.GetReplicas()) > 0 || has(lost, p)
		})...)
	}
	out := *e
	out.Check = &pb.CheckResponse{Problems: replace(e.Check.GetProblems()), Checked: e.Check.GetChecked()}
	out.Unabridged = replace(e.Unabridged)
	return &out
}
