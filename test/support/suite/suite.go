// Package suite selects the long tests within a package. FEDERATOR_SUITES lists the selected suites, separated by commas
// or spaces.
//
// A package whose tests all need root, other programs or minutes does not use this. Its test files have the build tag
// e2e, so that "go test ./..." does not even link them.
package suite

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// Variable is the environment variable that lists the selected suites.
const Variable = "FEDERATOR_SUITES"

// Name is the name of a suite.
type Name string

const (
	// Long is the package tests that wait for five seconds or more. CI runs them, most under the race detector.
	Long Name = "long"
	// Simulations is the package tests that compute for long, in virtual time. CI runs them.
	Simulations Name = "simulations"
	// Full is the cases that CI leaves to the release check, and the long forms of the others.
	Full Name = "full"
)

// All returns every suite.
func All() []Name {
	return []Name{Long, Simulations, Full}
}

func parse(list string) ([]Name, error) {
	var names []Name
	for _, word := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		if !slices.Contains(All(), Name(word)) {
			return nil, fmt.Errorf("%s names the unknown suite %q; the suites are %v", Variable, word, All())
		}
		names = append(names, Name(word))
	}
	return names, nil
}

// Selected reports whether the suite is selected. It panics if the list has an unknown name, because a misspelt suite
// would otherwise pass without running.
func (n Name) Selected() bool {
	names, err := parse(os.Getenv(Variable))
	if err != nil {
		panic(err)
	}
	return slices.Contains(names, n)
}

// Hint is the message of a test that is skipped because the suite is not selected.
func (n Name) Hint() string {
	return fmt.Sprintf("not selected: add %s to %s", n, Variable)
}

// Require skips the test unless the suite is selected.
func (n Name) Require(tb testing.TB) {
	tb.Helper()
	if !n.Selected() {
		tb.Skip(n.Hint())
	}
}
