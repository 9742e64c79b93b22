package replica

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// threeRegions is a federation of three regions that each serve shop/checkout. The endpoint in eu-central has a health check, which
// fails once workload is closed.
type threeRegions struct {
	west, eu, asia *agent
	workload       net.Listener
}

// checkedServices writes a services file whose health check connects to the listener.
func checkedServices(t *testbed, l net.Listener) string {
	t.Helper()
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "services.yaml")
	doc := fmt.Sprintf("services:\n  - name: shop/checkout\n    ports: [{name: http, port: 80, protocol: TCP}]\n"+
		"    check: {tcp: {port: http}, interval: 200ms}\n    endpoints: [{address: %s, zone: a, ports: {http: %s}}]\n", host, port)
	if err := os.WriteFile(path, []byte(doc), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newThreeRegions(t *testbed) threeRegions {
	t.Helper()
	for _, address := range []string{"127.0.0.11", "127.0.0.31"} {
		l := must.Get(t.network.Host(netip.MustParseAddr(address)).Listen("tcp", address+":80"))
		t.Cleanup(func() { _ = l.Close() })
		serve(l)
	}
	fed := threeRegions{west: startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))}
	fed.workload = t.listen(freeAddress(t))
	serve(fed.workload)
	fed.eu = fed.west.admit(t, "eu-central", "a", checkedServices(t, fed.workload))
	fed.asia = fed.west.admit(t, "asia-east", "a", writeServices(t, "127.0.0.31"))
	for _, a := range fed.all() {
		await.True(t, waitTimeout, a.info.Replica.Region+" knows all three", func() bool {
			w := a.drills.World(time.Now())
			reach := a.catalog.Conditions().Reach
			ok := len(backendRegions(a, "shop/checkout")) == 3 && len(w.Members) == 3
			for _, region := range w.Members {
				ok = ok && reach[region] == catalog.Reachable && len(a.members.Of(region)) > 0
			}
			return ok
		})
	}
	return fed
}

func (fed threeRegions) all() []*agent { return []*agent{fed.west, fed.eu, fed.asia} }

// drillFor returns a drill, coordinated by the agent's region, that keeps traffic away from the region scope for the time
// hold.
func drillFor(a *agent, id, scope string, hold time.Duration) catalog.Drill {
	return catalog.Drill{
		ID: id, Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: scope}, Region: a.info.Replica.Region,
		Shape: catalog.Shape{Hold: catalog.Duration(hold)}, Actor: "tester",
	}
}

func (a *agent) startDrill(t *testbed, d catalog.Drill) {
	t.Helper()
	if _, err := a.region.Propose(t.Context(), a.region.Meta(), &state.StartDrill{Drill: d}); err != nil {
		t.Fatal(err)
	}
}

// view returns the state of a drill in the agent's catalog.
func (a *agent) view(id string) *catalog.DrillView {
	v, _ := a.catalog.Drill(id)
	return &v
}

// untilStopped is the hold of a drill that the test ends early.
const untilStopped = 10 * time.Minute

// awaitEverywhere waits until ok accepts every region's view of the drill.
func (fed threeRegions) awaitEverywhere(t *testbed, within time.Duration, id, what string, ok func(*agent, *catalog.DrillView) bool) {
	t.Helper()
	for _, a := range fed.all() {
		await.True(t, within, a.info.Replica.Region+": "+what, func() bool { return ok(a, a.view(id)) })
	}
}

// awaitDuringDrill waits until ok accepts every agent's view of a drill. It ends the test if the drill ends first.
func awaitDuringDrill(t *testbed, id, what string, agents []*agent, ok func(*agent, *catalog.DrillView) bool) {
	t.Helper()
	for _, a := range agents {
		await.True(t, longTimeout, a.info.Replica.Region+": "+what, func() bool {
			v := a.view(id)
			if v.State == catalog.DrillEnded {
				t.Fatalf("waiting for %s in %s: the drill has ended as %s: %s", what, a.info.Replica.Region, v.Outcome, v.Detail)
			}
			return ok(a, v)
		})
	}
}

// longTimeout is the timeout for a drill to end, or for three replicas to become voters. It allows for changes of the leader, each of
// which restarts the work.
const longTimeout = 3 * time.Minute

