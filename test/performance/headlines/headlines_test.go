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
| Requests a second through a gateway and five services, if fast | 30 | 1,200 (without a mesh) | 0.03 |
| Throughput of one connection | 2 MiB/s | 8 MiB/s (direct) | 0.25 |

| measurement | result |
|---|---|
| shared names: peak resident memory | 1,010 MiB |
| distinct names: peak resident memory | 1.1 GiB |

|  | 300 ms jitter | 20 % loss |
|---|---|---|
| time without a region failure, at least | 9.0 min | 12.9 min |
| **false alarms** | **5** | **4** |
| region failures | 2: 1 isolated, 1 killed | 7: 3 isolated, 4 killed |
| **time until all other agents report ` + "`out`" + `** | **8.0 s / 9.0 s** | **1.5 s / 2.5 s** |
`

const labExample = `| scenario | writes acknowledged, lost | other |
|---|---|---|
| first | 10, 1 |  |
| second | 20, 2 |  |
`

func TestEachFigureComesFromItsRowAndColumn(t *testing.T) {
	text, err := headlines(performanceExample, labExample)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"On 8 cores.",
		"| 1.5 s median, 2.5 s worst of 3 partitions and 4 crashes |",
		"in 12 minutes of that packet loss | 4 |",
		"in 2 scenarios with crashes, partitions and damaged disks | 3 |",
		"| 1.20 to 1.50 times as much |",
		"| 0.90 times as much, and 1.40 with a policy on paths |",
		"| 1.75 times as much |",
		"| 30, beside 1,200 (without a mesh) |",
		"| 2 MiB/s, beside 8 MiB/s (direct) |",
		"| 1.1 GiB |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("expected %q in:\n%s", want, text)
		}
	}
}

func TestAFigureThatCannotBeReadIsAnError(t *testing.T) {
	for name, change := range map[string]*strings.Replacer{
		"a renamed row":                strings.NewReplacer("peak resident", "highest"),
		"a renamed column":             strings.NewReplacer("20 % loss", "30 % loss"),
		"an ambiguous row":             strings.NewReplacer("| region failures |", "| false alarms | 1 | 1 |\n| region failures |"),
		"a ratio that is no number":    strings.NewReplacer("0.90", "inconclusive"),
		"a failure that was not found": strings.NewReplacer("2.5 s", "2.5 s, 1 of 7 not in time"),
	} {
		if text, err := headlines(change.Replace(performanceExample), change.Replace(labExample)); err == nil {
			t.Errorf("%s: no error, and the figures:\n%s", name, text)
		}
	}
}
