package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// checkout is the path of a Git clone.
type checkout string

// dirty ends the name of a commit whose checkout has changes.
const dirty = "-dirty"

// exceptResults leaves out the files that the steps and the measurements write, as pathspecs of Git.
func exceptResults(paths ...string) []string {
	return slices.Concat([]string{"--"}, paths, []string{
		":!" + pagePath, ":!README.md", ":!docs/failover.svg", ":!test/lab/README.md", ":!test/conformance/*/report.yaml",
		":!docs/reference/measurements.md", ":!test/performance/README.md",
	})
}

// commit names the checked-out commit, with "-dirty" if files have changed.
func (c checkout) commit() (string, error) {
	name, err := c.git("rev-parse", "--short=12", "HEAD")
	if err != nil {
		return "", err
	}
	if !c.isClean(".") {
		name += dirty
	}
	return name, nil
}

// isClean reports whether the paths are known to have no uncommitted change.
func (c checkout) isClean(paths ...string) bool {
	changes, err := c.git(append([]string{"status", "--porcelain", "--untracked-files=all"}, exceptResults(paths...)...)...)
	return err == nil && changes == ""
}

// unchangedSince reports whether the paths are known to be as they were in a commit. They are not if the clone lacks that
// commit, or if its name ends in "-dirty".
func (c checkout) unchangedSince(commit string, paths []string) bool {
	_, err := c.git(append([]string{"diff", "--quiet", commit}, exceptResults(paths...)...)...)
	return err == nil && c.isClean(paths...)
}

func (c checkout) git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = string(c)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w; run the command in a clone", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
