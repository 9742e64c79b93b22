package replica

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
)

func TestDataDirInUseIsNotModified(t *testing.T) {
	p := newPlace(t, "us-west", "a")
	lock, err := datadir.Dir(p.DataDir).Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	_, initErr := Init(InitOptions{Place: p, TrustDomain: "test.example"})
	_, joinErr := Join(context.Background(), JoinOptions{Place: p})
	for name, err := range map[string]error{"init": initErr, "join": joinErr} {
		if err == nil || !strings.Contains(err.Error(), "in use by another federator process") {
			t.Errorf("%s: expected it to be refused, found %v", name, err)
		}
	}
	if _, err := os.Stat(datadir.Dir(p.DataDir).IdentityDir()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("expected nothing in the directory, found an identity: %v", err)
	}
}

func TestDataDirLockIsReleasedDespiteInheritedDescriptor(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	lock, err := dir.Lock()
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := unix.Dup(int(lock.Fd())) // a child process holds such a copy until its exec
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := dir.Lock()
	if err != nil {
		t.Fatalf("expected the lock to be free: %v", err)
	}
	_ = again.Close()
}

// A complete restore must not be overwritten, but an interrupted one can be run again, and the replica then starts.
func TestRestoreCanBeRepeatedAfterInterruption(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		key, err := identity.NewSealKey()
		if err != nil {
			t.Fatal(err)
		}
		path := west.backup(t, key.Recipient())
		p := newPlace(t, "us-west", "z")
		dir := datadir.Dir(p.DataDir)
		restore := func() error {
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			_, err = Restore(RestoreOptions{Place: p, Archive: f, Key: key.Secret()})
			return err
		}
		if err := restore(); err != nil {
			t.Fatal(err)
		}
		if err := restore(); err == nil {
			t.Fatal("a second restore overwrote a complete one")
		}
		// A restore that was killed leaves its mark file behind, with or without replica.json. The mark allows another restore.
		for _, killed := range []string{"before replica.json", "after replica.json"} {
			if err := datadir.WriteFile(dir.RestoreMark(), nil); err != nil {
				t.Fatal(err)
			}
			if killed == "before replica.json" {
				if err := os.Remove(dir.ReplicaFile()); err != nil {
					t.Fatal(err)
				}
			} else if err := dir.Restored(); err == nil {
				t.Fatal("an interrupted restore was accepted as complete")
			}
			if err := restore(); err != nil {
				t.Fatalf("killed %s: %v", killed, err)
			}
		}
		_ = west.stop()
		start(t, p, noServices)
	})
}

// A replica that is stopped right after it has left must already have recorded that in its data directory.
func TestLeaveMarksInterruptedReplica(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		b.departure.finishLeaving()
		if err := b.stop(); err != nil && !errors.Is(err, ErrLeft) {
			t.Fatal(err)
		}
		if _, err := os.Stat(b.dir.LeftMark()); err != nil {
			t.Fatalf("expected the mark: %v", err)
		}
	})
}

// An interrupted init leaves the initial state of a region behind. If a later join kept it, the replica would start a Raft group
// of its own.
func TestJoinDiscardsInterruptedInit(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		p := newPlace(t, "us-west", "b")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "other.example"}); err != nil {
			t.Fatal(err)
		}
		dir := datadir.Dir(p.DataDir)
		if err := os.Remove(dir.ReplicaFile()); err != nil { // init writes this file last
			t.Fatal(err)
		}
		if _, err := Join(t.Context(), JoinOptions{Place: p, Token: west.joinToken(t)}); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{dir.FoundingFile(), dir.SealedCA()} {
			if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("expected %s to be gone, found %v", path, err)
			}
		}
		b := start(t, p, noServices)
		await.True(t, waitTimeout, "b follows a and knows the region", func() bool {
			leader, ok := b.region.Leader()
			followsA := ok && leader == west.info.Replica.RaftID()
			knowsBothReplicas := b.region.Registered("a") && b.region.Registered("b")
			return followsA && knowsBothReplicas && b.region.About().Epoch == 1
		})
	})
}
