package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/output"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

// Names of flags are compared in docs; here what a flag means that is not given.
func TestTheHelpAndTheManualNameTheSameDefaults(t *testing.T) {
	manual, err := os.ReadFile("../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		for _, below := range c.Commands() {
			walk(below)
		}
		_, described, _ := strings.Cut(string(manual), "\n### `"+c.CommandPath()+"`\n")
		described, _, _ = strings.Cut(described, "\n### ")
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			row := regexp.MustCompile("(?m)^\\|[^|]*`--" + f.Name + "`[^|]*\\|([^|]*)\\|").FindStringSubmatch(described)
			if want := defaultOf(f); row != nil && want != "" {
				compared++
				if told := strings.ReplaceAll(row[1], "`", ""); !strings.Contains(told, want) {
					t.Errorf("%s --%s: the help says %q, the manual %q", c.CommandPath(), f.Name, want, strings.TrimSpace(told))
				}
			}
		})
	}
	for _, c := range newApp(nowhere, cli.Stdio{}).root().Commands() {
		walk(c)
	}
	if compared < 50 {
		t.Errorf("expected the defaults of most flags to be compared, found %d", compared)
	}
}

var told = regexp.MustCompile(`\(default:? ([^)]+)\)`)

// defaultOf is what the help says that counts if a flag is not given, "" if nothing.
func defaultOf(f *pflag.Flag) string {
	if m := told.FindStringSubmatch(f.Usage); m != nil {
		return m[1]
	}
	if d, err := time.ParseDuration(f.DefValue); err == nil && d > 0 {
		return output.Duration(d)
	}
	if value := strings.Trim(f.DefValue, "[]"); value != "false" && value != "0" && value != "0s" {
		return value
	}
	return ""
}

var (
	helpGroup    = regexp.MustCompile(`(?m)^(\S.*):\n((?:  [a-z][a-z-]*  +\S.*\n)+)`)
	helpEntry    = regexp.MustCompile(`(?m)^  (\S+)`)
	manualEntry  = regexp.MustCompile("(?m)^### `federator ([a-z-]+)")
	summaryRow   = regexp.MustCompile(`(?m)^\| \[(.+)\]\(#.*\) \| (.+) \|$`)
	summaryEntry = regexp.MustCompile("`([a-z-]+)`")
)

// groupLine describes a group by its title and the sorted commands that entry finds in text.
func groupLine(title string, entry *regexp.Regexp, text string) string {
	var names []string
	for _, m := range entry.FindAllStringSubmatch(text, -1) {
		if m[1] != "help" { // the manual's introduction describes it
			names = append(names, m[1])
		}
	}
	slices.Sort(names)
	return title + ": " + strings.Join(slices.Compact(names), " ") + "\n"
}

func TestTheHelpAndTheManualGroupTheCommandsAlike(t *testing.T) {
	manual, err := os.ReadFile("../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	help, _, _ := runCLI(t, "", "--help")
	var want, sections, summary string
	for _, m := range helpGroup.FindAllStringSubmatch(help, -1) {
		want += groupLine(m[1], helpEntry, m[2])
	}
	if groups := strings.Count(want, "\n"); groups != len(helpSections) {
		t.Fatalf("expected %d groups in the help, found %d:\n%s", len(helpSections), groups, want)
	}
	parts := strings.Split(string(manual), "\n## ")
	for _, part := range parts {
		if manualEntry.MatchString(part) {
			title, text, _ := strings.Cut(part, "\n")
			sections += groupLine(title, manualEntry, text)
		}
	}
	for _, m := range summaryRow.FindAllStringSubmatch(parts[0], -1) {
		summary += groupLine(m[1], summaryEntry, m[2])
	}
	if sections != want {
		t.Errorf("the help has the groups\n%s\nand docs/commands.md has the sections\n%s", want, sections)
	}
	if summary != want {
		t.Errorf("the help has the groups\n%s\nand the first table of docs/commands.md has\n%s", want, summary)
	}
}
