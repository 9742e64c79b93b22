//go:build e2e

package machines

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/parallel"
)

const patience = 90 * time.Second

func TestMain(m *testing.M) {
	parallel.Limit(8) // the tests mostly wait
	world.Main(m, serverRole, grpcCallerRole, loggingServerRole, callerRole)
}

var serverRole = world.Role{Name: "server", Run: func(args []string) error { return serve(args[0]) }}

// grpcCallerRole answers each HTTP request to port 8000 with the address of the server that a call of shop/checkout has reached.
var grpcCallerRole = world.Role{Name: "grpc-caller", Run: func([]string) error {
	conn, err := grpc.NewClient("xds:///checkout.shop:9000", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	answer := func(w http.ResponseWriter, r *http.Request) {
		var from peer.Peer
		if _, err := healthpb.NewHealthClient(conn).Check(r.Context(), &healthpb.HealthCheckRequest{}, grpc.Peer(&from)); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		_, _ = io.WriteString(w, strings.TrimSuffix(from.Addr.String(), ":9000"))
	}
	return (&http.Server{Addr: ":8000", Handler: http.HandlerFunc(answer), ReadHeaderTimeout: patience}).ListenAndServe()
}}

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

// site is a federation, as one test or subtest uses it.
type site struct{ *world.World }

func newSite(w *world.World, regions ...world.Region) site {
	w.Patience = patience
	w.Federate(regions...)
	return site{w}
}

// run runs a subtest beside the others.
func (w site) run(name string, test func(site)) {
	w.Parallel(name, func(view *world.World) { test(site{view}) })
}

// token creates a token, and returns its file.
func (w site) token(flags ...string) string {
	w.Helper()
	return w.File("token", w.Replica("west").CLI(append([]string{"svid", "token", "create", "shop/checkout"}, flags...)...).OK(w).Out)
}

// groupToken returns the file of a token for all services of the namespace shop.
func (w site) groupToken(cidr string, machines int) string {
	w.Helper()
	return w.token("--service", "shop/*", "--cidr", cidr, "--machines", fmt.Sprint(machines))
}

// machine is a running "federator run" or "federator register".
type machine struct {
	*world.Process
	// ip is the address that it registers.
	ip string
}

// command returns a command of a new machine with a token.
func (w site) command(verb, token string, args ...string) *exec.Cmd {
	cmd := w.Command(append([]string{verb}, args...)...)
	cmd.Env = append(cmd.Env, "FEDERATOR_JOIN="+token, "FEDERATOR_STATE="+w.Path("state"))
	return cmd
}

// start starts a command that registers a fixed address, or none.
func (w site) start(ip string, cmd *exec.Cmd) *machine {
	w.Helper()
	return &machine{Process: w.NewMachine("west").Launch("federator", cmd), ip: ip}
}

// serverArgs are those of "federator run" for a program that serves HTTP and gRPC.
func (w site) serverArgs(service, ip string, more ...string) []string {
	flags := []string{"--service", service, "--port", "http=8080,grpc=9000", "--check", "http:/healthz", "--check", "grpc:grpc"}
	return slices.Concat(flags, more, []string{"--"}, world.Self(serverRole, ip))
}

// startServer starts a machine at a new loopback address.
func (w site) startServer(token, service string, more ...string) *machine {
	w.Helper()
	ip := w.Address()
	return w.start(ip, w.command("run", token, w.serverArgs(service, ip, append(more, "--ip", ip)...)...))
}

// serves fails unless the machine's program answers.
func (m *machine) serves() error { return m.Machine.Connect(m.ip+":8080", patience) }

// isAnswer reports whether a failed lookup got a response that clients would cache.
func isAnswer(err error) bool { return strings.Contains(err.Error(), "NXDOMAIN") }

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
func (w site) answers(service string, machines ...*machine) {
	w.Helper()
	for _, r := range w.Replicas("") {
		w.Await("DNS", func() error { return inDNS(r, service, machines...) })
	}
}
