package main

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../"

// ofOtherTargets matches TestMain, and what make fixture, lab and the targets that measure select.
var ofOtherTargets = regexp.MustCompile(`^Test(Main$|GenerateFixture$|FederatorKeepsItsPromises|Soak$|ComparisonWithConsul$|Performance)`)

// overloadSuite is run by make overload, because all its tests measure.
const overloadSuite = "test/overload"

var testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

func allRuns() (runs []run) {
	for _, s := range steps() {
		runs = append(runs, s.runs...)
	}
	return runs
}

// selects reports whether the run has all cases of a top-level test.
func (r run) selects(folder, test string) bool {
	excepted := r.except != "" && regexp.MustCompile(r.except).MatchString(test)
	return slices.Contains(r.folders(), folder) && regexp.MustCompile(r.only).MatchString(test) && !excepted
}

// "make test FULL=1" runs all tests, except those in files with the tag e2e.
func TestStepsRunEveryTest(t *testing.T) {
	if !slices.Contains(allRuns(), run{target: "test FULL=1"}) {
		t.Error("no step runs make test FULL=1")
	}
	files, err := checkout(root).git("grep", "--untracked", "-lE", `^//go:build.*[ (]e2e`, "--", "*_test.go")
	if err != nil {
		t.Skip(err)
	}
	for file := range strings.FieldsSeq(files) {
		folder := path.Dir(file)
		for _, match := range testFunction.FindAllStringSubmatch(read(t, root+file), -1) {
			test := match[1]
			inAStep := slices.ContainsFunc(allRuns(), func(r run) bool { return r.selects(folder, test) })
			if !inAStep && !ofOtherTargets.MatchString(test) && folder != overloadSuite {
				t.Errorf("no step runs %s in %s: add its folder to a step in test/release/steps.go", test, file)
			}
		}
	}
}

func TestStepsNameWhatExists(t *testing.T) {
	for _, s := range steps() {
		for _, name := range s.paths() {
			if _, err := os.Stat(root + name); err != nil {
				t.Errorf("step %s: %v", s.name, err)
			}
		}
	}
	makefile := read(t, root+"Makefile")
	for _, r := range allRuns() {
		if target := r.commandLine()[1]; !strings.Contains(makefile, "\n"+target+":") {
			t.Errorf("a step runs make %s, which the Makefile lacks", target)
		}
	}
}

func TestRecordHasARowForEveryStep(t *testing.T) {
	var want, found []string
	for _, s := range steps() {
		want = append(want, s.name)
	}
	for _, match := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(read(t, root+pagePath), -1) {
		found = append(found, match[1])
	}
	if !slices.Equal(found, want) {
		t.Errorf("expected the rows %v in %s, found %v; a new step is \"not run\"", want, pagePath, found)
	}
}
