package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/test/support/suite"
)

// intendedSkips are the reasons for which a test may skip on a machine that has everything. Any other reason fails the step.
var intendedSkips = regexp.MustCompile(strings.Join([]string{
	// Another target runs the test.
	`a measurement; run make bench-report`,
	`pass -screenshot FILE`,
	`\(make soak\)`,
	`runs only as a child process`,
	// The case does not exist.
	`has no pod certificates`,
	`Python needs no relay`,
	`such an Envoy does not say what it has`,
	`the relay connects for it`,
	`clusters that exist do not have`,
	`the shared federation has used the existing ones`,
	// The Gateway API's suite has tests of other profiles. Its report lists what ran.
	`Skipping \w+: (suite does not support|test explicitly skipped)`,
}, "|"))

var (
	testHeader = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +(\S+)`)
	testResult = regexp.MustCompile(`^\s*--- (PASS|SKIP): (\S+)`)
	logEntry   = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)
)

// checkOutput reads the output of go test -v, and returns an error for all that was not tested although it should have been.
func checkOutput(output string, r run) error {
	var problems []error
	var current string
	var anyPassed bool
	lastEntry := map[string]string{}
	for line := range strings.Lines(output) {
		if strings.Contains(line, "NOT TESTED") {
			problems = append(problems, errors.New(strings.TrimSpace(line)))
		}
		if match := testHeader.FindStringSubmatch(line); match != nil {
			current = match[1]
		} else if match := logEntry.FindStringSubmatch(line); match != nil {
			lastEntry[current] = match[1]
		} else if match := testResult.FindStringSubmatch(line); match != nil {
			outcome, test := match[1], match[2]
			anyPassed = anyPassed || outcome == "PASS"
			if outcome == "SKIP" && !isIntended(test, lastEntry[test], r) {
				problems = append(problems, fmt.Errorf("%s was skipped: %s", test, lastEntry[test]))
			}
			delete(lastEntry, test) // another package can have a test of this name
		}
	}
	if !anyPassed && (current != "" || strings.Contains(output, "no tests to run")) {
		problems = append(problems, errors.New("no test ran"))
	}
	return errors.Join(problems...)
}

func isIntended(test, reason string, r run) bool {
	inAnotherRun := reason == suite.Full.Hint() && !slices.Contains(r.commandLine(), "FULL=1")
	rejectedSeed := strings.HasPrefix(test, "Fuzz") && reason == ""
	return inAnotherRun || rejectedSeed || intendedSkips.MatchString(reason)
}
