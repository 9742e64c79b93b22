//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/test/support/must"
)

// proveDrills requires the nodes' daemons. Its drills have no load query and no test request.
func (s *darkShop) proveDrills() {
	const drill = "drill start --evacuate near --service dark/ledger --ramp 1s --hold 20s --return 1s --watch-after 5s --wait --context home"
	s.open(s.near, "ledger", 1)
	s.open(s.far, "ledger", 1)
	s.apply(s.home, `{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: ledger},
		spec: {service: ledger, regionOrder: [near, far], ramp: 0s}}`)
	s.address(s.home, "ledger")
	url := "http://" + s.name("ledger") + "./"
	follower := s.goCaller("follower", "5s", url)
	keeper := s.goCaller("keeper", "keep", url)
	follower.awaitAnswersOf(s.near)
	keeper.awaitAnswersOf(s.near)
	s.until(s.home, "top to list both callers", func(ctx context.Context) error {
		out, err := s.federator(ctx, "top", "--connections", "--context", "home")
		if err == nil && (!strings.Contains(out, "dark/keeper") || !strings.Contains(out, "dark/follower")) {
			err = fmt.Errorf("found %s", out)
		}
		return err
	})

	began := time.Now()
	if !s.hasGateways {
		must.OK(s.T, s.home.real.Filter(fmt.Sprintf("ip daddr %s tcp dport 8080 drop", s.far.real.Pods())))
		if out, err := s.commandLine(drill); err == nil || !strings.Contains(out, "cannot connect") {
			s.Errorf("expected a drill that finds the firewall before it moves a call, found %v", err)
		}
		must.OK(s.T, s.home.real.Filter())
	}
	if out, err := s.commandLine(drill); err == nil || !strings.Contains(out, "verdict: failed") || !strings.Contains(out, "dark/keeper") {
		s.Errorf("expected a failed drill that names the workload with a kept connection, found %v", err)
		_, _ = s.commandLine("drill report -o json --context home") // for the log
	}
	s.succeeds("", "evacuate near --service dark/ledger --for 2m --context home")
	s.until(s.home, "check to find the kept connection, in another region than its server", func(ctx context.Context) error {
		out, _ := s.federator(ctx, "check", "--context", "home") // it finds problems
		if !strings.Contains(out, "(still-called)") || !s.hasGateways && !strings.Contains(out, "or its pods) still calls") {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
	s.succeeds("", "evacuate near --service dark/ledger --stop --context home")
	follower.awaitAnswersOf(s.near)
	closing := time.Now()
	if out := s.succeeds("verdict: passed", drill+" --close-connections"); strings.Contains(out, "cannot pass") {
		s.Error("expected no warning before a drill that passes")
	}
	keeper.awaitAnswersOf(s.near)
	s.Logf("the kept connection moved %s after the command began", keeper.firstAnswerOf(s.far, closing))
	s.succeeds("", "install --node-daemon=false --context home")
	keeper.awaitAnswersOf(s.near)
	for _, p := range []podCaller{follower, keeper} {
		calls := must.Get(p.endedAfter(s.Context(), began))
		failed := lists.Filter(calls, func(c printedCall) bool { return c.answer == "failed" })
		s.Logf("%s: %d of %d calls failed during the drills and the removal of the daemon: %v", p.workload, len(failed), len(calls), failed)
		if len(failed) > 2 { // a call can meet the close of its connection, on the way there and back
			s.Fail()
		}
	}
}
