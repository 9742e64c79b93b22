package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheReadmeHasTheFiguresOfTheDocs(t *testing.T) {
	const root = "../../.."
	files, err := currentFiles(root)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		got, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s is outdated; run go run ./test/performance/headlines (-docs +file):\n%s", path, diff)
		}
	}
}

const performanceExample = `All rows: commit 0123abcd, 8 cores of Some(R) CPU, median of 7 runs.

| measurement | result | baseline | ratio |
|---|---|---|---|
| Failed requests: Envoy | 0 % (every run) | 11.4 % (without a capacity) | |
| Failed requests: gRPC | 2 % (every run) | 12 % (without a capacity) | |
| Failed requests: DNS, with a query for each request | 3 % (every run) | 13 % (without a capacity) | |
| Failed requests: DNS, keeping one address | 4.69 % (3 % to 5 %) | 14 % (without a capacity) | |

| measurement | the same Consul, tuned | federator | Consul 1.7.3 (from 2020, no cluster peering) |
|---|---|---|---|
| At rest: millicores of all nine servers | 150 (140 to 160) | 242 (230 to 255) | 104 (98 to 110) |
| At rest: mean private memory of a server | 21 MiB (every run) | 45.1 MiB (every run) | 20.4 MiB (every run) |
| A region is killed: failed calls | 4 (every run) | 5 (every run) | 6 (every run) |
| A region goes dark: calls succeed again after | 5 s (4 s to 6 s) | 500 ms (400 ms to 600 ms) | 10 s (8 s to 12 s) |
| A region goes dark: failed calls | 10 (every run) | 11 (10 to 12) | 1,285 (900 to 1,400) |

| caller | one network | with [the node daemon](installation.md#the-node-daemon) | through gateways | with the daemon |
|---|---|---|---|---|
| 20 new connections a second | 29 (27 to 30) | 1 (every run) | 34 (33 to 38) | 36 (31 to 40) |
| a kept connection without a timeout, in Go | hangs | 1.7 s (1.5 to 1.7) | hangs | 4.3 s (3.2 to 6.0) |

Calls through kube-proxy failed for 3.2 s (2.5 to 3.2 s), and without
federator's probes for 22 s (21 to 22 s).
`

const labExample = `| scenario | writes acknowledged, lost | other |
|---|---|---|
| first | 10, 1 |  |
| second | 20, 2 |  |
`

func TestEachFigureComesFromItsRowAndColumn(t *testing.T) {
	text, _, err := headlines(performanceExample, labExample)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"of 7 runs on 8 cores",
		"succeed again in 500 ms]",
		"needs 5 s when tuned, and 10 s with its defaults",
		"0 % of Envoy's requests fail, and 4.7 % of those of DNS clients whose demand is declared. Without a declared capacity, 11 % and 14 % do",
		"use 240 millicores together, and 45 MiB of private memory each. Consul uses 100 and 20 MiB",
		"[loses 29 calls]",
		"and 1 with the node daemon, which also frees a hanging connection in 1.7 s. Between separate networks, 36 fail",
		"calls fail for 3.2 s, and for 22 s without",
		"In [2 scenarios]",
		"3 acknowledged writes were lost",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("expected %q in:\n%s", want, text)
		}
	}
}

func TestTheChartHasOneScaleForEachRow(t *testing.T) {
	_, svg, err := headlines(performanceExample, labExample)
	if err != nil {
		t.Fatal(err)
	}
	var bars []string
	for _, m := range regexp.MustCompile(`width="(\d+)" height="18".*\n<text[^>]*>([^<]*)`).FindAllStringSubmatch(svg, -1) {
		bars = append(bars, m[2]+": "+m[1])
	}
	want := []string{"500 ms: 10", "5 s: 95", "10 s: 190", "11: 2", "10: 1", "1,300: 190"}
	if diff := cmp.Diff(want, bars); diff != "" {
		t.Errorf("labels and widths of the bars (-want +got):\n%s", diff)
	}
}

func TestAFigureThatCannotBeReadIsAnError(t *testing.T) {
	for name, change := range map[string]*strings.Replacer{
		"a renamed row":                strings.NewReplacer("mean private memory", "memory"),
		"a range that is not recorded": strings.NewReplacer(" (3 % to 5 %)", ""),
		"a renamed column":             strings.NewReplacer("Consul, tuned", "Consul, faster"),
		"an ambiguous row":             strings.NewReplacer("is killed: failed calls", "goes dark: failed calls"),
		"too few runs":                 strings.NewReplacer("of 7 runs", "of 4 runs"),
	} {
		if text, _, err := headlines(change.Replace(performanceExample), change.Replace(labExample)); err == nil {
			t.Errorf("%s: no error, and the figures:\n%s", name, text)
		}
	}
}
