package main

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// ofOtherTargets matches the tests that make fixture, lab, soak, bench-consul and bench-report select, and TestMain.
var ofOtherTargets = regexp.MustCompile(`^Test(FederatorKeepsItsPromises|Soak$|ComparisonWithConsul$|Performance|GenerateFixture$|Main$)`)

var testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

// hasSuite reports whether a list in the form of make's SUITE names a folder.
func hasSuite(list, folder string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(name string) bool { return name == "./"+folder || "test/"+name == folder })
}

// runs reports whether the step runs all cases of a top-level test.
func (s step) runs(folder, test string) bool {
	skipped := s.skip != "" && regexp.MustCompile(s.skip).MatchString(test)
	return !s.race && hasSuite(s.suites, folder) && regexp.MustCompile(s.run).MatchString(test) && !skipped
}

// "go test ./..." leaves out the files with the tag e2e, and the cases of the suite full.
func TestEveryTestThatIsLeftOutRunsInCIOrInAStep(t *testing.T) {
	grep := exec.Command("git", "grep", "--untracked", "-lE", `^//go:build e2e|suite\.Full\.`, "--", "*_test.go", ":!test/release")
	grep.Dir = "../.."
	files, err := grep.Output()
	if err != nil {
		t.Skipf("git grep: %v; this test requires a clone", err)
	}
	var suitesOfCI string
	for _, match := range regexp.MustCompile(`(?m)^\s*(?:\w+=(?:"[^"]*"|\S+) )?suites (.*)$`).FindAllStringSubmatch(read(t, "../../.ci/run"), -1) {
		suitesOfCI += " " + match[1]
	}
	hasFullCases := map[string]bool{}
	for file := range strings.FieldsSeq(string(files)) {
		if strings.Contains(read(t, "../../"+file), "suite.Full.") {
			hasFullCases[path.Dir(file)] = true
		}
	}
	for file := range strings.FieldsSeq(string(files)) {
		folder := path.Dir(file)
		for _, match := range testFunction.FindAllStringSubmatch(read(t, "../../"+file), -1) {
			test := match[1]
			inCI := hasSuite(suitesOfCI, folder) && !hasFullCases[folder]
			inAStep := slices.ContainsFunc(steps(), func(s step) bool { return s.runs(folder, test) })
			if !inCI && !inAStep && !ofOtherTargets.MatchString(test) {
				t.Errorf("neither .ci/run nor a step runs all of %s in %s: add its folder to a step in test/release/steps.go", test, file)
			}
		}
	}
}

func TestComparedMeasurementsExist(t *testing.T) {
	grep := exec.Command("git", "grep", "--untracked", "-hoE", `^func TestPerformance[A-Za-z0-9_]+`, "--", "*_test.go")
	grep.Dir = "../.."
	functions, err := grep.Output()
	if err != nil {
		t.Skipf("git grep: %v; this test requires a clone", err)
	}
	for _, s := range steps() {
		_, only, compares := strings.Cut(s.command, " ONLY=")
		for name := range strings.SplitSeq(only, "|") {
			if compares && !strings.Contains(string(functions), "func TestPerformance"+name+"\n") {
				t.Errorf("step %s compares the measurement %s, which does not exist", s.name, name)
			}
		}
	}
}

func TestStepsNameWhatExists(t *testing.T) {
	makefile := read(t, "../../Makefile")
	for _, s := range steps() {
		for _, program := range s.needs {
			if debianPackages[program] == "" {
				t.Errorf("step %s needs %s, which is not in debianPackages", s.name, program)
			}
		}
		line := s.commandLine()
		for _, word := range line[1:] {
			if line[0] == "make" && !strings.Contains(word, "=") && !strings.Contains(makefile, "\n"+word+":") {
				t.Errorf("step %s runs make %s, which the Makefile lacks", s.name, word)
			}
		}
	}
}

func TestThePageHasARowForEveryStep(t *testing.T) {
	var want, found []string
	for _, s := range steps() {
		want = append(want, s.name)
	}
	for _, match := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(read(t, "../../"+pagePath), -1) {
		found = append(found, match[1])
	}
	if !slices.Equal(found, want) {
		t.Errorf("expected the rows %v in %s, found %v; a new step is \"not run\"", want, pagePath, found)
	}
}

func TestRegressionsAreMeasuredAgainstTheLatestRelease(t *testing.T) {
	latest := regexp.MustCompile(`(?m)^## \S+ \(commit (\w+)\)`).FindStringSubmatch(read(t, "../../CHANGELOG.md"))
	if latest == nil || latest[1] != previousRelease {
		t.Errorf("expected previousRelease in steps.go to be the commit of %q, found %s", latest, previousRelease)
	}
}