// awaitSettled waits until a drill has ended everywhere and every region has released its vote.
func (fed threeRegions) awaitSettled(t *testbed, id string) {
	t.Helper()
	fed.awaitEverywhere(t, longTimeout, id, "it has ended, and every vote is free", func(a *agent, v *catalog.DrillView) bool {
		free := true
		for _, b := range v.Ballots {
			free = free && (b.Released || !b.Granted)
		}
		return free && v.Recorded == catalog.DrillEnded && len(a.catalog.Conditions().Drills) == 0
	})
}

// isHolding reports whether a drill has moved all traffic away from its scope.
func isHolding(a *agent, v *catalog.DrillView) bool {
	drills := a.catalog.Conditions().Drills
	return v.Phase == catalog.PhaseHold && len(drills) == 1 && drills[0].ID == v.ID && drills[0].Share == 1_000_000 // parts per million
}

// ended returns a condition that holds once a drill has been recorded with this outcome, and no longer affects traffic.
func ended(outcome catalog.DrillOutcome) func(*agent, *catalog.DrillView) bool {
	return func(a *agent, v *catalog.DrillView) bool {
		return v.Recorded == catalog.DrillEnded && v.Outcome == outcome && len(a.catalog.Conditions().Drills) == 0
	}
}

// The drills of this test run one after another in the same federation. They cover the ways in which a drill can end.
func TestDrillAcrossThreeRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		fed := newThreeRegions(t)
		t.step("it runs to its end", fed.runToEnd)
		t.step("another may follow, and any region stops it", func(t *testbed) {
			fed.eu.startDrill(t, drillFor(fed.eu, "second", "us-west", untilStopped))
			fed.awaitEverywhere(t, waitTimeout, "second", "it runs, and has every vote", func(a *agent, v *catalog.DrillView) bool {
				b := v.Ballot("asia-east")
				return isHolding(a, v) && b != nil && b.Granted
			})
			err := fed.asia.drills.Propose(t.Context(), &state.StartDrill{Drill: drillFor(fed.asia, "third", "eu-central", untilStopped)})
			if !errors.Is(err, state.ErrConflict) || !strings.Contains(err.Error(), "second") {
				t.Fatalf("expected a refusal that names the other drill, found %v", err)
			}
			if err := fed.asia.drills.Propose(t.Context(), &state.MarkBallot{Drill: "second", End: &catalog.DrillEnd{
				Outcome: catalog.OutcomeStopped, Reason: "enough", Actor: "tester", At: time.Now(),
			}}); err != nil {
				t.Fatal(err)
			}
			fed.awaitEverywhere(t, waitTimeout, "second", "it is stopped", ended(catalog.OutcomeStopped))
		})
		t.step("a drill is extended", fed.extend)
		t.step("a real failure ends it everywhere", fed.abortOnFailure)
		t.step("without a majority it is refused, and says why", fed.refuse)
	})
}

// runToEnd runs a drill from start to end.
func (fed threeRegions) runToEnd(t *testbed) {
	const id = "first"
	d := drillFor(fed.west, id, "us-west", 5*time.Second)
	d.Shape.Ramp = catalog.Duration(time.Second)
	fed.west.startDrill(t, d)
	awaitDuringDrill(t, id, "the traffic to leave", fed.all(), isHolding)
	fed.awaitSettled(t, id)
	fed.awaitEverywhere(t, waitTimeout, id, "it has succeeded", ended(catalog.OutcomeSucceeded))
	fed.awaitEverywhere(t, waitTimeout, id, "every region has granted it, acknowledged every phase and released its vote",
		func(_ *agent, v *catalog.DrillView) bool {
			ok := len(v.Ballots) == 3
			for _, b := range v.Ballots {
				ok = ok && b.Granted && b.Released && len(b.Acks) == 3
			}
			return ok
		})
}

// extend runs a drill and extends its hold by 3s. The drill must then take at least 2s longer than its original hold.
func (fed threeRegions) extend(t *testbed) {
	const id, hold = "longer", 4 * time.Second
	fed.eu.startDrill(t, drillFor(fed.eu, id, "us-west", hold))
	awaitDuringDrill(t, id, "the traffic to leave", fed.all(), isHolding)
	must.OK(t, fed.west.drills.Propose(t.Context(), &state.MarkBallot{Drill: id, Extend: catalog.Duration(3 * time.Second)}))
	fed.awaitSettled(t, id)
	v := fed.asia.view(id)
	if took := v.Ended.Sub(v.Begun); took < hold+2*time.Second || v.Outcome != catalog.OutcomeSucceeded {
		t.Errorf("it took %s and %s: %s", took, v.Outcome, v.Detail)
	}
}

