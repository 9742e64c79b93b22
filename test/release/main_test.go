package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// call is one run of the check on the steps a, b and c. Each has a suite of its name, and b is also about the folder dns.
type call struct {
	commit      string // a file that a commit changes before the call
	edit        string // a file that is changed before the call, and not committed
	only        string
	fails       string // the step that fails
	lacks       string // the step whose test skips for lack of something
	interruptAt string
	wantRan     string
	wantErr     bool
	wantOut     string // a part of the output
}

func TestCheckResumesAndRepeatsWhatAChangeTouches(t *testing.T) {
	all := call{wantRan: "a b c"}
	failure := call{fails: "b", wantRan: "a b c", wantErr: true}
	interruption := call{interruptAt: "b", wantRan: "a b", wantErr: true}
	for _, test := range []struct {
		name         string
		calls        []call
		want         outcome // of step b, at the end
		wantFailures int
	}{
		{"a pass stands", []call{all, {}}, passed, 0},
		{"a failure stops nothing", []call{failure}, failed, 1},
		{"a lack is a failure", []call{{lacks: "b", wantRan: "a b c", wantErr: true, wantOut: "--- SKIP: TestB"}}, failed, 1},
		{"a pass hides no failure", []call{failure, {wantRan: "b"}}, passed, 1},
		{"an interruption has no result", []call{interruption}, notRun, 0},
		{"it resumes", []call{interruption, {wantRan: "b c"}}, passed, 0},
		{"a fix of a subject", []call{all, {commit: "dns/server.go", wantRan: "b"}, {}}, passed, 0},
		{"a fix of a suite", []call{all, {commit: "test/c/c_test.go", wantRan: "c"}}, passed, 0},
		{"a fix of something else", []call{all, {commit: "docs/README.md"}}, passed, 0},
		{"another version", []call{all, {commit: "internal/version/version.go", wantRan: "a b c"}}, passed, 0},
		{"a pass with uncommitted changes does not stand", []call{all, {edit: "dns/new.go", wantRan: "b"}, {wantRan: "b"}}, passed, 0},
		{"a table that a step writes", []call{{edit: "test/lab/README.md", wantRan: "a b c"}, {}}, passed, 0},
		{"only repeats", []call{all, {only: "c,b", fails: "b", wantRan: "b c", wantErr: true}}, failed, 1},
		{"only names the rest", []call{{only: "a", wantRan: "a", wantOut: "still to run: b, c\n"}}, notRun, 0},
		{"names must exist", []call{{only: "a,d", wantErr: true}}, notRun, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			clone := checkout(t.TempDir())
			must.Get(clone.git("init"))
			commitAll(t, clone)
			page := filepath.Join(t.TempDir(), "page.md")
			must.OK(t, os.WriteFile(page, []byte("# Title\n\n"+tableHeader), 0o644))
			for _, c := range test.calls {
				c.play(t, clone, page)
			}
			rec := must.Get(loadRecord(page))
			if got := rec.of("b"); got.outcome != test.want || got.failures != test.wantFailures {
				t.Errorf("got %+v, want %s with %d failures", got, test.want, test.wantFailures)
			}
			if rec.introduction != "# Title\n\n" {
				t.Errorf("the page begins with %q", rec.introduction)
			}
		})
	}
}

func commitAll(t *testing.T, clone checkout) {
	t.Helper()
	must.Get(clone.git("add", "."))
	must.Get(clone.git("-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false",
		"commit", "--allow-empty", "-m", "change"))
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

func (c call) play(t *testing.T, clone checkout, page string) {
	t.Helper()
	if file := cmp.Or(c.commit, c.edit); file != "" {
		path := filepath.Join(string(clone), file)
		must.OK(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must.OK(t, os.WriteFile(path, []byte("changed"), 0o644))
	}
	if c.commit != "" {
		commitAll(t, clone)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var ran []string
	var out strings.Builder
	err := check{
		steps:    []step{{"a", "", []run{{suites: "a"}}}, {"b", "dns", []run{{suites: "b"}}}, {"c", "", []run{{suites: "c"}}}},
		dir:      t.TempDir(),
		page:     page,
		out:      &out,
		checkout: clone,
		execute: func(_ context.Context, r run, log io.Writer) (err error) {
			ran = append(ran, r.suites)
			switch r.suites {
			case c.fails:
				err = errors.New("exit status 2")
			case c.lacks:
				_, err = io.WriteString(log, onePass+skipOf("TestB", "requires root"))
			case c.interruptAt:
				interrupt()
			}
			return err
		},
	}.run(ctx, names(c.only))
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
