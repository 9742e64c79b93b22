package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheReadmeHasTheFiguresOfTheDocs(t *testing.T) {
	const root = "../../.."
	want, err := currentReadme(root)
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(root, readmePath))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("the README's figures are outdated; run go run ./test/performance/headlines (-docs +README):\n%s", diff)
	}
}

const performanceExample = `Measured on 2026-01-02 with 8 cores (Some(R) CPU) and 4 GiB of memory.

| measurement | result | baseline | ratio |
|---|---|---|---|
| CPU for a query: A, few names | 3 µs | 2 µs (NSD) | 1.50 |
| CPU for a query: SRV, few names | 6 µs | 5 µs (NSD) | 1.20 |
| CPU for a query: NXDOMAIN, few names | 1 µs | 2 µs (NSD) | 0.50 |
| CPU for a query during changes: A, few names | 1 µs | 3 µs (at rest) | 0.33 |
| CPU of two sidecars for one HTTP request | 9 µs | 10 µs (two minimal Envoys) | 0.90 |
| CPU of two sidecars for one HTTP request, with a policy on paths | 14 µs | 10 µs (two minimal Envoys) | 1.40 |
| CPU for one request through a gateway with 30 routes | 7 µs | 4 µs (a minimal Envoy) | 1.75 |
| Without a policy, the latency that they add at the 50th percentile | 3 ms | 2 ms (two minimal Envoys) | 1.50 |

That ratio is the least steady: three runs
gave between 1.30 and 1.60. The ratio of the CPU time with 30 routes was between 1.10 and 1.70 in four runs.

| what | result |
|---|---|
| Private resident memory | 5 MiB for Envoy, 6 MiB for the agent |

|  | 300 ms jitter | 20 % loss |
|---|---|---|
| time without a region failure, at least | 9.0 min | 12.9 min |
| **false alarms** | **5** | **4** |
| alarms caused by stalls of the simulated WAN | 0, in 1 stall | 6, in 9 stalls |
| region failures | 2: 1 isolated, 1 killed | 7: 3 isolated, 4 killed |
| **time until all other agents report ` + "`out`" + `** | **8.0 s / 9.0 s** | **1.5 s / 2.5 s** |
| live members declared dead; reports of that | 1; 2 | 11; 12 |
| time until all other members detect a region failure | 1.0 s / 2.0 s | 10.0 s / 20.0 s |
| live members declared dead; reports of that | 3; 4 | 13; 14 |
| time until all other members detect a region failure | 3.0 s / 4.0 s | 30.0 s / 40.0 s |
`

const failoverExample = `| clients | without a capacity | with it |
|---|---|---|
| Envoy | 11 % | 1 of 100 |
| gRPC | 12 % | 2 of 100 |
| DNS, with a query for each request | 13 % | 3 % |
| DNS, keeping one address | 14 % | 4 % |
`

const labExample = `| scenario | writes acknowledged, lost | other |
|---|---|---|
| first | 10, 1 |  |
| second | 20, 2 |  |
`

func TestEachFigureComesFromItsRowAndColumn(t *testing.T) {
	text, err := headlines(performanceExample, failoverExample, labExample)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"on 8 cores",
		"| Envoy 1 of 100, gRPC 2 of 100, DNS 4 %, in one run | the same failover without a capacity: Envoy 11 %, gRPC 12 %, DNS 14 % |",
		"| 1.5 s median, 2.5 s worst of 7 failures | memberlist: 10.0 s with LAN defaults, 30.0 s with WAN defaults |",
		"in 12 minutes of that loss? | 4, not counting 6 alarms ",
		"declared dead: 11 with LAN defaults, 13 with WAN defaults |",
		"| 3 in 2 scenarios |",
		"| 1.20 to 1.50 times as much | NSD |",
		"| 0.90 times as much; with a policy on paths, 1.30 to 1.60 times as much,",
		"| 1.10 to 1.75 times as much,", // the latest run widens the recorded range
		"add 9 µs of CPU and a median of 3 ms to an HTTP request, and each needs its own memory: 5 MiB for Envoy, 6 MiB for the agent.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("expected %q in:\n%s", want, text)
		}
	}
}

func TestAFigureThatCannotBeReadIsAnError(t *testing.T) {
	for name, change := range map[string]*strings.Replacer{
		"a renamed row":                strings.NewReplacer("Private resident", "Own"),
		"a range that is not recorded": strings.NewReplacer("between 1.30 and 1.60", "about 1.45"),
		"a renamed column":             strings.NewReplacer("20 % loss", "30 % loss"),
		"an ambiguous row":             strings.NewReplacer("| region failures |", "| false alarms | 1 | 1 |\n| region failures |"),
		"a ratio that is no number":    strings.NewReplacer("0.90", "inconclusive"),
		"a failure that was not found": strings.NewReplacer("2.5 s", "2.5 s, 1 of 7 not in time"),
	} {
		if text, err := headlines(change.Replace(performanceExample), failoverExample, change.Replace(labExample)); err == nil {
			t.Errorf("%s: no error, and the figures:\n%s", name, text)
		}
	}
}