// abortOnFailure drains us-west, and then fails the endpoint of eu-central. One of three endpoints is left, which is below the
// policy's minimum of 60 %, so every region must abort the drill.
func (fed threeRegions) abortOnFailure(t *testbed) {
	policy := state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy},
		Spec: []byte(`{"safety":{"minEndpointsPercent":60}}`)}
	if err := fed.west.drills.Propose(t.Context(), &policy); err != nil {
		t.Fatal(err)
	}
	fed.west.startDrill(t, drillFor(fed.west, "failing", "us-west", untilStopped))
	fed.awaitEverywhere(t, 30*time.Second, "failing", "it runs", isHolding)
	_ = fed.workload.Close()
	fed.awaitEverywhere(t, 30*time.Second, "failing", "it is aborted", ended(catalog.OutcomeAborted))
	if v := fed.asia.view("failing"); !strings.Contains(v.Detail, "shop/checkout") {
		t.Fatalf("the reason does not name the service: %q", v.Detail)
	}
}

// refuse requires three serving regions, and starts a drill that would leave fewer. The other regions must vote against it.
func (fed threeRegions) refuse(t *testbed) {
	policy := state.PutObject{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy},
		Spec:      []byte(`{"safety":{"minRegions":3}}`),
	}
	if err := fed.west.drills.Propose(t.Context(), &policy); err != nil {
		t.Fatal(err)
	}
	for _, a := range fed.all() {
		await.True(t, waitTimeout, a.info.Replica.Region+" knows the policy", func() bool {
			safety := a.catalog.Conditions().Policies.Get(catalog.DefaultPolicy).Safety
			return safety != nil && safety.MinRegions == 3
		})
	}
	fed.west.startDrill(t, drillFor(fed.west, "unsafe", "us-west", untilStopped))
	fed.awaitEverywhere(t, 30*time.Second, "unsafe", "it is refused", ended(catalog.OutcomeRefused))
	for _, want := range []string{"1 of 3 regions granted it", "region eu-central refuses", "region asia-east refuses", "shop/checkout"} {
		if v := fed.eu.view("unsafe"); !strings.Contains(v.Detail, want) {
			t.Errorf("expected %q in %q", want, v.Detail)
		}
	}
	await.True(t, waitTimeout, "us-west releases its vote", func() bool {
		b := fed.west.view("unsafe").Ballot("us-west")
		return b != nil && b.Released
	})
}

// The region that started a drill (its coordinator) stops, and a second region restarts. The running regions must end the
// drill by their own countdowns, and the coordinator must record the end when it returns.
func TestDrillOutlivesItsCoordinatorAndARestart(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		const id = "long"
		fed := newThreeRegions(t)
		fed.west.startDrill(t, drillFor(fed.west, id, "us-west", 20*time.Second))
		awaitDuringDrill(t, id, "the traffic to leave", fed.all(), isHolding)
		_ = fed.west.stop()
		awaitDuringDrill(t, id, "10s of progress in the ballot", []*agent{fed.eu}, func(_ *agent, v *catalog.DrillView) bool {
			b := v.Ballot("eu-central")
			return b != nil && b.Elapsed >= catalog.Duration(10*time.Second)
		})
		fed.eu = fed.eu.restarted(t)
		if v := fed.eu.view(id); v.State != catalog.DrillRunning || v.Elapsed < 10*time.Second {
			t.Fatalf("the restarted replica did not go on counting: %s after %s", v.State, v.Elapsed)
		}
		for _, a := range []*agent{fed.eu, fed.asia} {
			await.True(t, longTimeout, a.info.Replica.Region+" restores by its own countdown", func() bool {
				v := a.view(id)
				return v.State == catalog.DrillEnded && v.Recorded == catalog.DrillRunning && v.Outcome == catalog.OutcomeSucceeded &&
					len(a.catalog.Conditions().Drills) == 0
			})
		}
		await.True(t, waitTimeout, "their votes are free again", func() bool {
			b := fed.asia.view(id).Ballot("asia-east")
			return b != nil && b.Released
		})
		fed.west = fed.west.restarted(t)
		await.True(t, waitTimeout, "the coordinator is back and writes its end", func() bool {
			return fed.west.view(id).Recorded == catalog.DrillEnded && fed.asia.view(id).Recorded == catalog.DrillEnded
		})
	})
}

