//go:build e2e

package machines

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/internal/test/suite"
)

const patience = 90 * time.Second

// serveArgument makes the test binary the program of a machine.
const serveArgument = "serve"

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == serveArgument {
		log.Fatal(serve(os.Args[2]))
	}
	parallel.Limit(8) // the tests mostly wait
	m.Run()
}

// serve serves HTTP and gRPC at an address. It has no graceful shutdown, so a request fails unless its client has moved before SIGTERM.
func serve(ip string) error {
	listener, err := net.Listen("tcp", ip+":9000")
	if err != nil {
		return err
	}
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go func() { log.Fatal(server.Serve(listener)) }()
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, ip) }
	return (&http.Server{Addr: ip + ":8080", Handler: http.HandlerFunc(answer), ReadHeaderTimeout: patience}).ListenAndServe()
}

// world is a federation, as one test or subtest uses it.
type world struct {
	*testing.T
	fleet *fleet.Fleet
	names *atomic.Int64
}

func newWorld(t *testing.T) world {
	binary, err := fleet.Binary("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return world{t, fleet.New(t, binary), new(atomic.Int64)}
}

// newLongWorld is newWorld for the tests that CI leaves to the release check.
func newLongWorld(t *testing.T) world {
	suite.Full.Require(t)
	return newWorld(t)
}

// run runs a subtest beside the others.
func (w world) run(name string, test func(world)) {
	w.Run(name, func(t *testing.T) {
		t.Parallel()
		test(world{t, w.fleet, w.names})
	})
}

func (w world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w world) until(what string, try func() error) {
	w.Helper()
	if err := fleet.Await(patience, try); err != nil {
		w.Fatalf("waiting for %s: %v", what, err)
	}
}

// path returns the path of a file that does not exist yet.
func (w world) path(name string) string {
	return filepath.Join(w.fleet.Dir, fmt.Sprintf("%d-%s", w.names.Add(1), name))
}

func (w world) replica() *fleet.Replica { return w.fleet.Replicas("")[0] }

// token creates a token, and returns its file.
func (w world) token(flags ...string) string {
	w.Helper()
	text := w.replica().CLI(append([]string{"svid", "token", "create", "shop/checkout"}, flags...)...).OK(w).Out
	path := w.path("token")
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// groupToken returns the file of a token for all services of the namespace shop.
func (w world) groupToken(cidr string, machines int) string {
	w.Helper()
	return w.token("--service", "shop/*", "--cidr", cidr, "--machines", fmt.Sprint(machines))
}

// machine is a running "federator run" or "federator register".
type machine struct {
	*child.Process
	w       world
	ip, log string
}

// command returns a command of a new machine with a token.
func (w world) command(verb, token string, args ...string) *exec.Cmd {
	cmd := w.fleet.Command(append([]string{verb}, args...)...)
	cmd.Env = append(cmd.Env, "FEDERATOR_JOIN="+token, "FEDERATOR_STATE="+w.path("state"))
	return cmd
}

func (w world) start(start func(*exec.Cmd) error, ip string, cmd *exec.Cmd) *machine {
	w.Helper()
	m := &machine{w: w, ip: ip, log: w.path("machine.log")}
	var err error
	m.Process, err = child.Launch(start, m.log, cmd)
	w.must(err)
	w.Cleanup(func() {
		m.Kill()
		if w.Failed() {
			w.Logf("---- the end of the log of the machine at %s\n%s", ip, child.Tail(m.log, 8))
		}
	})
	return m
}

// serverArgs are those of "federator run" for a program that serves HTTP and gRPC.
func (w world) serverArgs(service, ip string, more ...string) []string {
	self, err := os.Executable()
	w.must(err)
	flags := []string{"--service", service, "--port", "http=8080,grpc=9000", "--check", "http:/healthz", "--check", "grpc:grpc"}
	return slices.Concat(flags, more, []string{"--", self, serveArgument, ip})
}

// startServer starts a machine at a new loopback address.
func (w world) startServer(token, service string, more ...string) *machine {
	w.Helper()
	ip := w.fleet.Address()
	return w.start(w.fleet.Start, ip, w.command("run", token, w.serverArgs(service, ip, append(more, "--ip", ip)...)...))
}

func (m *machine) signal(s syscall.Signal) {
	m.w.Helper()
	m.w.must(m.Cmd.Process.Signal(s))
}

func (m *machine) says(words string) {
	m.w.Helper()
	m.w.until("the machine to say "+words, func() error {
		if text := child.Tail(m.log, 1000); !strings.Contains(text, words) {
			return errors.New(text)
		}
		return nil
	})
}

// ends waits until the command has ended as os/exec describes it, such as "exit status 1".
func (m *machine) ends(how string) {
	m.w.Helper()
	select {
	case <-m.Gone:
	case <-time.After(patience):
		m.w.Fatal("the command has not ended")
	}
	if found := m.Cmd.ProcessState.String(); found != how {
		m.w.Fatalf("expected the command to end with %q, found %q", how, found)
	}
}

// serves fails unless the machine's program answers.
func (m *machine) serves() error {
	conn, err := net.Dial("tcp", m.ip+":8080")
	if err != nil {
		return err
	}
	return conn.Close()
}

// inDNS returns nil if a replica answers a service's name with exactly the addresses of some machines.
func inDNS(r *fleet.Replica, service string, machines ...*machine) error {
	var want []string
	for _, m := range machines {
		want = append(want, m.ip)
	}
	found, err := r.Lookup(fleet.ServiceName(service))
	if err != nil && !isAnswer(err) {
		return err
	}
	if !slices.Equal(slices.Sorted(slices.Values(found)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("%s: expected %v for %s, found %v", r, want, service, found)
	}
	return nil
}

// answers waits until all replicas answer a service's name with exactly the addresses of some machines.
func (w world) answers(service string, machines ...*machine) {
	w.Helper()
	for _, r := range w.fleet.Replicas("") {
		w.until("DNS", func() error { return inDNS(r, service, machines...) })
	}
}
