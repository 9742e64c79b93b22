// Package suite selects the tests within a package that CI leaves to the release check. They run if FEDERATOR_SUITES is
// "full", which is what FULL=1 of make sets.
//
// A package whose tests all need root, other programs or minutes does not use this. Its test files have the build tag
// e2e, so that "go test ./..." does not even link them.
package suite

import (
	"fmt"
	"os"
	"testing"
)

// Variable is the environment variable that names the selected suite.
const Variable = "FEDERATOR_SUITES"

// Name is the name of a suite.
type Name string

// Full is the cases that CI leaves to the release check, and the long forms of the others.
const Full Name = "full"

// Selected reports whether the suite is selected. It panics at an unknown name, because a misspelt suite would otherwise
// pass without running.
func (n Name) Selected() bool {
	selected := Name(os.Getenv(Variable))
	if selected != "" && selected != Full {
		panic(fmt.Sprintf("%s is %q; expected %q or nothing", Variable, selected, Full))
	}
	return selected == n
}

// Hint is the message of a test that is skipped because the suite is not selected.
func (n Name) Hint() string {
	return fmt.Sprintf("not selected: set %s=%s", Variable, n)
}

// Require skips the test unless the suite is selected.
func (n Name) Require(tb testing.TB) {
	tb.Helper()
	if !n.Selected() {
		tb.Skip(n.Hint())
	}
}