// The Raft leader of the coordinating region changes during a drill. The drill must still run for its full hold, and succeed.
func TestDrillSurvivesLeaderChange(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		b := west.admit(t, "us-west", "b", noServices)
		c := west.admit(t, "us-west", "c", noServices)
		eu := b.admit(t, "eu-central", "a", writeServices(t, "127.0.0.21"))
		all := []*agent{west, b, c}
		await.True(t, longTimeout, "us-west has three voters, and the two regions know each other", func() bool {
			return hasThreeVoters(t, west) && len(backendRegions(west, "shop/checkout")) == 2 && len(backendRegions(eu, "shop/checkout")) == 2 &&
				len(b.members.Of("eu-central")) == 1
		})
		const id, hold = "handed-over", 6 * time.Second
		west.startDrill(t, drillFor(west, id, "eu-central", hold))
		isRunning := func(_ *agent, v *catalog.DrillView) bool { return v.State == catalog.DrillRunning }
		awaitDuringDrill(t, id, "its start", []*agent{eu}, isRunning)
		handOver(t, all)
		awaitDuringDrill(t, id, "it to run under the new leader", []*agent{eu}, isRunning)
		await.True(t, longTimeout, "the new leader ends it", func() bool {
			v := eu.view(id)
			b := v.Ballot("eu-central")
			endedByCoordinator := v.Recorded == catalog.DrillEnded
			freeForNextDrill := b == nil || !b.Granted || b.Released
			return endedByCoordinator && freeForNextDrill
		})
		v := eu.view(id)
		if took := v.Ended.Sub(v.Begun); v.Outcome != catalog.OutcomeSucceeded || took < hold-time.Second {
			t.Errorf("it took %s and %s: %s", took, v.Outcome, v.Detail)
		}
	})
}

// An isolation drill cuts eu-central off from the other regions. The isolation must survive a restart of eu-central, and end
// by itself after the hold, when all regions reconnect.
func TestIsolationDrillCutsOffAndEnds(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		fed := newThreeRegions(t)
		const id = "alone"
		d := drillFor(fed.west, id, "eu-central", 20*time.Second)
		d.Kind = catalog.DrillIsolate
		fed.west.startDrill(t, d)
		fed.checkIsolated(t, id)
		await.True(t, longTimeout, "the isolation to end", func() bool { return fed.eu.catalog.Conditions().CutOff == "" })
		fed.awaitSettled(t, id)
		fed.awaitReconnected(t)
		fed.awaitEverywhere(t, waitTimeout, id, "it has succeeded", ended(catalog.OutcomeSucceeded))
	})
}

// awaitReconnected waits until every region sees all others.
func (fed *threeRegions) awaitReconnected(t *testbed) {
	t.Helper()
	for _, a := range fed.all() {
		await.True(t, waitTimeout, a.info.Replica.Region+" sees all others again", func() bool {
			ok := !a.catalog.Conditions().Isolated
			for _, reach := range a.catalog.Conditions().Reach {
				ok = ok && reach == catalog.Reachable
			}
			return ok
		})
	}
}

// checkIsolated checks the state while eu-central is cut off, and restarts that region.
func (fed *threeRegions) checkIsolated(t *testbed, id string) {
	conditions := func(a *agent) *catalog.Conditions { return a.catalog.Conditions() }
	for _, step := range []struct {
		what string
		is   func() bool
	}{
		{"the region to be cut off", func() bool { return conditions(fed.eu).CutOff == id }},
		{"it notices that it is alone, and serves what it has first", func() bool { return conditions(fed.eu).Isolated }},
		{"the others notice that it is silent", func() bool {
			return conditions(fed.west).Reach["eu-central"] != catalog.Reachable && conditions(fed.asia).Reach["eu-central"] != catalog.Reachable
		}},
		{"no other region is cut off, too", func() bool {
			return conditions(fed.west).CutOff == "" && !conditions(fed.west).Isolated && conditions(fed.asia).Reach["us-west"] == catalog.Reachable
		}},
	} {
		awaitDuringDrill(t, id, step.what, []*agent{fed.eu}, func(*agent, *catalog.DrillView) bool { return step.is() })
	}
	outsider := enroll.Admission{Replica: catalog.Replica{Name: "stranger", Region: "us-west"}}
	if err := fed.eu.admission.Redeem(t.Context(), outsider); !errors.Is(err, enroll.ErrUnavailable) || !strings.Contains(err.Error(), id) {
		t.Errorf("a token of the region that is cut off let somebody into another: %v", err)
	}
	fed.eu = fed.eu.restarted(t)
	if conditions(fed.eu).CutOff != id {
		t.Error("a restart ended the isolation")
	}
}
