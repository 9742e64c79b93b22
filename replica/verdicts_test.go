//go:build unix

package replica

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

const (
	// appWarmUp is how long an application runs before its drill, so that the averages and the queries have their full values.
	appWarmUp = 30 * time.Second
	// recoveryTime is how long after a loss calls may fail, apart from those to a cached address.
	recoveryTime = 12 * time.Second
)

// TestVerdicts judges drills and what-if by the truth. It draws an application, asks what-if, runs a drill, and then really loses
// the scope. "passed" must never be followed by an outage, and an application without a flaw whose callers are seen must pass.
//
//	FEDERATOR_SEED=17 go test ./replica -run TestVerdicts -seeds 1 -v
//
// An application has up to three services in a chain, six kinds of clients, any mix of machines' reports, mTLS and load queries,
// and at most one of nine flaws. No flaw is drawn beyond the limits of a drill's evidence that the manual names. The modelled
// calls follow the replicas' answers, and reach them through the real lease client, load reports and queries.
// TestVerdictsOfRealPrograms in test/machines plays twelve cases with real servers, proxies and firewalls.
func TestVerdicts(t *testing.T) {
	t.Parallel()
	count := uint64(5)
	if suite.Full.Selected() {
		count = 1000
	}
	count = cmp.Or(*emergencySeeds, count)
	firstSeed := must.Get(strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64))
	var mu sync.Mutex
	var played []truth
	t.Cleanup(func() { summarizeTruths(t, played) })
	for seed := firstSeed; seed < firstSeed+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testbed) {
				plan := drawApp(seed)
				t.Logf("%+v", plan)
				simulateApp(t, plan, seed, func(a *simApp) {
					found := a.play()
					mu.Lock()
					defer mu.Unlock()
					played = append(played, found)
				})
			})
		})
	}
}

// truth is what one seed has shown.
type truth struct {
	flaw             flaw
	drill, whatIf    string
	mustPass, outage bool
}

func (a *simApp) play() truth {
	if failures, _ := a.countFailures(appWarmUp); len(failures) > 0 {
		a.t.Fatalf("calls fail before the drill: %v", failures)
	}
	conn := (&agent{Replica: a.regions[a.Coordinator].nodes[0].Replica}).localConn(a.t)
	ofAll, notes := a.askWhatIf(conn, "")
	ofOne, _ := a.askWhatIf(conn, appService(a.Flawed).String())
	verdict, why := a.runDrill(conn)

	a.loseScope()
	time.Sleep(recoveryTime)
	a.expireCaches()
	failures, calls := a.countFailures(4 * time.Second)
	a.logf("what-if: %s %q; for %s: %s; drill: %s %q; failures among %d calls: %v", ofAll, notes, appService(a.Flawed), ofOne, verdict, why,
		calls, failures)

	if a.Flaw == noFlaw && len(failures) > 0 {
		a.violation("an application without a flaw has an outage")
	}
	if verdict == "passed" && len(failures) > 0 {
		a.violation("the drill has passed, and an outage has followed")
	}
	if verdict != "passed" && a.mustPassDrill() {
		a.violation("the drill of a sound application has not passed")
	}
	// what-if speaks of capacities and dependencies. It does not test whether a client reaches a server.
	for f := range failures {
		if ofAll == "ok" && f.cause != unreachable {
			a.violation("what-if has passed, and an outage has followed: %s", f)
		}
		if ofOne == "ok" && (f.cause == noServer || f == failure{overloaded, appService(a.Flawed)}) {
			a.violation("what-if has passed for one service, and an outage has followed: %s", f)
		}
	}
	if ofAll != "ok" && a.mustPassWhatIf() {
		a.violation("what-if has not passed a sound application")
	}
	return truth{flaw: a.Flaw, drill: verdict, whatIf: ofAll, mustPass: a.mustPassDrill(), outage: len(failures) > 0}
}

// askWhatIf asks about the place of the scope, for one service or for all.
func (a *simApp) askWhatIf(conn *grpc.ClientConn, service string) (verdict string, notes []string) {
	place := catalog.Locality{Region: a.Scope.Region, Zone: a.Scope.Zone}
	analysis, err := whatifpb.NewWhatIfClient(conn).Analyze(a.t.Context(), &whatifpb.AnalyzeRequest{Scope: place.String(), Service: service})
	must.OK(a.t, err)
	return analysis.GetLosses()[0].GetVerdict(), analysis.GetUnknown()
}

// runDrill returns the final verdict, or "refused".
func (a *simApp) runDrill(conn *grpc.ClientConn) (verdict string, why []string) {
	operator := pb.NewOperatorClient(conn)
	const spec = `{"kind": "evacuate", "scope": %s, "shape": {"ramp": "2s", "hold": "%s", "return": "1s"}, "objective": "5s",
		"watchAfter": "1s", "closeConnections": %t}`
	request := &pb.StartDrillRequest{Spec: fmt.Appendf(nil, spec, must.Get(json.Marshal(a.Scope)), a.Hold, a.Closes)}
	if _, err := operator.StartDrill(a.t.Context(), request); err != nil {
		return "refused", []string{err.Error()}
	}
	time.Sleep(2 * time.Second)
	a.endReports()
	if a.Deploys {
		a.deploy()
	}
	for end := time.Now().Add(a.Hold + time.Minute); time.Now().Before(end); time.Sleep(3 * time.Second) {
		var report struct {
			Verdict string
			Why     []string
			Final   bool
		}
		response, err := operator.ReportDrill(a.t.Context(), &pb.ReportDrillRequest{Format: "json"})
		must.OK(a.t, err)
		must.OK(a.t, json.Unmarshal(response.GetReport(), &report))
		if report.Final {
			return report.Verdict, report.Why
		}
	}
	a.t.Fatal("the drill has no final verdict")
	return "", nil
}

// summarizeTruths logs how often each verdict was right. In a large batch, both properties must have had their chance to fail.
func summarizeTruths(t *testing.T, played []truth) {
	runs := map[string]int{}
	outages := map[string]int{}
	for _, found := range played {
		for _, row := range []string{"drill: " + found.drill, "what-if: " + found.whatIf, "flaw: " + string(found.flaw)} {
			runs[row]++
			if found.outage {
				outages[row]++
			}
		}
	}
	for _, row := range slices.Sorted(maps.Keys(runs)) {
		t.Logf("%4d runs, %4d outages: %s", runs[row], outages[row], row)
	}
	sound := len(slices.DeleteFunc(slices.Clone(played), func(found truth) bool { return !found.mustPass }))
	t.Logf("%d of %d drills had to pass", sound, len(played))
	if len(played) < 200 {
		return
	}
	if sound < len(played)/10 {
		t.Error("too few applications are sound")
	}
	for _, f := range flaws() {
		if outages["flaw: "+string(f)] == 0 {
			t.Errorf("no outage has followed the flaw %q", f)
		}
	}
}
