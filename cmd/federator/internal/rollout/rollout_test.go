package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/policy/canary"
)

// Each case expects a part of the spec's JSON, or a part of the error. The default interval is two minutes, a percentage must be at
// least 0.01, and --latency-query requires --latency-prometheus.
func TestFlagsBecomeASpec(t *testing.T) {
	for flags, want := range map[string]string{
		"--to shop/v2 --blue-green":                     `"to":"v2","steps":[100],"interval":"2m0s"`,
		"--to v2 --steps 20,100 --max-error-percent .5": `"maxErrorPercent":0.5`,
		"--to v2 --alarm-url a=http://a.example/":       `"alarms":[{"name":"a"`,
		"--to other/v2":                                 "must be in the namespace shop",
		"--to v2 --min-requests 0":                      "at least 1",
		"--to v2 --max-error-percent 0":                 "--max-error-percent: expected",
		"--to v2 --latency-query $version":              "latency.prometheus: expected an http",
	} {
		f, cmd := &specFlags{}, &cobra.Command{}
		f.add(cmd)
		if err := cmd.ParseFlags(strings.Fields(flags)); err != nil {
			t.Fatal(err)
		}
		r, err := f.request("shop/checkout")
		if got := fmt.Sprint(string(r.GetSpec()), err); !strings.Contains(got, want) {
			t.Errorf("%s: expected %s, found %s", flags, want, got)
		}
	}
}

// The failed step has no more errors than the stable version, so its line must add the latencies.
func TestProgressShowsTheEvidenceThatExplainsAVerdict(t *testing.T) {
	slow := canary.Evidence{
		Canary: canary.Measurement{Requests: 100, Samples: 100, Latency: 30e6}, // nanoseconds
		Stable: canary.Measurement{Samples: 100, Latency: 10e6},
	}
	for want, step := range map[string]canary.Step{
		"step 1 promoted: no requests": {Number: 1, Verdict: canary.Promoted},
		"step 1 failed: 100 requests, 0.0 % errors against 0.0 %, latency 30ms against 10ms": {Number: 1, Verdict: canary.Failed, Evidence: slow},
	} {
		if got := describeVerdict(step); got != want {
			t.Errorf("expected %q, found %q", want, got)
		}
	}
}

// The reason of a rollout is text from a user. It must inject neither a script into the HTML report, nor an escape sequence into
// the terminal.
func TestReportsEscapeUserText(t *testing.T) {
	abort := &canary.Abort{State: canary.RolledBack, Region: "a", Reason: "<script>\x1b[2J"}
	steps := []canary.Step{{
		Number:   1,
		Percent:  5,
		Verdict:  canary.Failed,
		Evidence: canary.Evidence{Canary: canary.Measurement{Requests: 120, Errors: 12, ErrorRate: 0.1, Samples: 120}},
	}}
	v := &canary.View{
		Rollout: canary.Rollout{Reason: abort.Reason, Members: []string{"a"}},
		State:   abort.State,
		Abort:   abort,
		Ballots: []canary.Ballot{{Region: "a", Steps: steps}},
	}
	for format, forbidden := range map[string]string{"html": "<script>", "text": "\x1b"} {
		var out strings.Builder
		err := writeReport(&out, v.Status(), format)
		got := out.String()
		if err != nil || strings.Contains(got, forbidden) {
			t.Errorf("%s: expected a report without %q, found %v and\n%s", format, forbidden, err, got)
		}
		for _, want := range []string{"answered 120 requests; 12 failed", "10.0 %"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: expected %q, found\n%s", format, want, got)
			}
		}
	}
}
