package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/federator/federator/test/performance/result"
)

const emptyPage = `# Title
<!-- bench-report: rows -->
<!-- end -->
Text.
<!-- bench-report: whole -->
outdated
<!-- end -->
`

func TestARepeatedMeasurementReplacesOnlyItsOwnRows(t *testing.T) {
	page := emptyPage
	record := func(name, origin string, do func()) {
		dir := t.TempDir()
		t.Setenv(result.DirVariable, dir)
		do()
		entries, err := readEntries(result.File(dir, t.Name()))
		if err == nil {
			page, err = update(page, name, origin, entries)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	record("A", "old", func() {
		result.Record(t, result.Row{Table: "rows", What: "first", Value: 1})
		result.Record(t, result.Row{Table: "rows", What: "second", Value: 2})
	})
	record("B", "old", func() {
		result.Record(t, result.Row{Table: "rows", What: "other", Value: 3, Max: 2})
		result.RecordTable(t, result.Table{Name: "whole", Header: []string{"x", "y"}, Rows: [][]string{{"1", "2"}}})
	})
	if !strings.Contains(page, "| measurement | result |\n") || strings.Count(page, "All rows: old.") != 2 {
		t.Errorf("expected no columns for baselines while no row has one, and one origin for each table:\n%s", page)
	}
	record("A", "new", func() {
		result.Record(t, result.Row{Table: "rows", What: "again", Value: 4, Baseline: 2, BaselineName: "less"})
	})
	const want = `# Title
<!-- bench-report: rows -->

| measurement | result | baseline | ratio |
|---|---|---|---|
| again | 4 | 2 (less) | 2.00 |
| other | 3 |  |  |

Row 1: new.
Row 2: old.

<!-- rows: A 1, B 1 -->

<!-- end -->
Text.
<!-- bench-report: whole -->

| x | y |
|---|---|
| 1 | 2 |

All rows: old.

<!-- end -->
`
	if page != want {
		t.Errorf("got\n%s\nwant\n%s", page, want)
	}
}

func TestAMissingMarkerIsAnError(t *testing.T) {
	for _, page := range []string{"no markers", strings.Replace(emptyPage, endMarker, "", 1)} {
		if _, err := update(page, "A", "new", []result.Entry{{Row: &result.Row{Table: "rows"}}}); err == nil {
			t.Errorf("no error for %q", page)
		}
	}
}

func TestOriginNamesTheCommitAndItsChanges(t *testing.T) {
	t.Chdir(t.TempDir())
	const commit = "git init -q && git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -q --allow-empty -m first"
	for _, step := range []struct{ command, suffix string }{{commit, ""}, {"touch page.md", ""}, {"touch edited_test.go", "-dirty"}} {
		head, err := exec.Command("sh", "-c", step.command+" && git rev-parse HEAD").Output()
		if err != nil {
			t.Fatal(err)
		}
		want := "commit `" + string(head[:8]) + step.suffix + "`, "
		if origin, err := result.Origin(); err != nil || !strings.HasPrefix(origin, want) {
			t.Errorf("after %s: expected %s, found %s, %v", step.command, want, origin, err)
		}
	}
}

func TestRowsThatTheCommentDoesNotCountAreAnError(t *testing.T) {
	const table = "| measurement | result |\n|---|---|\n| one | 1 |\n| two | 2 |\n\nAll rows: old.\n\n"
	for _, comment := range []string{"", "<!-- rows: A 1 -->", "<!-- rows: A 3 -->", "<!-- rows: A -1, B 3 -->", "<!-- rows: A -->"} {
		if _, err := replaceRows(table+comment, rowGroup{measurement: "A"}); err == nil {
			t.Errorf("no error for %q", comment)
		}
	}
}

func TestPageForFindsThePageWithTheTable(t *testing.T) {
	pages := []*page{{text: beginMarker + "routes-old -->"}, {text: beginMarker + "routes -->"}}
	for name, c := range map[string]struct {
		entry result.Entry
		want  *page
	}{
		"a row":            {result.Entry{Row: &result.Row{Table: "routes"}}, pages[1]},
		"a whole table":    {result.Entry{Table: &result.Table{Name: "routes"}}, pages[1]},
		"an unknown table": {result.Entry{Row: &result.Row{Table: "other"}}, pages[0]},
	} {
		if got := pageFor(pages, c.entry); got != c.want {
			t.Errorf("%s: got the page %q, want %q", name, got.text, c.want.text)
		}
	}
}

func TestEveryRowOfThePagesHasAMeasurementAndAnOrigin(t *testing.T) {
	var pages string
	for _, path := range pagePaths {
		text, err := os.ReadFile("../../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		pages += string(text)
	}
	for _, section := range strings.Split(pages, beginMarker)[1:] {
		table, _, _ := strings.Cut(section, endMarker)
		if !strings.HasPrefix(originOf(table, 1), "commit `") {
			t.Errorf("expected a commit below this table:\n%s", table)
		}
		if !strings.Contains(table, "| measurement |") {
			continue
		}
		if _, err := parseRows(table); err != nil {
			t.Errorf("%v:\n%s", err, table)
		}
	}
}
