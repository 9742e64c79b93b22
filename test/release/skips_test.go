package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/suite"
)

const onePass = "=== RUN   TestA\n--- PASS: TestA (0.00s)\n"

func skipOf(test, reason string) string {
	return fmt.Sprintf("=== RUN   %s\n    a_test.go:1: %s\n--- SKIP: %[1]s (0.00s)\n", test, reason)
}

func TestOnlyIntendedSkipsPass(t *testing.T) {
	const interleaved = `=== RUN   TestB/one
=== PAUSE TestB/one
=== RUN   TestB/two
    a_test.go:1: the relay connects for it
=== CONT  TestB/one
    a_test.go:2: no IPv6 here
--- PASS: TestB (0.00s)
    --- SKIP: TestB/two (0.00s)
    --- SKIP: TestB/one (0.00s)
`
	for _, test := range []struct{ name, output, want string }{
		{"a pass", onePass, ""},
		{"a target without tests", "fuzz: elapsed: 10s\nPASS\n", ""},
		{"a rejected seed", onePass + skipOf("FuzzB/seed#0", ""), ""},
		{"the step's own suite", onePass + skipOf("TestB", suite.Full.Hint()), "TestB was skipped: " + suite.Full.Hint()},
		{"a lack", onePass + skipOf("TestB", "requires root"), "TestB was skipped: requires root"},
		{"no reason", skipOf("TestB", "runs only as a child process") + onePass + "=== RUN   TestB\n--- SKIP: TestB (0.00s)\n", "TestB was skipped:"},
		{"parallel subtests", interleaved, "TestB/one was skipped: no IPv6 here"},
		{"a part left out", onePass + "NOT TESTED: no Envoy\n", "NOT TESTED: no Envoy"},
		{"only skips", skipOf("TestB", "runs only as a child process"), "no test ran"},
		{"a pattern without a match", "testing: warning: no tests to run\nPASS\n", "no test ran"},
	} {
		found := ""
		if err := checkOutput(test.output, run{suites: "mesh"}); err != nil {
			found = strings.TrimSpace(err.Error())
		}
		if found != test.want {
			t.Errorf("%s: expected %q, found %q", test.name, test.want, found)
		}
	}
}
