//go:build e2e

package performance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/performance/result"
)

// The log is fullest just before a snapshot is complete. So this test writes until the agent takes
// a snapshot, and compares restarts from the same data directory with and without that snapshot.
//
// The test writes policies and services until the agent begins a snapshot, after about 3,500 entries. It then
// restarts the agent from copies of that data directory with and without the snapshot. The time ends when the agent lists the
// last token, policy and service that were written.
func TestPerformanceReplay(t *testing.T) {
	result.Require(t)
	a := StartAgent(t, WithEndpoints(largeEndpoints()))
	// Begin with a snapshot of the whole state. One taken during the first load is smaller, and
	// would make the next one come earlier.
	a.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
	a.writeUntilSnapshot(func(int) { a.editApplied(100) })
	previous := a.raftStatus().GetSnapshotIndex()
	policies := 0
	snapshot := a.writeUntilSnapshot(func(round int) {
		if round%4 == 0 {
			a.applyPolicy(policies)
			policies++
		}
		a.editApplied(result.Size(5, 100))
	})
	a.Token() // the last entry of the log
	entries := int(a.raftStatus().GetAppliedIndex() - previous)
	if entries > retainedEntries {
		t.Fatalf("the agent took a snapshot after %d entries and keeps only %d, so the full log cannot be restored", entries, retainedEntries)
	}
	t.Logf("the agent used %v of CPU time until its log was full, with %d entries", a.CPUTime(), entries)
	a.Stop()

	full, compacted := filepath.Join(t.TempDir(), "full"), filepath.Join(t.TempDir(), "compacted")
	a.must(errors.Join(copyDir(a.Dir, full), copyDir(a.Dir, compacted)))
	a.must(os.RemoveAll(filepath.Join(full, snapshotsDir, snapshot)))
	value, baseline := interleave(result.Size(5, 1), full, compacted, func(saved string, _ int) time.Duration {
		a.must(errors.Join(os.RemoveAll(a.Dir), copyDir(saved, a.Dir)))
		began := time.Now()
		a.Start()
		defer a.Kill()
		defer a.AwaitService(a.Services.Count)
		return Poll(t, "the lists to be current", func() error { return a.listsAreCurrent(policies) }).Sub(began)
	})
	result.Record(t, result.Row{
		Table: "restart", What: fmt.Sprintf("Until all lists are current, with %s endpoints and a full Raft log", result.Thousands(largeEndpoints())),
		Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: "just after a snapshot", MaxRatio: 2,
	})
}

const (
	snapshotsDir    = "raft/snapshots"
	retainedEntries = 8192 // the default of raft.snapshotThreshold
)

// editApplied edits n services that are not in the services file, with one call.
func (a *Agent) editApplied(n int) {
	first := a.Services.Count
	for i := range n {
		a.Services.Edit(first + i)
	}
	a.applyServices(a.Services.Document(first, first+n))
}

// writeUntilSnapshot calls write until the agent begins a snapshot. It returns the name of the
// snapshot once that is complete.
func (a *Agent) writeUntilSnapshot(write func(round int)) string {
	old := a.snapshots()
	for round := range 2 * retainedEntries {
		write(round)
		for _, name := range a.snapshots() {
			if slices.Contains(old, name) {
				continue
			}
			Poll(a.Fleet, "the snapshot "+name, func() error {
				// The name has the form TERM-INDEX-TIME.
				if index := a.raftStatus().GetSnapshotIndex(); !strings.Contains(name, fmt.Sprintf("-%d-", index)) {
					return fmt.Errorf("the latest snapshot has the index %d", index)
				}
				return nil
			})
			return name
		}
	}
	a.Fleet.Fatal("the agent takes no snapshot")
	return ""
}

// snapshots returns the names of the agent's snapshots, including an incomplete one.
func (a *Agent) snapshots() (names []string) {
	entries, err := os.ReadDir(filepath.Join(a.Dir, snapshotsDir))
	a.must(err)
	for _, entry := range entries {
		names = append(names, strings.TrimSuffix(entry.Name(), ".tmp"))
	}
	return names
}

func (a *Agent) raftStatus() *pb.RaftStatus {
	status, err := a.Status()
	a.must(err)
	return status.GetRaft()
}

// listsAreCurrent checks for the token at the end of the log, and for the last policy and service.
func (a *Agent) listsAreCurrent(policies int) error {
	return a.Call(func(ctx context.Context, agent pb.OperatorClient) error {
		tokens, err := agent.ListTokens(ctx, &pb.ListTokensRequest{})
		if len(tokens.GetTokens()) == 0 {
			return errors.Join(errors.New("no token is listed"), err)
		}
		if _, err := a.Policy(a.Services.Name(policies - 1)); err != nil {
			return err
		}
		namespace, _, _ := strings.Cut(a.Services.Name(a.Services.Count), "/")
		services, err := agent.Services(ctx, &pb.ServicesRequest{Namespace: namespace})
		if len(services.GetServices()) == 0 {
			return errors.Join(errors.New("no applied service is listed"), err)
		}
		return nil
	})
}

// copyDir copies the directories and regular files of a tree, with their permissions.
func copyDir(from, to string) error {
	return filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		target := to + strings.TrimPrefix(path, from)
		switch {
		case err != nil:
			return err
		case info.IsDir():
			return os.Mkdir(target, info.Mode().Perm())
		case !info.Mode().IsRegular():
			return nil
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return writeSynced(target, content, info.Mode().Perm())
	})
}
