package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// Each command's output must match its golden file. The fake agent's plan is unsafe by default, so "drill plan" exits with exitProblems.
func TestDrillCommandOutput(t *testing.T) {
	for _, tc := range []struct {
		golden, command string
		code            int
	}{
		{"drill-plan", "drill plan --evacuate us-west", exitProblems},
		{"drill-plan-json", "drill plan --evacuate us-west/a -o json", exitProblems},
		{"drill-start", "drill start --evacuate us-west", exitOK},
		{"drill-follow", "drill start --evacuate us-west --wait", exitOK},
		{"drill-stop", "drill stop --reason enough", exitOK},
		{"drill-extend", "drill extend us-west-1 --by 30s", exitOK},
		{"drill-list", "drill list", exitOK},
		{"drill-status", "drill status", exitOK},
		{"drill-report", "drill report -o html", exitOK},
		{"drill-gate-open", "drill gate open till --for 1h", exitOK},
		{"drill-gate-close", "drill gate close till", exitOK},
		{"drill-gate-list", "drill gate list", exitOK},
		{"drill-schedule-list", "drill schedule list", exitOK},
		{"drill-schedule-run", "drill schedule run tuesdays", exitOK},
	} {
		t.Run(tc.golden, func(t *testing.T) {
			out, errOut, code := runCLI(t, noStdin, append(strings.Fields(tc.command), "--socket", serve(t, &fakeAgent{}))...)
			if code != tc.code || errOut != "" {
				t.Errorf("exit code %d, stderr %q", code, errOut)
			}
			golden(t, tc.golden, out)
		})
	}
}

// "drill start --wait" polls the agent until the drill ends, and derives its exit code from the outcome and the report.
func TestDrillWaitFollowsToTheEnd(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	// Without queries the objective is "unproven". A nil agent means that nothing listens on the socket.
	for name, tt := range map[string]struct {
		agent *fakeAgent
		code  int
		want  string
	}{
		"success":                     {&fakeAgent{}, exitOK, "verdict: passed"},
		"aborted":                     {&fakeAgent{aborts: true}, exitProblems, "ended: aborted, alarm door: 503"},
		"missed objective":            {&fakeAgent{missesObjective: true}, exitProblems, "verdict: failed"},
		"late samples of a region":    {&fakeAgent{lateSamples: true}, exitOK, "waiting for the samples of us-west\nverdict: passed"},
		"no queries":                  {&fakeAgent{noQueries: true}, exitProblems, "ended: completed\nverdict: unproven"},
		"an agent that restarts":      {&fakeAgent{flaky: true}, exitOK, "verdict: passed"},
		"the agent stays unreachable": {nil, exitUnreachable, ""},
	} {
		t.Run(name, func(t *testing.T) {
			socket := filepath.Join(t.TempDir(), "s")
			if tt.agent != nil {
				socket = serve(t, tt.agent)
			}
			out, errOut, code := runCLI(t, noStdin, "drill", "start", "--evacuate", "us-west", "--wait", "--socket", socket)
			if code != tt.code || !strings.Contains(out, tt.want) {
				t.Errorf("exit code %d, %s%s", code, out, errOut)
			}
		})
	}
}

func TestDrillWaitPrintsOneJSONValue(t *testing.T) {
	out, _, code := runCLI(t, noStdin, "drill", "start", "--evacuate", "us-west", "--wait", "-o", "json", "--socket", serve(t, &fakeAgent{}))
	var d map[string]any
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("want one JSON value: %v\n%s", err, out)
	}
	if code != exitOK || d["outcome"] != "succeeded" {
		t.Errorf("want a drill that succeeded, got exit code %d and\n%s", code, out)
	}
}

