package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/federation/state"
)

func TestNumbersInTheManualAreThoseOfTheProgram(t *testing.T) {
	waits := regexp.MustCompile(`startupWait = (\d+) \* time\.Second`).FindStringSubmatch(page(t, "../replica/ready.go"))
	if waits == nil {
		t.Fatal("replica/ready.go does not say how long DNS waits")
	}
	for name, want := range map[string]string{
		"install/upgrade.md": fmt.Sprintf("understands protocols %d to %d", state.MinProtocol, state.Protocol),
		"reference/dns.md":   fmt.Sprintf("up to %s s for the other regions", waits[1]),
	} {
		if text := strings.Join(strings.Fields(page(t, name)), " "); !strings.Contains(text, want) {
			t.Errorf("%s: expected %q", name, want)
		}
	}
}

// What operators read in a log they look for in the manual.
func TestMessagesThatTheRunbooksQuoteAreThoseOfTheProgram(t *testing.T) {
	program := productSources(t)
	var runbooks string
	for _, name := range []string{"recover", "recover-replica", "recover-source", "backup", "replicas"} {
		runbooks += page(t, "operate/"+name+".md")
	}
	text := regexp.MustCompile("(?s)```.*?```").ReplaceAllString(runbooks, "")
	quoted := regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(strings.Join(strings.Fields(text), " "), -1)
	if len(quoted) < 5 {
		t.Fatalf("expected messages in quotes, found %q", quoted)
	}
	filledIn := regexp.MustCompile(`…|\d+|\b[AB]\b|us-west`)
	for _, q := range quoted {
		for _, part := range filledIn.Split(q[1], -1) {
			if part = strings.Trim(part, " :;,"); !strings.Contains(program, part) {
				t.Errorf("a runbook quotes %q: the program does not say %q", q[1], part)
			}
		}
	}
}

// sources returns the program text below a folder, without its tests.
func sources(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		all.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// productSources returns the Go source of the program.
func productSources(t *testing.T) (all string) {
	t.Helper()
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !slices.Contains([]string{".git", "bin", "docs", "test", "tools"}, e.Name()) {
			all += sources(t, "../"+e.Name())
		}
	}
	return all
}
