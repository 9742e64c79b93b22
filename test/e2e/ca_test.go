//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// prints waits until a command says something.
func prints(f *fleet.Fleet, r *fleet.Replica, pattern string, args ...string) {
	f.Helper()
	await.Until(f, 3*time.Minute, fmt.Sprintf("%v on %s to say %s", args, r, pattern), func() error {
		if result := r.CLI(args...); !regexp.MustCompile(pattern).MatchString(result.Out) {
			return errors.New(result.Out + result.Err)
		}
		return nil
	})
}

func TestCACommandsPlanAskAndAreAudited(t *testing.T) {
	f := newFleet(t)
	west := f.Init("west")
	prints(f, west, "waiting for: nobody", "ca", "status")
	west.CLI("ca", "rotate", "root").Fails(t, 1, "is replaced", "nothing was changed")
	west.CLI("ca", "rotate", "root", "--without", "wset").Fails(t, 1, `expected a region of west`)
	west.CLI("ca", "rotate").Fails(t, 2, "expected one of root, intermediate, leaf")
	west.CLI("ca", "taint", "intermediate").Fails(t, 2, "--region")
	west.CLI("ca", "set", "--intermediate", "5d", "--leaf", "1d").Fails(t, 2, "at least six times")
	west.CLI("ca", "set", "--blocked", "weekends").Fails(t, 2, "two times of day")
	west.CLI("ca", "takeover").Fails(t, 1, "is the authority region already")
	west.CLI("ca", "taint", "root", "--yes").Fails(t, 2, "--key-file")
	west.CLI("ca", "taint", "root", "--yes", "--key-file", filepath.Join(west.Dir, "identity", "seal.key")).Fails(t, 1, "expected the recovery key")
	if audit := west.CLI("audit").OK(t).Out; strings.Contains(audit, "ca-rotate") {
		t.Errorf("expected no change of the CA, found:\n%s", audit)
	}

	f.Pipe("y\n", "ca", "set", "--root", "180d", "--blocked", "Sat, Sun 22:00-06:00", "--socket", west.Sock).OK(t)
	prints(f, west, `root 180d, CA 30d \(replaced every 7d12h\).*\nblocked: sat,sun 22:00-06:00`, "ca", "status")

	key, err := os.ReadFile(filepath.Join(f.Dir, "recovery.key"))
	if err != nil {
		t.Fatal(err)
	}
	// As age-keygen writes a key, and an editor on Windows saves it.
	saved := "\xff\xfe" + strings.Join(strings.Split("# created: today\r\n"+string(key), ""), "\x00") + "\x00"
	west.CLI("ca", "taint", "root", "--yes", "--key-file", f.Write("saved.key", saved)).OK(t)
	prints(f, west, `IN\nroot +\w+ +active +36\d\dd`, "ca", "status")
	prints(f, west, `uid:\d+@west-0 .*ca-taint`, "audit")
}

func TestRegionsRecoverFromAStopLongerThanTheirCAsLive(t *testing.T) {
	const life = 6 * time.Minute
	suite.Full.Require(t)
	f := quickFleet(t)
	f.Grow(3, "west", "east")
	west := f.Voters("west")
	f.Voters("east")
	west.CLI("ca", "set", "--intermediate", life.String(), "--every", "1m", "--yes").OK(t)
	const brief = `(?s)active +36\dd[^\n]*\n├─ CA of east +\w+ +active +[56]m.*CA of west +\w+ +active +[56]m.*waiting for: nobody`
	for _, r := range f.Replicas("") { // by the schedule
		prints(f, r, brief, "ca", "status")
	}
	for _, r := range f.Replicas("") {
		r.Kill()
	}
	expired := time.Now().Add(life + time.Second)
	t.Parallel() // only now, so that all other tests run during the wait
	wait.For(t.Context(), time.Until(expired))
	for _, r := range f.Replicas("") {
		r.Start()
	}
	for _, r := range f.Replicas("") {
		prints(f, r, brief, "ca", "status")
	}
	f.Join(f.Voters("east"), "south", "south-0")
}
