//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

func TestTheLogHasNoWarningAtFirstAndThenTellsOfAnOutage(t *testing.T) {
	t.Parallel()
	f := quickFleet(t)
	west := f.Init("west")
	logs := func(line string) {
		t.Helper()
		await.Until(f, time.Minute, "a line in the log", func() error {
			west.CLI("check") // a replica at rest examines itself only every ten seconds
			if log := west.Log(0); !strings.Contains(log, line) {
				return fmt.Errorf("expected %s, found:\n%s", line, log)
			}
			return nil
		})
	}
	logs("code=few-replicas")
	standby := f.Join(west, "west", "west-1")
	f.Join(west, "east", "east-0")
	for _, r := range f.Replicas("") {
		await.Until(f, time.Minute, r.String()+" to know every member", func() error {
			r.CLI("check")
			return membersAre(r, "east/east-0", "west/west-0", "west/west-1")
		})
	}
	for _, r := range f.Replicas("") {
		if warnings := fleet.Warnings(t, r.LogPath()); warnings != "" {
			t.Errorf("the first start of %s has logged warnings:\n%s", r, warnings)
		}
	}

	standby.Kill()
	logs(`msg="problem began" region=west replica=west-0 code=replica-dead severity=warning subject="replica west`)
	standby.Start()
	logs(`msg="problem ended" region=west replica=west-0 code=replica-dead`)
	if log := west.Log(0); strings.Contains(log, `msg="raft: `) || strings.Contains(log, "msg=memberlist") {
		t.Errorf("expected no routine line of Raft or memberlist, found:\n%s", log)
	}
}
