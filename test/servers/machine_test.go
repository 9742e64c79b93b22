//go:build e2e

package servers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
)

const (
	root     = "../.."
	patience = 3 * time.Minute
	// life is that of the certificates. Half of it has to do for a restart of the agent.
	life = "24s"
	// nobody is the user of all servers and clients.
	nobody = 65534
)

func TestMain(m *testing.M) {
	parallel.Limit(3)
	fleet.Main(m)
}

// machine has an agent, and a folder that belongs to the user nobody.
type machine struct {
	*testing.T
	fleet         *fleet.Fleet
	agent         *fleet.Replica
	home, address string
}

func newMachine(t *testing.T) *machine {
	m := &machine{T: t}
	binary := fleet.Program(t)
	t.Parallel() // after the build, which would starve the others
	var err error
	m.home, err = os.MkdirTemp("/tmp", "federator-servers") // others cannot enter t.TempDir, nor every TMPDIR
	must.OK(m, err)
	t.Cleanup(func() { must.OK(m, os.RemoveAll(m.home)) })
	must.OK(m, os.Chown(m.home, nobody, nobody))
	m.fleet = fleet.New(t, binary)
	m.fleet.Grow(1, "west")
	m.agent, m.address = m.fleet.Replicas("west")[0], m.fleet.Address()
	return m
}

// says waits until a command succeeds and prints something.
func (m *machine) says(want string, args ...string) {
	m.Helper()
	await.Until(m, patience, fmt.Sprintf("%v to say %q", args, want), func() error {
		if result := m.agent.CLI(args...); result.Code != 0 || !strings.Contains(result.Out, want) {
			return errors.New(result.Out + result.Err)
		}
		return nil
	})
}

// keep keeps the certificate of an account of shop, and returns where.
func (m *machine) keep(account string, flags ...string) (dir string) {
	dir = filepath.Join(m.home, account)
	args := []string{"svid", "issue", "shop/" + account, "--socket", m.agent.Sock, "--out", dir, "--renew", "--owner", "nobody"}
	m.start("svid-"+account, m.fleet.Command(append(args, flags...)...))
	await.Until(m, patience, "the files of "+account, func() error { return m.fleet.Command("svid", "check", "--svid", dir).Run() })
	return dir
}

func (m *machine) start(name string, cmd *exec.Cmd) *child.Process {
	log := filepath.Join(m.home, name+".log")
	process, err := child.Launch(m.fleet.Start, log, cmd)
	must.OK(m, err)
	m.Cleanup(func() {
		if process.End(syscall.SIGTERM, 10*time.Second); m.Failed() {
			m.Logf("%s:\n%s", name, child.Tail(log, 10))
		}
	})
	return process
}

func (m *machine) unprivileged(args ...string) *exec.Cmd {
	id := fmt.Sprint(nobody)
	cmd := exec.Command("setpriv", append([]string{"--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "TERM"}, args...)...)
	cmd.Dir, cmd.Env = m.home, []string{"HOME=" + m.home, "PATH=" + os.Getenv("PATH")}
	return cmd
}

func (m *machine) read(path string) string {
	text, err := os.ReadFile(path)
	must.OK(m, err)
	return string(text)
}

func (m *machine) write(name, text string) (path string) {
	path = filepath.Join(m.home, name)
	must.OK(m, errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chown(path, nobody, nobody)))
	return path
}

// sample returns the block of the manual that begins so, for the files in dir.
func (m *machine) sample(beginning, dir string) string {
	pages := m.read(root+"/docs/mesh/certificate-files.md") + m.read(root+"/docs/mesh/workload-api.md")
	_, rest, _ := strings.Cut(pages, "\n"+beginning)
	block, _, found := strings.Cut(rest, "```")
	if !found {
		m.Fatalf("the manual has no sample that begins with %q", beginning)
	}
	return strings.NewReplacer(
		"/run/svid", dir, "/run/spiffe", dir, "acme.example", fleet.TrustDomain,
		"10.0.0.5", m.address, "127.0.0.1", m.address, "listen ", "listen "+m.address+":",
	).Replace(beginning + block)
}