func TestDrillFlagsBuildTheSpec(t *testing.T) {
	agent := &fakeAgent{}
	_, errOut, code := runCLI(t, noStdin, "drill", "start", "--evacuate", "us-west/a", "--service", "shop/checkout", "--id", "d1", "--ramp",
		"10s", "--hold", "30s", "--return", "5s",
		"--objective", "2s", "--alarm-url", "door=https://x/y?a=b", "--alarm-query", "errors=rate(e[1m]) == 1", "--alarm-prometheus", "http://p:9090",
		"--alarm-min", "errors=-1", "--alarm-max", "errors=0.5", "--reason", "why", "--force",
		"--max-error-increase-percent", "0.5", "--max-latency-increase-percent", "20", "--record-only", "--socket", serve(t, agent))
	if code != exitOK {
		t.Fatal(errOut)
	}
	// The agent receives the value of every flag in the JSON spec.
	low, high := -1.0, 0.5
	want, err := json.Marshal(catalog.Drill{
		ID: "d1", Kind: catalog.DrillEvacuate, Reason: "why", Forced: true, Objective: catalog.Duration(2 * time.Second),
		Scope: catalog.Scope{Region: "us-west", Zone: "a", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}},
		Shape: catalog.Shape{
			Ramp:   catalog.Duration(10 * time.Second),
			Hold:   catalog.Duration(30 * time.Second),
			Return: catalog.Duration(5 * time.Second),
		},
		// The error increase is stored in hundredths of a percent.
		Calls: catalog.CallBudget{MaxErrorIncreasePercent: 50, MaxLatencyIncreasePercent: 20, RecordOnly: true},
		Alarms: []catalog.Alarm{{Name: "door", URL: "https://x/y?a=b"},
			{Name: "errors", Query: "rate(e[1m]) == 1", Prometheus: "http://p:9090", Min: &low, Max: &high}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(agent.started) != 1 || agent.started[0] != string(want) {
		t.Errorf("got %v, want %s", agent.started, want)
	}
	// An isolation does not get the default ramp, return and objective of an evacuation.
	_, errOut, code = runCLI(t, noStdin, "drill", "start", "--isolate", "us-west", "--hold", "1m", "--socket", serve(t, agent))
	if code != exitOK {
		t.Fatal(errOut)
	}
	var d catalog.Drill
	must.OK(t, json.Unmarshal([]byte(agent.started[1]), &d))
	if got := d.Kind; got != catalog.DrillIsolate {
		t.Errorf("kind: got %v, want %v", got, catalog.DrillIsolate)
	}
	onlyHold := catalog.Shape{Hold: catalog.Duration(time.Minute)}
	if d.Shape != onlyHold || d.Objective != 0 {
		t.Errorf("want no ramp, return or objective, got %s", agent.started[1])
	}
}

func TestDrillUsageErrors(t *testing.T) {
	for command, want := range map[string]string{
		"drill start": "needs exactly one scope",
		"drill plan --evacuate us-west --isolate us-west":                               "needs exactly one scope",
		"drill plan --evacuate US":                                                      "expected a DNS label",
		"drill plan --evacuate us-west/a --cluster west-1":                              "found both",
		"drill plan --evacuate us-west --service checkout":                              "expected NAMESPACE/NAME",
		"drill start --isolate us-west --service a/b":                                   "remove --cluster and --service",
		"drill start --isolate us-west --ramp 1m":                                       "remove --ramp",
		"drill start --evacuate us-west --alarm-url door":                               "expected NAME=URL",
		"drill start --evacuate us-west --alarm-url door=ftp://x":                       "expected an http or https URL",
		"drill start --evacuate us-west --alarm-query q":                                "expected NAME=PROMQL",
		"drill start --evacuate us-west --alarm-max q=1":                                "expected the name of an --alarm-query",
		"drill start --evacuate us-west --alarm-query q=up --alarm-max q=much":          "expected NAME=NUMBER",
		"drill start --evacuate us-west --alarm-query q=up --alarm-prometheus http://p": "expected min, max or both",
		"drill start --evacuate us-west --max-error-increase-percent 0":                 "expected a percentage from 0.01 to 100",
		"drill start --evacuate us-west --max-latency-increase-percent 0":               "expected at least 1",
		"drill extend d1":      "--by is missing",
		"drill gate open till": "--for is missing",
		"drill report -o pdf":  "expected text, json, yaml or html",
		"drill status -o html": "expected text, json or yaml",
		"drill bogus":          `unknown command "bogus"`,
	} {
		if _, errOut, code := runCLI(t, noStdin, strings.Fields(command)...); code != exitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d, stderr %q; want %q", command, code, errOut, want)
		}
	}
}

func TestDrillPlanSucceedsWhenSafe(t *testing.T) {
	out, errOut, code := runCLI(t, noStdin, "drill", "plan", "--evacuate", "us-west", "--socket", serve(t, &fakeAgent{healthy: true}))
	if code != exitOK || !strings.Contains(out, "PASSED: nothing blocks the drill") {
		t.Errorf("want success and a safe plan, got exit code %d, %s%s", code, out, errOut)
	}
}

// A user plans a drill by changing one word of the command that starts it.
func TestDrillPlanIsAboutTheDrillThatWouldStart(t *testing.T) {
	agent := &fakeAgent{healthy: true}
	flags := " --evacuate us-west --ramp 1s --hold 20s --objective 9s --close-connections --alarm-url door=https://x --socket " + serve(t, agent)
	for _, command := range []string{"drill plan", "drill start"} {
		if _, errOut, code := runCLI(t, noStdin, strings.Fields(command+flags)...); code != exitOK {
			t.Fatal(errOut)
		}
	}
	if agent.planned[0] != agent.started[0] {
		t.Errorf("planned %s, and started %s", agent.planned[0], agent.started[0])
	}
}

func TestSuggestedCommandsKeepTheContext(t *testing.T) {
	socket := connect.Flags{Socket: serve(t, &fakeAgent{})}
	for command, want := range map[string]string{
		"drill start --evacuate us-west":                                  "federator drill stop --context west us-west-",
		"drill start --evacuate us-west --wait":                           "federator drill report --context west us-west-",
		"drill start --evacuate us-west --federator-namespace federation": "federator drill status --context west --federator-namespace federation",
		"evacuate us-west --for 10m":                                      "run: federator evacuate --context west\n",
	} {
		var out strings.Builder
		a := newApp(emptyEnv, cli.Stdio{Out: &out, Err: &out})
		a.Connection.ConnectInCluster = func(ctx context.Context, _ *connect.Flags) (connect.Conn, error) { return socket.Connect(ctx) }
		a.execute(t.Context(), strings.Fields(command+" --context west"))
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: expected %q, found %s", command, want, &out)
		}
	}
}

func TestDrillReportIsWrittenToAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.html")
	out, errOut, code := runCLI(t, noStdin, "drill", "report", "d1", "-o", "html", "--file", path, "--socket", serve(t, &fakeAgent{}))
	if b, err := os.ReadFile(path); err != nil || string(b) != "the report as html\n" {
		t.Errorf("the file has %q (%v); want the fake agent's report", b, err)
	}
	if code != exitOK || out != "" || !strings.Contains(errOut, "(passed) is in "+path) {
		t.Errorf("exit code %d, stdout %q, stderr %q; want success, with only the verdict and the path on stderr", code, out, errOut)
	}
}
