//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/parallel"
)

// outsideName is the one name that the machines' name server knows.
const outsideName = "api.outside.example"

func TestMain(m *testing.M) {
	parallel.Limit(3)
	world.Main(m, chainRole)
}

// site is a federation without Kubernetes, and a web server outside of it.
type site struct {
	*world.World
	outside *world.Machine
}

var west = world.Region{Name: "west"}

func newSite(t *testing.T, regions ...world.Region) *site {
	t.Parallel()
	w := world.New(t, "west", "east")
	w.Federate(regions...)
	outside := w.Outside("west")
	outside.Names.Set(outsideName + ". 5 A " + outside.Address())
	outside.ServeText(80, "outside")
	return &site{World: w, outside: outside.Machine}
}

// machine is a workload whose programs have sidecars.
type machine struct {
	*world.Workload
	s *site
}

// machine returns a workload shop/ACCOUNT. Unless it is on the client, it may register every service of shop.
func (s *site) machine(region, name, account string) *machine {
	m := s.Machine(region, name)
	if name == "client" {
		return &machine{m.AsCaller("shop/" + account), s}
	}
	return &machine{m.WithToken("shop/"+account, "--service", "shop/*", "--cidr", m.Address()+",2001:db8::/64"), s}
}

// meshed returns the command line of "federator run --mesh".
func (m *machine) meshed(args ...string) []string {
	return m.RunArgs(append([]string{"--mesh", "--drain", "0s"}, args...)...)
}

// launch starts "federator run --mesh".
func (m *machine) launch(args ...string) *world.Process {
	return m.Launch("server", m.Command(m.meshed(args...)...))
}

// webServer returns the command of Python's HTTP server, whose files / and /v2 have a text.
func (s *site) webServer(port int, text string) []string {
	dir := s.Path("www")
	s.Must(os.Mkdir(dir, 0o755))
	for _, name := range []string{"index.html", "v2"} {
		s.Must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return []string{"python3", "-m", "http.server", "--directory", dir, fmt.Sprint(port)}
}

// serve starts a server of shop/SERVICE that answers with a text, and waits until it is registered.
func (m *machine) serve(service string, port int, text string) *world.Process {
	flags := []string{"--service", "shop/" + service, "--port", fmt.Sprint("http=", port), "--check", "http:/", "--check-timeout", "10s", "--"}
	p := m.launch(append(flags, m.s.webServer(port, text)...)...)
	p.AwaitRegistration("shop/" + service)
	return p
}

// shell is one program with a sidecar, which runs the commands that it is given.
type shell struct {
	*world.Process
	s   *site
	in  io.Writer
	dir string
}

func (m *machine) shell(flags ...string) *shell {
	cmd := m.Command(m.meshed(append(flags, "--", "sh")...)...)
	stdin, in, err := os.Pipe()
	m.s.Must(err)
	defer stdin.Close()
	m.s.Cleanup(func() { _ = in.Close() })
	cmd.Stdin = stdin
	dir := m.s.Path("out")
	m.s.Must(os.Mkdir(dir, 0o755))
	m.s.Must(os.Chmod(dir, 0o777))
	return &shell{Process: m.Launch("shell", cmd), s: m.s, in: in, dir: dir}
}

// run returns the output of a command.
func (sh *shell) run(command string) string {
	sh.s.Helper()
	file := filepath.Join(sh.dir, filepath.Base(sh.s.Path("out")))
	_, err := fmt.Fprintf(sh.in, "(%s) </dev/null >%[2]s.new 2>&1; mv %[2]s.new %[2]s\n", command, file)
	sh.s.Must(err)
	var out []byte
	sh.Await(command, func() (err error) {
		out, err = os.ReadFile(file)
		return err
	})
	return strings.TrimSpace(string(out))
}

// curl returns an error unless the output of curl has a text.
func (sh *shell) curl(args, want string) error {
	if out := sh.run("curl -sS --max-time 30 -w ' status %{http_code}' " + args); !strings.Contains(out, want) {
		return fmt.Errorf("curl %s: expected %q, found %q", args, want, out)
	}
	return nil
}

func (sh *shell) gets(args, want string) {
	sh.s.Helper()
	sh.s.Await("curl "+args+" to get "+want, func() error { return sh.curl(args, want) })
}

// plainGet is a call without a sidecar.
func plainGet(from, to *world.Machine, port int, want string) error {
	return world.Expect(from.Get(to.URL(port)), want)
}

// fails turns the failure of a call into success.
func fails(err error) error {
	if err == nil {
		return errors.New("the call succeeds")
	}
	return nil
}
