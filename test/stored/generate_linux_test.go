//go:build e2e

package stored

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { fleet.Main(m) }

// These flags describe $FEDERATOR_BINARY, if that is an earlier release.
var (
	release = flag.String("release", strings.TrimSuffix(version.Release, "-dev"), "the version of the program")
	source  = flag.String("source", "../..", "the source tree of the program, which has its CRDs")
)

// patience is how long the generator waits for a command to succeed, or for an object to be stored.
const patience = 100 * time.Second

// generator runs a federation of one release.
type generator struct {
	*fleet.Fleet
	// minor is the 7 of 0.7.0.
	minor      int
	west, east *fleet.Replica
	kubernetes *controlplane.World
	endpoints  map[string]*fleet.Endpoint // by REGION/SERVICE
}

// TestGenerateFixture writes the fixture of this tree's release, or of the program in $FEDERATOR_BINARY.
func TestGenerateFixture(t *testing.T) {
	if !*update {
		t.Skip("pass -update to write a fixture")
	}
	g := &generator{Fleet: fleet.New(t, ""), endpoints: map[string]*fleet.Endpoint{}}
	_, err := fmt.Sscanf(*release, "0.%d.", &g.minor)
	must.OK(t, err)
	g.kubernetes = controlplane.Need(t, controlplane.Options{Clusters: []string{"west"}})
	for _, s := range steps {
		if g.minor >= s.since {
			began := time.Now()
			s.run(g)
			t.Logf("%s: %v", s.name, time.Since(began).Round(time.Second))
		}
	}
	g.freeze()
	if t.Failed() {
		return
	}
	g.pack()
	checkRelease(t, *release)
}

// until is like [fleet.Fleet.Until], but continues after a failure, so that one run shows every step that needs a change.
func (g *generator) until(what string, try func() error) {
	g.Helper()
	if err := await.Poll(g.Context(), patience, try); err != nil {
		g.Errorf("waiting for %s: %v", what, err)
	}
}

// cli runs a command of a replica until it succeeds, and returns its output. Spaces separate the arguments.
func (g *generator) cli(r *fleet.Replica, format string, args ...any) string {
	g.Helper()
	line := fmt.Sprintf(format, args...)
	var result fleet.Result
	g.until(line, func() error {
		result = r.CLI(strings.Fields(line)...)
		if result.Code == 2 { // the command is invalid, so a retry cannot help
			g.Error(result.Failure())
			return nil
		}
		return result.Failure()
	})
	return result.Out
}

// background starts a command that runs until the test ends.
func (g *generator) background(format string, args ...any) *child.Process {
	g.Helper()
	command := strings.Fields(fmt.Sprintf(format, args...))
	process, err := child.Launch(g.Start, filepath.Join(g.Dir, command[0]+".log"), g.Command(command...))
	must.OK(g, err)
	return process
}

// expect waits until west has stored an object of each kind.
func (g *generator) expect(kinds ...string) {
	g.Helper()
	g.until("objects to be stored", func() error {
		time.Sleep(time.Second) // each backup adds an entry to the audit log
		return g.lacks(g.backup(g.west), kinds)
	})
}

func (g *generator) lacks(backup []byte, kinds []string) error {
	live := liveKinds(g, backup)
	if missing := slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return live[kind] }); len(missing) > 0 {
		return fmt.Errorf("found no object of the kinds %v", missing)
	}
	return nil
}

// backup writes the file REGION.backup, and returns the state in it. That of east is a backup without keys in 0.5 and earlier.
func (g *generator) backup(r *fleet.Replica) []byte {
	g.Helper()
	path := filepath.Join(g.Dir, r.Region+".backup")
	must.OK(g, os.RemoveAll(path))
	recipient := ""
	if r == g.west {
		key, err := identity.ParseSealKey(recoveryKey(g, g.Dir))
		must.OK(g, err)
		recipient = "--recipient " + key.Recipient()
	}
	g.cli(r, "backup %s %s", path, recipient)
	return stateOf(g, g.Dir, r.Region)
}

