//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/fleet"
)

func TestTransferLeadership(t *testing.T) {
	f := newFleet(t)
	first := f.Init("west")
	standby := f.Join(first, "west", "west-1")
	standby.CLI("region", "transfer-leadership").Fails(t, 1, "no other working voter")

	// A standby holds no CA, and its backup must still be complete.
	backup := filepath.Join(f.Dir, "backup")
	standby.CLI("backup", backup).OK(f)
	f.Run("backup", backup, "--verify", "--key-file", filepath.Join(f.Dir, "recovery.key")).OK(f)

	third := f.Join(first, "west", "west-2")
	f.Until(30*time.Second, "three voters", func() error {
		status, err := third.Status()
		if voters := status.GetRaft().GetVoters(); err == nil && len(voters) != 3 {
			err = fmt.Errorf("found %v", voters)
		}
		return err
	})
	for _, next := range []*fleet.Replica{third, first} {
		standby.CLI("region", "transfer-leadership", next.Name).OK(f)
		if status, err := standby.Status(); err != nil || status.GetRaft().GetLeader() != next.Name {
			t.Errorf("expected the leader %s, found %v, %v", next.Name, status.GetRaft(), err)
		}
	}
	if audit := first.CLI("audit"); !strings.Contains(audit.Out, "transfer-leadership") {
		t.Errorf("the audit trail lacks the transfers:\n%s", audit.Out)
	}
}
