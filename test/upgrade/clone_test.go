//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

var errShallow = errors.New("NOT TESTED: upgrades, because this clone is shallow and lacks released commits, which could not be fetched: run git fetch --unshallow where its origin can be reached")

// complete sees to it that a clone has the commits. It fetches what a shallow one lacks,
// and returns [errShallow] if that does not help.
func complete(clone string, commits ...string) error {
	look := append([]string{"rev-list", "--no-walk"}, commits...)
	if _, err := command(clone, "git", look...); err == nil {
		return nil
	}
	output, _ := command(clone, "git", "fetch", "--quiet", "--unshallow") // refuses where nothing is missing
	_, err := command(clone, "git", look...)
	if err == nil {
		return nil
	}
	if shallow, _ := command(clone, "git", "rev-parse", "--is-shallow-repository"); shallow == "true" {
		return fmt.Errorf("%w\n%s", errShallow, output)
	}
	return fmt.Errorf("expected a clone with all released commits, or a shallow one: clone the repository anew\n%w", err)
}

func TestOnlyAShallowCloneMayLackReleasedCommits(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := t.TempDir()
	run(t, dir, "git", "init", "-q", "origin")
	for range 2 {
		run(t, dir+"/origin", "git", "-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-q", "--allow-empty", "-m", "a commit")
	}
	first := run(t, dir+"/origin", "git", "rev-parse", "HEAD~1")
	for _, clone := range []string{"online", "offline"} {
		run(t, dir, "git", "clone", "-q", "--depth=1", "file://"+dir+"/origin", clone)
	}
	if err := complete(dir+"/online", first); err != nil {
		t.Errorf("expected what is missing to be fetched, found %v", err)
	}
	if err := complete(dir+"/online", "5ab2d5fba92f8538a1167227cdd79548f6d3f202"); err == nil || errors.Is(err, errShallow) {
		t.Errorf("expected a whole clone without a commit to be an error, found %v", err)
	}
	if err := os.RemoveAll(dir + "/origin"); err != nil {
		t.Fatal(err)
	}
	if err := complete(dir+"/offline", first); !errors.Is(err, errShallow) {
		t.Errorf("expected %v, found %v", errShallow, err)
	}
}
