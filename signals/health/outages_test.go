package health

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// outageWorld is a replica in region east whose checks take so long that they run every five minutes at rest.
type outageWorld struct {
	*Monitor
	catalog          *catalog.Catalog
	leaderless, hang atomic.Bool
	runs, glances    atomic.Int32
}

func (w *outageWorld) OwnRegion() OwnRegion {
	if w.leaderless.Load() {
		return OwnRegion{}
	}
	return OwnRegion{Leader: "east-0"}
}

func (w *outageWorld) LostRegions() []*pb.Problem {
	w.glances.Add(1)
	if w.catalog.Conditions().Reach["west"] != catalog.Out {
		return nil
	}
	return []*pb.Problem{{Severity: "error", Code: "region-out", Subject: "region west", Regions: []string{"west"}, Action: "look there"}}
}

func (w *outageWorld) examine(ctx context.Context) *Examination {
	w.runs.Add(1)
	var problems []*pb.Problem
	if w.catalog.Conditions().Reach["west"] == catalog.Out {
		problems = w.LostRegions()
	}
	if w.leaderless.Load() {
		problems = append(problems, &pb.Problem{Severity: "error", Code: "quorum-lost"})
	}
	if w.catalog.Service(cart).Backends[0].Health[0] == down {
		problems = append(problems, &pb.Problem{Severity: "error", Code: "no-healthy-endpoint"})
	}
	e := examination(problems...)
	wait.For(ctx, time.Second)
	if w.hang.Load() {
		<-ctx.Done()
	}
	return e
}

// newOutageWorld returns just after a run of the checks.
func newOutageWorld(t *testing.T) *outageWorld {
	w := &outageWorld{catalog: newCatalog(t, catalog.Reachable)}
	export(t, w.catalog, "east", cart, up)
	w.Monitor = NewMonitor(w.catalog, slog.New(slog.DiscardHandler))
	go func() { _ = w.Run(t.Context(), w.examine) }()
	go func() { _ = w.FollowOutages(t.Context(), w) }()
	time.Sleep(time.Hour)
	for before := w.runs.Load(); w.runs.Load() == before; {
		time.Sleep(time.Second)
	}
	time.Sleep(2 * time.Second)
	return w
}

func (w *outageWorld) setWestOut(isOut bool) {
	reach := catalog.Reachable
	if isOut {
		reach = catalog.Out
	}
	w.catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"west": reach}}, time.Now())
}

func TestTheHistoryHasAnOutageBetweenTwoChecks(t *testing.T) {
	const lasted = 48 * time.Second
	for code, c := range map[string]struct {
		setBroken func(*testing.T, *outageWorld, bool)
		tolerance time.Duration
	}{
		"region-out":  {func(_ *testing.T, w *outageWorld, broken bool) { w.setWestOut(broken) }, time.Second},
		"quorum-lost": {func(_ *testing.T, w *outageWorld, broken bool) { w.leaderless.Store(broken) }, maxScrapedPause + idlePoll},
		"no-healthy-endpoint": {func(t *testing.T, w *outageWorld, broken bool) {
			export(t, w.catalog, "east", cart, map[bool]catalog.Health{true: down, false: up}[broken])
		}, maxScrapedPause + idlePoll},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newOutageWorld(t)
			began := time.Now()
			c.setBroken(t, w, true)
			time.Sleep(lasted)
			c.setBroken(t, w, false)
			time.Sleep(time.Hour)
			history := w.History()
			if len(history) != 1 || history[0].Problem.GetCode() != code {
				t.Fatalf("expected one episode of %s, found %v", code, history)
			}
			opened, cleared := history[0].Opened.Sub(began), history[0].Cleared.Sub(began)
			if opened.Abs() > c.tolerance || (cleared-lasted).Abs() > c.tolerance {
				t.Errorf("%s lasted for %s, and is recorded from %s to %s", code, lasted, opened, cleared)
			}
		})
	}
}

func TestFollowOutagesAddsNoChecksWhileEndpointsComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newOutageWorld(t)
		w.runs.Store(0)
		w.glances.Store(0)
		for range 360 {
			export(t, w.catalog, "east", cart, up, down)
			time.Sleep(5 * time.Second)
			export(t, w.catalog, "east", cart, up)
			time.Sleep(5 * time.Second)
		}
		if runs, glances := w.runs.Load(), w.glances.Load(); runs > int32(time.Hour/maxIdlePause) || glances > 0 {
			t.Errorf("in an hour, the checks ran %d times, and the regions were examined %d times", runs, glances)
		}
	})
}

func TestALostRegionHasAdviceWhileTheChecksAreLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newOutageWorld(t)
		w.hang.Store(true)
		w.setWestOut(true)
		for range 2 * MaxAge / time.Second {
			time.Sleep(time.Second)
			problems := w.Current(t.Context()).Examination.Check.GetProblems()
			if len(problems) != 1 || problems[0].GetAction() != "look there" {
				t.Fatalf("expected the lost region with its advice, found %v", problems)
			}
		}
	})
}
