package stored

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/version"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/test/support/must"
)

var update = flag.Bool("update", false, "write the golden files, and with the tag e2e the fixture of this release")

// releases returns those that have a fixture, oldest first.
func releases(t *testing.T) (all []string) {
	t.Helper()
	for _, path := range must.Get(filepath.Glob(archivePath("*"))) {
		all = append(all, strings.TrimSuffix(filepath.Base(path), ".tar.gz"))
	}
	slices.SortFunc(all, func(a, b string) int { return version.Compare("go"+a, "go"+b) })
	return all
}

func TestEveryReleaseHasAFixture(t *testing.T) {
	rows := regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \|`).FindAllSubmatch(readFile(t, "../../docs/install/upgrade.md"), -1)
	if len(rows) == 0 {
		t.Fatal("docs/install/upgrade.md has no table of releases")
	}
	for _, row := range rows {
		if !slices.Contains(releases(t), string(row[1])) {
			t.Errorf("release %s has no fixture; see README.md", row[1])
		}
	}
}

func TestStoredDataOpensWhole(t *testing.T) {
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			checkRelease(t, release)
		})
	}
}

// checkRelease opens everything in a fixture. The expected values are the frames of the backups, in which the old release has
// written down its whole state just before it was killed.
func checkRelease(t *testing.T, release string) {
	dir := unpack(t, release)
	backups := map[string][]byte{}
	for _, region := range regions {
		backups[region] = stateOf(t, dir, region)
	}
	for _, region := range regions {
		data, backup := datadir.Dir(filepath.Join(dir, region)), backups[region]
		t.Run("data directory of "+region, func(t *testing.T) { checkDataDirectory(t, data, backup) })
		t.Run("import cache of "+region, func(t *testing.T) { checkImportCache(t, data, backups) })
		t.Run("backup of "+region, func(t *testing.T) {
			_, s := readBackup(t, backup)
			expectFrames(t, framesOf(t, backup), stateFrames(t, s))
			checkSpecs(t, s.Objects())
		})
	}
	t.Run("catalog", func(t *testing.T) {
		manifest, _ := readBackup(t, backups["west"])
		cached := openCache(t, datadir.Dir(filepath.Join(dir, "west")))
		expectGolden(t, filepath.Join("testdata", release+".golden"), describeCatalog(t, cached, manifest.Taken))
	})
	t.Run("restore of west on a new machine", func(t *testing.T) {
		place := replica.Place{DataDir: t.TempDir(), Name: "west-9", PeerAddress: "127.0.0.1:7443", GossipAddress: "127.0.0.1:7946"}
		checkRestore(t, replica.RestoreOptions{Place: place, Key: recoveryKey(t, dir)}, dir, "west")
	})
	t.Run("restore of east in place", func(t *testing.T) {
		data := datadir.Dir(filepath.Join(dir, "east"))
		must.OK(t, os.RemoveAll(data.Raft()))
		checkRestore(t, replica.RestoreOptions{Place: replica.Place{DataDir: string(data)}}, dir, "east")
	})
}

// checkDataDirectory reads the replica's identity, loads the snapshot, replays the log after it, and decrypts the secrets.
func checkDataDirectory(t *testing.T, dir datadir.Dir, backup []byte) {
	info, err := dir.ReplicaInfo()
	must.OK(t, err)
	expectSameJSON(t, "replica.json", readFile(t, dir.ReplicaFile()), info)
	keys, err := dir.Keys()
	must.OK(t, err)
	must.OK(t, dir.CheckConsistent(info, keys))
	_, err = identity.ReadList(readFile(t, dir.TrustList()))
	must.OK(t, err)

	manifest, _ := readBackup(t, backup)
	node := openRaft(t, dir, manifest.Index)
	if snapshot := node.Stats().Snapshot; snapshot == 0 || snapshot >= manifest.Index {
		t.Errorf("expected a snapshot and later log entries up to %d, found the snapshot at %d", manifest.Index, snapshot)
	}
	node.Read(func(s *state.State) {
		must.OK(t, dir.CheckRegion(info, s.About()))
		expectFrames(t, framesOf(t, backup), stateFrames(t, s))
		for _, secret := range s.Secrets() {
			if !slices.Contains(secret.Recipients, keys.Seal.Recipient()) {
				continue // it is sealed to the recovery key, or it is public
			}
			if _, err := identity.Unseal(secret.Blob, keys.Seal); err != nil {
				t.Errorf("secret %s: %v", secret.Name, err)
			}
		}
	})
}

// tombstoneAcks matches the regions that had a tombstone. Replication no longer carries them.
var tombstoneAcks = regexp.MustCompile(`"deleted":true,"acks":\[[^\]]*\]`)

// checkImportCache compares the cached records of each region with those in the region's own backup.
func checkImportCache(t *testing.T, dir datadir.Dir, backups map[string][]byte) {
	var found []string
	for _, cached := range openCache(t, dir) {
		found = append(found, cached.Region)
		slices.SortFunc(cached.Records, func(a, b catalog.Record) int { return strings.Compare(string(a.Key()), string(b.Key())) })
		var records []frame
		for _, record := range cached.Records {
			records = append(records, frame{Kind: "record", Value: must.Get(json.Marshal(record))})
		}
		backup := backups[cached.Region]
		want := only(framesOf(t, backup), "record")
		for i := range want {
			want[i].Value = tombstoneAcks.ReplaceAll(want[i].Value, []byte(`"deleted":true`))
		}
		expectFrames(t, want, records)
		if manifest, _ := readBackup(t, backup); cached.Version != manifest.Version {
			t.Errorf("region %s: expected version %s, found %s", cached.Region, manifest.Version, cached.Version)
		}
	}
	if len(found) != len(regions) {
		t.Errorf("expected the regions %v, found %v", regions, found)
	}
}

// checkRestore restores a backup, and opens the result. A restore replaces the replicas and their leases, and drops the tokens.
// It marks the objects of these releases as unconfirmed.
func checkRestore(t *testing.T, options replica.RestoreOptions, dir, region string) {
	backup := stateOf(t, dir, region)
	manifest, _ := readBackup(t, backup)
	options.Archive = bytes.NewReader(readFile(t, filepath.Join(dir, region+".backup")))
	options.Now = func() time.Time { return manifest.Taken }
	_, err := replica.Restore(options)
	must.OK(t, err)
	kept := func(frames []frame) []frame {
		frames = slices.DeleteFunc(frames, func(f frame) bool {
			return bytes.HasPrefix(f.Value, []byte(`{"replica":`)) || bytes.HasPrefix(f.Value, []byte(`{"cluster":{`)) ||
				f.Kind == "audit" && bytes.Contains(f.Value, []byte(`"action":"restore"`))
		})
		for i := range frames {
			frames[i].Value = bytes.Replace(frames[i].Value, []byte(`,"unconfirmed":true`), nil, 1)
		}
		return only(frames, "record", "history", "grave", "acked", "secret", "registry", "audit")
	}
	openRaft(t, datadir.Dir(options.DataDir), 1).Read(func(s *state.State) {
		expectFrames(t, kept(framesOf(t, backup)), kept(stateFrames(t, s)))
	})
}

func only(frames []frame, kinds ...string) []frame {
	return slices.DeleteFunc(frames, func(f frame) bool { return !slices.Contains(kinds, f.Kind) })
}

func readBackup(t testing.TB, backup []byte) (state.Manifest, *state.State) {
	t.Helper()
	manifest, s, err := state.ReadBackup(bytes.NewReader(backup))
	must.OK(t, err)
	return manifest, s
}

func recoveryKey(t testing.TB, dir string) string {
	t.Helper()
	return string(regexp.MustCompile(`AGE-SECRET-KEY-\w+`).Find(readFile(t, filepath.Join(dir, recoveryKeyFile))))
}

func openCache(t testing.TB, dir datadir.Dir) []catalog.Snapshot {
	t.Helper()
	cache, err := replication.OpenCache(dir.Imports(), replication.CacheConfig{})
	must.OK(t, err)
	defer cache.Close()
	return cache.Load()
}

// openRaft starts the Raft of a region's only voter, and waits until it has applied its log up to an index.
func openRaft(t *testing.T, dir datadir.Dir, index uint64) *state.Node {
	t.Helper()
	info, err := dir.ReplicaInfo()
	must.OK(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	node, err := state.Open(state.Options{
		Dir:       dir.Raft(),
		RaftID:    info.Replica.RaftID(),
		Stream:    noPeers{listener},
		AddressOf: func(string) (string, bool) { return "", false },
		Timing:    state.Timing{Heartbeat: 50 * time.Millisecond},
	})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, node.Shutdown()) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must.OK(t, node.WaitApplied(ctx, index))
	return node
}

// noPeers is the network of a Raft with one member.
type noPeers struct{ net.Listener }

func (noPeers) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, errors.New("the region has no other replica")
}

func stateFrames(t *testing.T, s *state.State) []frame {
	t.Helper()
	var snapshot bytes.Buffer
	must.OK(t, s.WriteSnapshot(&snapshot))
	return framesOf(t, snapshot.Bytes())
}

func expectFrames(t *testing.T, want, got []frame) {
	t.Helper()
	lines := func(frames []frame) (all []string) {
		for _, f := range frames {
			all = append(all, fmt.Sprintf("%s %s", f.Kind, must.Get(json.Marshal(untyped(t, f.Value)))))
		}
		return all
	}
	wanted, found := lines(want), lines(got)
	for _, line := range wanted {
		if !slices.Contains(found, line) {
			t.Errorf("missing:    %.1500s", line)
		}
	}
	for _, line := range found {
		if !slices.Contains(wanted, line) {
			t.Errorf("unexpected: %.1500s", line)
		}
	}
	if len(wanted) != len(found) {
		t.Errorf("expected %d frames, found %d", len(wanted), len(found))
	}
}

func expectSameJSON(t *testing.T, what string, stored []byte, decoded any) {
	t.Helper()
	if diff := cmp.Diff(untyped(t, stored), untyped(t, must.Get(json.Marshal(decoded)))); diff != "" {
		t.Errorf("%s (-stored +decoded):\n%s", what, diff)
	}
}

// untyped decodes JSON without the product's types, and keeps large numbers exact.
func untyped(t *testing.T, text []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	must.OK(t, decoder.Decode(&value))
	return value
}

func expectGolden(t *testing.T, path, found string) {
	t.Helper()
	if *update {
		must.OK(t, os.WriteFile(path, []byte(found), 0o644))
	}
	if diff := cmp.Diff(string(readFile(t, path)), found); diff != "" {
		t.Errorf("%s (-expected +found):\n%s", path, diff)
	}
}
