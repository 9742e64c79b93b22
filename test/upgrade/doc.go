// Package upgrade tests that a region is upgraded, and rolled back, one replica
// at a time and under load: from the latest release to the current tree, and back.
// It also tests that the release before that is refused.
//
// A further build stands for the next release: the current tree, edited on the way
// into the compiler (go build -overlay) so that it has a command and a kind of
// object which the latest release does not know.
//
// "make e2e SUITE=upgrade" needs only the latest release and this tree. FULL=1 adds the tests with the other two builds,
// and those with sidecars and gateways.
// The tests build the released commits from the history of the clone.
package upgrade