// freeze takes the backups, and kills the replicas while they still have the state of their backups. Some objects change every few
// seconds, so it pauses the replicas at once, and tries again if their files have already moved on.
func (g *generator) freeze() {
	signal := func(s syscall.Signal) {
		must.OK(g, errors.Join(syscall.Kill(g.west.PID(), s), syscall.Kill(g.east.PID(), s)))
	}
	g.until("the regions to be at rest", func() error {
		signal(syscall.SIGCONT)
		time.Sleep(time.Second) // a replica writes its import cache twice a second
		backups := map[string][]byte{"west": g.backup(g.west), "east": g.backup(g.east)}
		signal(syscall.SIGSTOP)
		return errors.Join(g.compare(g.west, backups), g.compare(g.east, backups))
	})
	g.west.Kill()
	g.east.Kill()
}

// compare returns an error unless the log and the import cache of a paused replica end where the backups do.
func (g *generator) compare(r *fleet.Replica, backups map[string][]byte) error {
	copied := datadir.Dir(g.TempDir()) // the replica has locked its files
	must.OK(g, os.CopyFS(copied.Raft(), os.DirFS(datadir.Dir(r.Dir).Raft())))
	must.OK(g, os.WriteFile(copied.Imports(), readFile(g, datadir.Dir(r.Dir).Imports()), 0o600))
	for _, cached := range openCache(g, copied) {
		if manifest, _ := readBackup(g, backups[cached.Region]); cached.Version != manifest.Version {
			return fmt.Errorf("%s has version %s of %s, and the backup has %s", r, cached.Version, cached.Region, manifest.Version)
		}
	}
	log, err := raftboltdb.NewBoltStore(filepath.Join(copied.Raft(), "raft.db"))
	must.OK(g, err)
	defer log.Close()
	manifest, _ := readBackup(g, backups[r.Region])
	var entry raft.Log
	for index := manifest.Index + 1; log.GetLog(index, &entry) == nil; index++ {
		if entry.Type == raft.LogCommand {
			return fmt.Errorf("%s has a command at index %d, and its backup ends at %d", r, index, manifest.Index)
		}
	}
	return nil
}

// pack writes the archive.
func (g *generator) pack() {
	var archive bytes.Buffer
	zipped, err := gzip.NewWriterLevel(&archive, gzip.BestCompression)
	must.OK(g, err)
	w := tar.NewWriter(zipped)
	add := func(name, path string) {
		content := readFile(g, path)
		must.OK(g, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}))
		_, err := w.Write(content)
		must.OK(g, err)
	}
	add(recoveryKeyFile, filepath.Join(g.Dir, recoveryKeyFile))
	for _, r := range []*fleet.Replica{g.west, g.east} {
		add(r.Region+".backup", filepath.Join(g.Dir, r.Region+".backup"))
		must.OK(g, fs.WalkDir(os.DirFS(r.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				add(filepath.Join(r.Region, name), filepath.Join(r.Dir, name))
			}
			return err
		}))
	}
	must.OK(g, w.Close())
	must.OK(g, zipped.Close())
	must.OK(g, os.WriteFile(archivePath(*release), archive.Bytes(), 0o644))
}

// inputs returns the absolute paths of the files PREFIX-0.N.yaml that this release understands.
func (g *generator) inputs(prefix string) (paths []string) {
	for minor := 1; minor <= g.minor; minor++ {
		path := g.input(fmt.Sprintf("%s-0.%d.yaml", prefix, minor))
		if _, err := os.Stat(path); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

func (g *generator) input(name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", "input", name))
	must.OK(g, err)
	return path
}

func (g *generator) kubectlApply(paths ...string) {
	g.Helper()
	g.until("kubectl to apply its files", func() error {
		_, err := g.kubernetes.Kubectl(g.Context(), "west", "apply", "--server-side", "--validate=false", "-f", strings.Join(paths, ","))
		return err
	})
}

// installCRDs installs the release's own CRDs, and those of the Gateway API.
func (g *generator) installCRDs() {
	crds := must.Get(filepath.Glob(filepath.Join(*source, "deploy/clusters/crds/*federator.dev*.yaml")))
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	must.OK(g, err)
	for _, resource := range []string{"httproutes", "grpcroutes", "referencegrants"} {
		file := "config/crd/standard/gateway.networking.k8s.io_" + resource + ".yaml"
		crds = append(crds, filepath.Join(strings.TrimSpace(string(module)), file))
	}
	g.kubectlApply(crds...)
}
