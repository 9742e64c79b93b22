// Package upgrade tests that a region is upgraded, and rolled back, one replica
// at a time and under load: from each of the released builds to that of the
// current tree, and back.
//
// A further build stands for the next release: the current tree, edited on the way
// into the compiler (go build -overlay) so that it has a command and a kind of
// object which the old ones do not know.
//
// "make e2e SUITE=upgrade" upgrades from the latest release, and with FULL=1 from every release.
// The tests build the released commits from the history of the clone.
package upgrade
