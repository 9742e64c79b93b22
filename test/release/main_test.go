package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// call is one run of the check on the steps a, b and c.
type call struct {
	only, skip  string
	fails       string // the step that fails
	lacks       string // the step whose test skips for lack of something
	interruptAt string
	wantRan     string
	wantErr     bool
	wantOut     string // a part of the output
}

func TestTheCheckResumesRepeatsAndSkips(t *testing.T) {
	for _, test := range []struct {
		name  string
		calls []call
		row   string // a pattern for the row of step b, at the end
	}{
		{"a pass stands", []call{{wantRan: "a b c"}, {}}, "passed, `abc`, .*s, 0"},
		{"a failure stops nothing", []call{{fails: "b", wantRan: "a b c", wantErr: true}}, "failed, `abc`, .*s, 1"},
		{"a lack is a failure", []call{{lacks: "b", wantRan: "a b c", wantErr: true}}, "failed, `abc`, .*s, 1"},
		{"a pass hides no failure", []call{{fails: "b", wantRan: "a b c", wantErr: true}, {wantRan: "b"}}, "passed, `abc`, .*s, 1"},
		{"a skip hides no failure", []call{{fails: "b", wantRan: "a b c", wantErr: true}, {skip: "b", wantOut: "2 of 3 steps have passed\nfailed: b\n"}}, "failed"},
		{"an interruption has no result", []call{{interruptAt: "b", wantRan: "a b", wantErr: true}}, "not run"},
		{"it resumes", []call{{interruptAt: "b", wantRan: "a b", wantErr: true}, {wantRan: "b c"}}, "passed"},
		{"only repeats", []call{{wantRan: "a b c"}, {only: "c,b", fails: "b", wantRan: "b c", wantErr: true}}, "failed"},
		{"a skip is recorded", []call{{skip: "b", wantRan: "a c"}}, "skipped by name"},
		{"a skip holds for one call", []call{{skip: "b", wantRan: "a c"}, {wantRan: "b"}}, "passed"},
		{"the end of a failed log is shown", []call{{lacks: "b", wantRan: "a b c", wantErr: true, wantOut: "--- SKIP: TestB"}}, "failed"},
		{"only and skip exclude each other", []call{{only: "b", skip: "b", wantErr: true}, {only: "a", wantRan: "a", wantOut: "not run: b, c\n"}}, "not run"},
		{"names must exist", []call{{skip: "d", wantErr: true}, {only: "a", wantRan: "a"}}, "not run"},
	} {
		t.Run(test.name, func(t *testing.T) {
			page := filepath.Join(t.TempDir(), "page.md")
			if err := os.WriteFile(page, []byte("# Title\n\n"+tableHeader+"| `old` | not run | | | |\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			for _, c := range test.calls {
				c.play(t, t.TempDir(), page) // only the page is kept, as in another clone
			}
			text := read(t, page)
			if !regexp.MustCompile("`b`, " + test.row).MatchString(strings.ReplaceAll(text, " | ", ", ")) {
				t.Errorf("expected the row %s, found:\n%s", test.row, text)
			}
			if !strings.HasPrefix(text, "# Title\n\n"+tableHeader+"| `a` |") {
				t.Errorf("expected the title and only the new table, found:\n%s", text)
			}
		})
	}
}

func TestAStepThatWaitsOrComputesRunsBesideTheOthersAndOneThatMeasuresAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(page, []byte(tableHeader), 0o644); err != nil {
			t.Fatal(err)
		}
		steps := []step{
			{name: "a"}, {name: "b", waits: true}, {name: "c"}, {name: "d", waits: true}, {name: "e", waits: true}, {name: "f", measures: true},
			{name: "g", computes: true}, {name: "h", computes: true},
		}
		began := time.Now()
		err := check{
			steps:  steps,
			dir:    t.TempDir(),
			page:   page,
			out:    io.Discard,
			commit: func() (string, error) { return "abc", nil },
			execute: func(context.Context, step, io.Writer) error {
				time.Sleep(time.Minute)
				return nil
			},
		}.run(t.Context(), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 4*time.Minute {
			t.Errorf("queues of up to three steps of a minute, and one more, took %s", took)
		}
		rec, err := loadRecord(page)
		if err != nil {
			t.Fatal(err)
		}
		want := "8 of 8 steps have passed\nthe recorded steps take 4m0s: the longest queue, and the measurements\n"
		if got := rec.summary(steps); got != want {
			t.Errorf("got the summary %q, want %q", got, want)
		}
	})
}

func TestADamagedRecordIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"# Title\n":                                      "lacks the header",
		tableHeader + "<<<<<<< HEAD\n":                   "expected 5 columns",
		tableHeader + "| `a` | fine | | | |\n":           `unknown result "fine"`,
		tableHeader + "| `a` | passed | `abc` | | 0 |\n": "invalid duration",
	} {
		page := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := loadRecord(page)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want one with %q", text, err, want)
		}
	}
}

func (c call) play(t *testing.T, dir, page string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var ran []string
	var out strings.Builder
	err := check{
		steps:  []step{{name: "a"}, {name: "b"}, {name: "c"}},
		dir:    dir,
		page:   page,
		out:    &out,
		commit: func() (string, error) { return "abc", nil },
		execute: func(_ context.Context, s step, log io.Writer) (err error) {
			ran = append(ran, s.name)
			switch s.name {
			case c.fails:
				err = errors.New("exit status 2")
			case c.lacks:
				_, err = io.WriteString(log, onePass+skipOf("TestB", "requires root"))
			case c.interruptAt:
				interrupt()
			}
			return err
		},
	}.run(ctx, names(c.only), names(c.skip))
	if !slices.Equal(ran, names(c.wantRan)) || (err != nil) != c.wantErr {
		t.Errorf("%+v: ran %v, with the error %v", c, ran, err)
	}
	if !strings.Contains(out.String(), c.wantOut) {
		t.Errorf("expected %q in:\n%s", c.wantOut, &out)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
