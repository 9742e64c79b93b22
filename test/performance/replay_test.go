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

	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/test/performance/result"
)

// The log is fullest just before a snapshot is complete. So this test writes until the agent takes
// a snapshot, and compares restarts from the same data directory with and without that snapshot.
func TestPerformanceReplay(t *testing.T) {
	result.Require(t)
	a := StartAgent(t, WithEndpoints(largeEndpoints()))
	a.AwaitIdle(result.Size(2*time.Second, 100*time.Millisecond))
	previous := a.raftStatus().GetSnapshotIndex()
	snapshot, policies := a.writeUntilSnapshot()
	a.Token() // the last entry of the log
	Poll(t, "the snapshot", func() error {
		if a.raftStatus().GetSnapshotIndex() == previous {
			return errors.New("it is not complete")
		}
		return nil
	})
	entries := int(a.raftStatus().GetAppliedIndex() - previous)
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
		Table: "restart", What: fmt.Sprintf("Until all lists are current, with %s endpoints and a full Raft log of %s entries", result.Thousands(largeEndpoints()), result.Thousands(entries)),
		Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: "just after a snapshot", MaxRatio: 2,
	})
}

const snapshotsDir = "raft/snapshots"

// writeUntilSnapshot alternates between policies and edits of a few services until the agent
// begins a snapshot. It returns the name of the snapshot and the number of policies.
func (a *Agent) writeUntilSnapshot() (snapshot string, policies int) {
	const maxPolicies = 2000
	first, end := a.Services.Count, a.Services.Count+result.Size(5, 100)
	old := a.snapshots()
	for round := 0; ; round++ {
		a.applyPolicy(round%maxPolicies, round/maxPolicies)
		for i := first; i < end; i++ {
			a.Services.Edit(i)
		}
		a.applyServices(a.Services.Document(first, end))
		for _, name := range a.snapshots() {
			if !slices.Contains(old, name) {
				return name, min(round+1, maxPolicies)
			}
		}
		if round > 4000 {
			a.Fleet.Fatal("the agent took no snapshot within the 8,192 entries that it keeps after one, so the log before the snapshot cannot be restored")
		}
	}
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
		if _, err := agent.GetPolicy(ctx, &pb.GetPolicyRequest{Name: a.Services.Name(policies - 1)}); err != nil {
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
