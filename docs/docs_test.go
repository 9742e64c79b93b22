package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/replica"
	"github.com/federator/federator/source/file"
)

// page returns a page of the manual.
func page(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var quotes = regexp.MustCompile("`([^`]+)`")

// section returns what stands under a heading of the second level.
func section(t *testing.T, text, heading string) string {
	t.Helper()
	_, rest, ok := strings.Cut(text, "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("no heading %q", heading)
	}
	under, _, _ := strings.Cut(rest, "\n## ")
	return under
}

// blocks returns the code blocks of a language on a page.
func blocks(text, language string) []string {
	var out []string
	for _, m := range regexp.MustCompile("(?s)\n```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

func TestEveryExampleIsValid(t *testing.T) {
	services := blocks(section(t, page(t, "reference/objects.md"), "The services file"), "yaml")
	for _, example := range append(services, blocks(page(t, "install/machines.md"), "yaml")...) {
		if _, err := file.Parse([]byte(example), "west-1"); err != nil {
			t.Errorf("%v\n%s", err, example)
		}
	}
	for _, example := range blocks(page(t, "reference/configuration.md"), "yaml") {
		path := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(path, []byte(example), 0o600); err != nil {
			t.Fatal(err)
		}
		config, err := replica.LoadConfig(path)
		if err == nil {
			err = config.WithDefaults().Validate()
		}
		if err != nil {
			t.Errorf("configuration.md: %v\n%s", err, example)
		}
	}
}

// manualPages returns the pages in the manual's folders.
func manualPages(t *testing.T) []string {
	t.Helper()
	all, err := filepath.Glob("*/*.md")
	if err != nil || len(all) == 0 {
		t.Fatal("no pages", err)
	}
	return slices.DeleteFunc(all, func(path string) bool { return filepath.Dir(path) == "example" })
}

// pages returns every page: the manual, those at the root, and those beside the code.
func pages(t *testing.T) []string {
	t.Helper()
	return append(manualPages(t), "README.md", "example/softhsm.md",
		"../README.md", "../ARCHITECTURE.md", "../CHANGELOG.md", "../CONTRIBUTING.md", "../SECURITY.md",
		"../xds/DESIGN.md", "../mesh/DESIGN.md", "../ingress/DESIGN.md", "../kube/DESIGN.md",
		"../federation/DESIGN.md", "../federation/REPLICATION.md", "../federation/TRUST.md", "../identity/DESIGN.md",
		"../failover/rollout/DESIGN.md", "../convert/istio/README.md", "../deploy/README.md", "../test/README.md",
		"../locality/DESIGN.md", "../signals/DESIGN.md", "../convert/README.md", "../test/release/README.md",
		"../test/performance/README.md", "../test/SIMULATIONS.md", "../test/conformance/README.md", "../test/lab/README.md", "../test/release/RECORD.md",
		"../test/clusters/README.md", "../test/consul/README.md", "../test/kind/README.md", "../test/stored/README.md")
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	unsaid  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

func TestEveryLinkLeadsSomewhere(t *testing.T) {
	for _, from := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(page(t, from), -1) {
			path, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(path, "://") {
				continue
			}
			to := from
			if path != "" {
				to = filepath.Join(filepath.Dir(from), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: link to %s: %v", from, m[1], err)
			} else if anchor != "" && !slices.Contains(anchors(page(t, to)), anchor) {
				t.Errorf("%s: link to %s: no such heading", from, m[1])
			}
		}
	}
}

// A reader must find each page in one step.
func TestTheContentsListEveryPage(t *testing.T) {
	contents := page(t, "README.md")
	for _, path := range manualPages(t) {
		if !strings.Contains(contents, "]("+path+")") {
			t.Errorf("README.md does not link to %s", path)
		}
	}
}

// The budgets of the manual and of the design notes, in words as wc -w counts them, which includes the bars of tables. Lower a
// budget when the manual shrinks, and make room for a new text by removing another.
const (
	pageBudget   = 1200
	tasksBudget  = 49_000
	manualBudget = 110_000
	noteBudget   = 1700
)

func TestThePagesOfTasksStayShort(t *testing.T) {
	total := 0
	for _, path := range manualPages(t) {
		if filepath.Dir(path) == "reference" {
			continue
		}
		words := len(strings.Fields(page(t, path)))
		if words > pageBudget {
			t.Errorf("%s has %d words, over %d: move its rules into the reference, or split it by task", path, words, pageBudget)
		}
		total += words
	}
	if total > tasksBudget {
		t.Errorf("the pages outside the reference have %d words, over %d", total, tasksBudget)
	}
}

func TestTheManualStaysShort(t *testing.T) {
	total := 0
	for _, path := range pages(t) {
		if filepath.IsLocal(path) {
			total += len(strings.Fields(page(t, path)))
		}
	}
	if total > manualBudget {
		t.Errorf("the manual has %d words, over %d: state each fact once, and move reasons and exact timings beside their code",
			total, manualBudget)
	}
}

// measuredTable matches a table of results that a command rewrites.
var measuredTable = regexp.MustCompile(`(?s)<!-- (bench-report:|the table of the failure lab begins).*?(<!-- end -->|ends -->)`)

// The notes are the pages beside the code. That of the measurements is a list of results, and so gets twice the words.
func TestTheNotesStayShort(t *testing.T) {
	for _, path := range pages(t) {
		if filepath.IsLocal(path) || filepath.Dir(path) == ".." {
			continue
		}
		budget := noteBudget
		if path == "../test/performance/README.md" {
			budget *= 2
		}
		if words := len(strings.Fields(measuredTable.ReplaceAllString(page(t, path), ""))); words > budget {
			t.Errorf("%s has %d words, over %d: move a reason that concerns one function beside it", path, words, budget)
		}
	}
}

func TestEveryLinkInTheProgramLeadsSomewhere(t *testing.T) {
	targets := strings.Split(strings.TrimSpace(page(t, "testdata/released-links.txt")), "\n")[1:]
	program := page(t, "../deploy/monitoring/rules.yaml") + productSources(t)
	for _, m := range regexp.MustCompile(`\bdocs/([a-z/-]+\.md(?:#[a-z0-9-]+)?)`).FindAllStringSubmatch(program, -1) {
		targets = append(targets, m[1])
	}
	for _, target := range unique(targets) {
		path, anchor, _ := strings.Cut(target, "#")
		if text, err := os.ReadFile(path); err != nil {
			t.Errorf("the program links to docs/%s: %v", target, err)
		} else if anchor != "" && !slices.Contains(anchors(string(text)), anchor) {
			t.Errorf("the program links to docs/%s: no such heading", target)
		}
	}
}

// anchors returns how the headings of a page are linked to.
func anchors(text string) []string {
	var out []string
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		out = append(out, strings.ReplaceAll(unsaid.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return out
}
