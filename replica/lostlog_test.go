package replica

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// A voter whose log is gone could vote twice under its old id. It is a new member of its
// region instead, and votes again when it has caught up.
func TestLostLogRejoinsAsNewMember(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		b, c := a.admit(t, "us-west", "b", noServices), a.admit(t, "us-west", "c", noServices)
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		// b loses the content of its log file, and then c loses its whole Raft directory.
		for _, step := range []struct {
			replica *agent
			lose    func(log string) error
		}{
			{replica: b, lose: func(log string) error { return os.Truncate(log, 0) }},
			{replica: c, lose: func(log string) error { return os.RemoveAll(filepath.Dir(log)) }},
		} {
			lost := step.replica
			old := lost.info.Replica
			p := Place{DataDir: string(lost.dir)}
			must.OK(t, lost.stop())
			must.OK(t, step.lose(lost.dir.Path("raft", "raft.db")))
			restarted := start(t, p, noServices)
			await.True(t, longTimeout, "it votes under another id, and the old one is gone", func() bool {
				ids := []string{}
				for _, s := range a.region.Servers() {
					if s.Voter {
						ids = append(ids, s.ID)
					}
				}
				return len(ids) == 3 && slices.Contains(ids, restarted.info.Replica.RaftID()) && !slices.Contains(ids, old.RaftID())
			})
			if now := restarted.info.Replica; now.Name != old.Name || now.DiskID == old.DiskID {
				t.Errorf("expected the same name and another disk, found %s, before %s", now.RaftID(), old.RaftID())
			}
			await.True(t, waitTimeout, "the replica has the Raft state, and has removed its rejoin mark", func() bool {
				_, err := os.Stat(restarted.dir.RejoinMark())
				return errors.Is(err, os.ErrNotExist) && restarted.region.Self() != nil
			})
		}
	})
}

// The only replica of a region has lost its Raft log, so no copy exists to rejoin from. It must fail with advice, and change
// nothing.
func TestLostLogOfOnlyReplicaDoesNotRejoin(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		if err := errors.Join(a.stop(), os.Truncate(a.dir.Path("raft", "raft.db"), 0)); err != nil {
			t.Fatal(err)
		}
		a.founding = nil // as at its second start
		err := a.renewMembership()
		// Used reports whether the directory holds a Raft log.
		if err == nil || !strings.Contains(err.Error(), "mounted") || state.Used(a.dir.Raft()) {
			t.Errorf("expected no new log, and the advice to check that all disks are mounted, found %v", err)
		}
		// A replica writes this file when it begins to rejoin as a new member.
		if _, err := os.Stat(a.dir.RejoinMark()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("expected that nothing was changed, found %v", err)
		}
	})
}

// A first start on a full disk leaves a raft.db that is empty or has one page of zeros. The next start must still create the region.
func TestFirstStartOnAFullDiskIsTriedAgain(t *testing.T) {
	t.Parallel()
	for name, logSize := range map[string]int{"nothing": 0, "a page": 4096} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testbed) {
				p := newPlace(t, "us-west", "a")
				if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
					t.Fatal(err)
				}
				log := datadir.Dir(p.DataDir).Path("raft", "raft.db")
				if err := errors.Join(os.MkdirAll(filepath.Dir(log), 0o700), os.WriteFile(log, make([]byte, logSize), 0o600)); err != nil {
					t.Fatal(err)
				}
				a := start(t, p, noServices)
				await.True(t, waitTimeout, "the region is founded", func() bool { return a.region.Self() != nil })
			})
		})
	}
}
