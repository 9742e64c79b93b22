// Command report runs every test whose name starts with TestPerformance, one after another, and
// writes their results into docs/reference/measurements.md, or into test/performance/README.md if only contributors need them.
// "make bench-report" runs it from the module's root.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

const (
	testPrefix = "TestPerformance"
	resultsDir = "bin/performance"
)

// pagePaths are the pages with tables. All tables of one measurement must be on the same page.
var pagePaths = []string{"docs/reference/measurements.md", "test/performance/README.md"}

func main() {
	only := flag.String("only", "", "run only the measurements whose whole name matches this regular expression, such as 'Edit|Idle'")
	small := flag.Bool("small", false, "run at a small size, and write copies of the pages into "+resultsDir)
	against := flag.String("against", "", "also measure this commit, in turns, and fail if a row has become worse")
	runs := flag.Int("runs", 1, "repeat each measurement this often, and write medians with their ranges")
	flag.Parse()
	if err := run(*only, *against, *runs, *small); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// measurement is a test function. Its name is without testPrefix.
type measurement struct{ name, dir string }

func run(only, against string, runs int, small bool) error {
	if runs < 1 || runs > 1 && against != "" {
		return errors.New("-runs must be at least 1, and cannot be combined with -against")
	}
	measurements, err := findMeasurements(".", only)
	if err != nil {
		return err
	}
	var pages []*page
	for _, path := range pagePaths {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if small {
			path = filepath.Join(resultsDir, filepath.Base(path))
		}
		pages = append(pages, &page{output: path, text: string(text)})
	}
	origin, err := result.Origin()
	if err != nil {
		return err
	}
	current, err := prepare(small)
	if err != nil {
		return err
	}
	measure := current.run
	if runs > 1 {
		measure = func(m measurement) ([]result.Entry, error) {
			return repeat(runs, func() ([]result.Entry, error) { return current.run(m) })
		}
	}
	var earlier *earlierCommit
	if against != "" {
		if earlier, err = checkOut(against, small); err != nil {
			return err
		}
		defer earlier.remove()
		measure = func(m measurement) ([]result.Entry, error) { return earlier.runBeside(current, m) }
	}
	var failures []error
	for _, m := range measurements {
		if err := updatePage(measure, m, origin, pages); err != nil {
			failures = append(failures, fmt.Errorf("%s keeps its old results: %w; repeat it with make bench-report ONLY=%s", m.name, err, m.name))
		}
	}
	fmt.Printf("wrote %d of %d measurements to %s and %s\n", len(measurements)-len(failures), len(measurements), pages[0].output, pages[1].output)
	if earlier != nil {
		failures = append(failures, earlier.report()...)
	}
	return errors.Join(failures...)
}

func findMeasurements(root, only string) ([]measurement, error) {
	pattern, err := regexp.Compile("^(" + only + ")$")
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	out, err := exec.Command("git", "-C", root, "grep", "--untracked", "-oE", "^func "+testPrefix+"[A-Za-z0-9_]+", "--", "*_test.go").Output()
	if err != nil {
		return nil, fmt.Errorf("find the tests with git grep: %w; run make bench-report in a clone of the repository", err)
	}
	var found []measurement
	var names []string
	for line := range strings.Lines(string(out)) {
		file, name, _ := strings.Cut(strings.TrimSpace(line), ":func "+testPrefix)
		if slices.Contains(names, name) {
			return nil, fmt.Errorf("two tests are named %s%s; rename one", testPrefix, name)
		}
		names = append(names, name)
		if only == "" || pattern.MatchString(name) {
			found = append(found, measurement{name, filepath.Dir(file)})
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("no measurement matches %q; choose from %s", only, strings.Join(names, ", "))
	}
	return found, nil
}

// tree is a checkout, with the environment of its measurements.
type tree struct {
	root, results string
	env           []string
}

// prepare builds federator once for all tests.
func prepare(small bool) (tree, error) {
	dir, err := filepath.Abs(resultsDir)
	if err != nil {
		return tree{}, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return tree{}, err
	}
	binary, err := fleet.Binary(".", dir)
	if err != nil {
		return tree{}, err
	}
	return newTree(".", binary, small)
}

func newTree(root, binary string, small bool) (tree, error) {
	results, err := filepath.Abs(filepath.Join(root, resultsDir))
	if err != nil {
		return tree{}, err
	}
	mode := "1"
	if small {
		mode = "small"
	}
	env := append(os.Environ(), result.ModeVariable+"="+mode, result.DirVariable+"="+results, fleet.BinaryVariable+"="+binary)
	return tree{root: root, results: results, env: env}, os.MkdirAll(results, 0o755)
}

// run runs a test, and returns its results.
func (t tree) run(m measurement) ([]result.Entry, error) {
	test := testPrefix + m.name
	file := result.File(t.results, test)
	if err := os.RemoveAll(file); err != nil {
		return nil, err
	}
	cmd := exec.Command("go", "-C", t.root, "test", "-tags=e2e", "-count=1", "-v", "-timeout=20m", "-run=^"+test+"$", "./"+m.dir)
	cmd.Env, cmd.Stdout, cmd.Stderr = t.env, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("the test failed (%w)", err)
	}
	entries, err := readEntries(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("the test was skipped, and its output above says what it needs")
	}
	return entries, err
}

// updatePage runs a test, and writes its results into the page that has its table.
func updatePage(measure func(measurement) ([]result.Entry, error), m measurement, origin string, pages []*page) error {
	entries, err := measure(m)
	if err != nil {
		return err
	}
	p := pageFor(pages, entries[0])
	if row := entries[0].Row; row != nil && len(row.Runs) == 0 && hasRange(p.text, row.What) {
		fmt.Printf("one run does not replace the medians of %s; to write them, add RUNS=5\n", m.name)
		return nil
	}
	if row := entries[0].Row; row != nil && len(row.Runs) > 1 {
		origin += fmt.Sprintf(", median of %d runs", len(row.Runs))
	}
	updated, err := update(p.text, m.name, origin, entries)
	if err != nil {
		return fmt.Errorf("%s: %w", p.output, err)
	}
	p.text = updated
	return os.WriteFile(p.output, []byte(p.text), 0o644)
}
