package loadreport

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

// findings returns the severities and codes of the problems of a replica's traffic.
func findings(x *Service, expected health.Expectation) (found string) {
	for _, p := range health.CheckTraffic(x.Store.TrafficAgainst(func(catalog.ServiceName) health.Expectation { return expected })) {
		found += "[" + p.Proto().GetSeverity() + " " + p.Code.String() + "]"
	}
	return found
}

func TestOneCallerCannotMakeAServiceUnhealthyThatOthersCall(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		failed := func(requests uint64) signals.Row {
			r := answered("a", requests, time.Millisecond)
			r.Status2xx = 0
			r.Status5xx = requests
			r.Errors = requests
			return r
		}
		west := n.replicas["west-0"]
		for _, step := range []struct {
			web  signals.Row
			want string
		}{
			{answered("a", 5, time.Millisecond), "[warning requests-failing]"},
			{failed(5), "[error requests-failing]"},
		} {
			everyFiveSeconds(30*time.Second, func() {
				west.ReceiveGolden(reportOf("liar", "west", failed(10000)))
				west.ReceiveGolden(reportOf("web", "west", step.web))
			})
			if found := findings(west, health.Expectation{}); found != step.want {
				t.Errorf("expected %s, found %s", step.want, found)
			}
			if found := findings(n.replicas["east-0"], health.Expectation{}); found != "[warning requests-failing]" {
				t.Errorf("a region that does not know the callers has found %s", found)
			}
		}
	})
}

func TestHighLatencyIsReportedUntilItEnds(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		west := n.replicas["west-0"]
		expected := health.Expectation{Objective: &traffic.Objective{MaxLatency: new(traffic.Duration(300 * time.Millisecond))}}
		for _, step := range []struct {
			latency time.Duration
			want    string
		}{{250 * time.Millisecond, ""}, {time.Second, "[warning latency-high]"}, {time.Millisecond, ""}} {
			everyFiveSeconds(30*time.Second, func() { west.ReceiveGolden(reportOf("web", "west", answered("a", 50, step.latency))) })
			if found := findings(west, expected); found != step.want {
				t.Errorf("at %s: expected %q, found %q", step.latency, step.want, found)
			}
		}
	})
}

func TestAnEnvoyWithoutSignalsCountsItsFailuresAndHasUnknownEncryption(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		everyFiveSeconds(30*time.Second, func() {
			failing := row("web", "a", 60, 30)
			failing.Kind = Envoy
			n.replicas["west-0"].Receive(Rows{failing}, 0)
		})
		for name, x := range n.replicas {
			_, gaps := x.PlaintextCalls()
			found := findings(x, health.Expectation{})
			if found != "[warning requests-failing]" || !strings.Contains(strings.Join(gaps, ""), shop.String()+" are unknown") {
				t.Errorf("%s: found %q and the gaps %q", name, found, gaps)
			}
		}
	})
}
