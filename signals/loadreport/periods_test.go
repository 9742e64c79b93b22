package loadreport

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/loadpb"
)

func over(window time.Duration) *loadpb.TopRequest {
	return &loadpb.TopRequest{Window: durationpb.New(window)}
}

func TestEveryRegionShowsTheSameErrorsForAWindow(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		time.Sleep(time.Minute)
		for _, errors := range []uint64{94, 0} { // the outage has ended before the period of a summary
			everyFiveSeconds(time.Minute, func() {
				golden := answered("a", 100, time.Second)
				golden.Status2xx -= errors
				golden.Status5xx = errors
				golden.Errors = errors
				n.replicas["east-0"].ReceiveGolden(reportOf("web", "east", golden))
				n.replicas["east-0"].Receive(Rows{row("app", "a", 100, errors)}, 0)
			})
		}
		for name := range n.replicas {
			answer := n.top(name, over(150*time.Second))
			if total := answer.GetTotal(); !near(total.GetErrorPercent(), 47) || total.GetCounted().GetErrors() != 2*12*94 {
				t.Errorf("%s: expected 47%% of errors, found %v", name, total)
			}
			for _, p := range answer.GetPeriods() {
				if p.GetReason() != "" || p.GetCovered().AsDuration() < 150*time.Second || len(answer.GetPeriods()) != 2 {
					t.Errorf("%s: expected both regions to cover the window, found %v", name, answer.GetPeriods())
				}
			}
		}
		n.fail("east-0", status.Error(codes.Unavailable, "lost"))
		if p := n.top("west-0", over(time.Minute)).GetPeriods()[1]; p.GetCovered().AsDuration() != SummaryWindow || p.GetReason() == "" {
			t.Errorf("expected a region that does not answer to cover only its summary, found %v", p)
		}
	})
}

func TestTopClaimsOnlyThePeriodThatItHas(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		everyFiveSeconds(70*time.Minute+5*time.Second, func() { n.replicas["west-0"].Receive(Rows{row("app", "a", 50, 0)}, 0) })
		for _, window := range []time.Duration{90 * time.Second, 2 * time.Minute, 17 * time.Minute, time.Hour} {
			answer := n.top("west-0", over(window))
			if rate := answer.GetTotal().GetRequestsPerSecond(); rate < 9.8 || rate > 10.2 || answer.GetPeriods()[0].GetReason() != "" {
				t.Errorf("%s: expected 10 requests a second throughout, found %v in %v", window, rate, answer.GetPeriods())
			}
		}
		n.restart("west-0")
		time.Sleep(12500 * time.Millisecond)
		answer := n.top("west-0", over(30*time.Minute))
		if p := answer.GetPeriods()[0]; p.GetCovered().AsDuration() != 12*time.Second || p.GetReason() == "" {
			t.Errorf("expected the 12 seconds since the restart, found %v", p)
		}
		if message := answer.GetEmpty().GetMessage(); strings.Contains(message, "30m") {
			t.Errorf("expected no claim about 30 minutes, found %q", message)
		}
	})
}
