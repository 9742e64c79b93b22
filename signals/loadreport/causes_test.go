package loadreport

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

func ended(cause signals.Cause, rule string, counts signals.Counts) signals.Row {
	r := answered("a", 0, 0)
	r.Cause = cause
	r.Rule = rule
	r.Counts = counts
	return r
}

func TestEachRequestIsInOneClassInEveryRegion(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		everyFiveSeconds(20*time.Second, func() {
			n.replicas["west-0"].ReceiveGolden(reportOf("web", "west",
				ended("", "", signals.Counts{Status2xx: 5, Status4xx: 10}),
				ended(signals.Denied, "deny", signals.Counts{Status4xx: 15}),
				ended(signals.BrokenResponse, "", signals.Counts{Status2xx: 20, Errors: 20}),
				ended(signals.CallerLeft, "", signals.Counts{NoResponse: 25}),
			))
		})
		for name := range n.replicas {
			answer := n.top(name, &loadpb.TopRequest{})
			total, s := answer.GetTotal(), answer.GetTotal().GetStatuses()
			found := fmt.Sprintf("%.1f", []float64{
				total.GetRequestsPerSecond(), total.GetErrorsPerSecond(), total.GetRefusedPerSecond(),
				s.GetHttp_2Xx(), s.GetHttp_4Xx(), s.GetNoResponse(), s.GetRefused(), s.GetBroken(), s.GetAbandoned(),
			})
			for _, row := range answer.GetCauses() {
				found += fmt.Sprintf(" %s(%s)", row.GetKey().GetCause(), row.GetKey().GetRule())
			}
			if want := "[15.0 4.0 3.0 1.0 2.0 0.0 3.0 4.0 5.0] broken-response() denied(deny)"; found != want {
				t.Errorf("%s: expected %s, found %s", name, want, found)
			}
		}
		for want, texts := range map[float64][]string{
			60:  {"federator_traffic_refusals_total", `cause="denied"`, `rule="deny"`},
			80:  {"federator_traffic_failures_total"},
			300: {"federator_traffic_requests_total"},
		} {
			if _, sum := scrapeMetrics(t, n.replicas["west-0"], texts...); sum != want {
				t.Errorf("%s: expected %g, found %g", texts, want, sum)
			}
		}
	})
}

func TestAProblemOfTrafficBeginsAndEndsWithinThirtySeconds(t *testing.T) {
	healthy := answered("a", 1000, time.Millisecond)
	for _, c := range []struct {
		what  string
		row   signals.Row
		alone bool
		want  string
	}{
		{what: "2 % fail", row: ended(signals.ConnectionRefused, "", signals.Counts{Status5xx: 20, Errors: 20}),
			want: "requests-failing the connection was refused (from n/web, at endpoints in east)"},
		{what: "all fail", row: ended(signals.TLSExpired, "", signals.Counts{Status5xx: 1000, Errors: 1000}), alone: true,
			want: "requests-failing certificate has expired"},
		{what: "a caller is denied", row: ended(signals.Denied, "the rule", signals.Counts{Status4xx: 2}),
			want: "calls-denied from n/web were denied by an access policy: the rule"},
		{what: "all callers leave", row: ended(signals.CallerLeft, "", signals.Counts{NoResponse: 1000}), alone: true,
			want: "requests-failing the caller left"},
		{what: "some visitors leave", row: ended(signals.CallerLeft, "", signals.Counts{NoResponse: 200})},
		{what: "a scanner is refused", row: ended(signals.EdgeDenied, "the rule", signals.Counts{Status4xx: 5000})},
	} {
		inNetwork(t, []string{"west-0"}, func(n *network) {
			x := n.replicas["west-0"]
			after := func(period time.Duration, rows ...signals.Row) (found string) {
				for range period / signals.ReportInterval {
					time.Sleep(signals.ReportInterval) // a report has the interval before it
					x.ReceiveGolden(reportOf("web", "west", slices.Clone(rows)...))
				}
				time.Sleep(2 * time.Second)
				for _, p := range health.CheckTraffic(x.Store.Traffic()) {
					found += p.Code.String() + " " + p.Found
				}
				return found
			}
			broken := []signals.Row{c.row, healthy}
			if c.alone {
				broken = broken[:1]
			}
			after(2*time.Minute, healthy)
			code, text, _ := strings.Cut(c.want, " ")
			if found := after(20*time.Second, broken...); !strings.HasPrefix(found, code) || !strings.Contains(found, text) || c.want == "" && found != "" {
				t.Errorf("%s: expected %q, found %q", c.what, c.want, found)
			}
			if found := after(25*time.Second, healthy); found != "" {
				t.Errorf("%s: expected no problem after the repair, found %q", c.what, found)
			}
		})
	}
}

func TestOneBurstOfDenialsIsNoProblem(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		x := n.replicas["west-0"]
		time.Sleep(time.Minute)
		x.ReceiveGolden(reportOf("web", "west", ended(signals.Denied, "the rule", signals.Counts{Status4xx: 50})))
		for range 10 {
			time.Sleep(3 * time.Second)
			if found := health.CheckTraffic(x.Store.Traffic()); len(found) > 0 {
				t.Fatalf("found %+v", found)
			}
		}
	})
}
