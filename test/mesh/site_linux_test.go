//go:build e2e

package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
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

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/test/internal/network"
)

const (
	patience = 2 * time.Minute
	// outsideName is the one name that the machines' name server knows.
	outsideName = "api.outside.example"
)

// binary is the federator under test.
var binary string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "federator-mesh-")
	if err == nil {
		defer os.RemoveAll(dir)
		binary, err = fleet.Binary("../..", dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	parallel.Limit(3)
	return m.Run()
}

// site is a federation without Kubernetes, and a server outside of it that is also the machines' name server.
type site struct {
	*fleet.Fleet
	net     *network.Network
	outside *network.Host
	files   atomic.Int32
}

func newSite(t *testing.T, regions ...string) *site {
	if xdsserver.Envoy() == "" {
		t.Fatal(xdsserver.NoEnvoy)
	}
	t.Parallel()
	n, err := network.New(1, regions...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	s := &site{Fleet: fleet.New(t, binary), net: n}
	s.Machines = func(region, name string) (fleet.Machine, error) { return n.Host(region, name) }
	s.must(os.Chmod(s.Dir, 0o755)) // for programs that run as nobody
	s.outside = s.host(regions[0], "outside")
	s.serveHTTP(s.outside, 80, "outside")
	s.serveDNS()
	s.must(os.Chmod(s.Write("resolv.conf", "nameserver "+s.outside.Address()+"\n"), 0o644))
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) until(what string, try func() error) {
	s.Helper()
	s.Until(patience, what, try)
}

func (s *site) host(region, name string) *network.Host {
	h, err := s.net.Host(region, name)
	s.must(err)
	return h
}

// serveHTTP is a program without a sidecar, which answers with a text.
func (s *site) serveHTTP(h *network.Host, port int, text string) (stop func()) {
	l, err := h.Listen("tcp", fmt.Sprintf("%s:%d", h.Address(), port))
	s.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) })}
	go server.Serve(l)
	stop = func() { _ = server.Close() }
	s.Cleanup(stop)
	return stop
}

func (s *site) serveDNS() {
	conn, err := s.outside.ListenPacket("udp", s.outside.Address()+":53")
	s.must(err)
	s.Cleanup(func() { _ = conn.Close() })
	go dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetReply(query)
		response.RecursionAvailable = true
		switch q := query.Question[0]; {
		case q.Name != outsideName+".":
			response.Rcode = dns.RcodeNameError
		case q.Qtype == dns.TypeA:
			header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 5}
			response.Answer = []dns.RR{&dns.A{Hdr: header, A: s.outside.IP().AsSlice()}}
		}
		_ = w.WriteMsg(response)
	}))
}

func (s *site) running(region string) *fleet.Replica {
	replicas := s.Replicas(region)
	return replicas[slices.IndexFunc(replicas, (*fleet.Replica).Running)]
}

// admin runs a command at a running replica of the first region, until it succeeds.
func (s *site) admin(args ...string) string {
	s.Helper()
	return s.adminOf(s.net.Regions()[0], args...)
}

func (s *site) adminOf(region string, args ...string) (out string) {
	s.Helper()
	r := s.running(region)
	s.until(strings.Join(args, " "), func() error {
		result := r.CLI(args...)
		if out = result.Out; result.Code != 0 {
			return errors.New(result.Err)
		}
		return nil
	})
	return out
}

func (s *site) apply(format string, args ...any) {
	s.Helper()
	s.admin("apply", "-f", s.Write(s.newName("object.yaml"), fmt.Sprintf(format, args...)))
}

func (s *site) newName(suffix string) string { return fmt.Sprintf("%d-%s", s.files.Add(1), suffix) }

// machine is a host with the token of one identity. A host can have several.
type machine struct {
	*network.Host
	s *site
	// token are the flags of the token, and setup is a script that prepares the mount namespace of each command.
	token []string
	setup string
}

// machine returns a host with a token for shop/ACCOUNT. Unless it is the client, it may register every service of shop.
func (s *site) machine(region, name, account string) *machine {
	h := s.host(region, name)
	create := []string{"svid", "token", "create", "shop/" + account}
	if name != "client" {
		create = append(create, "--service", "shop/*", "--cidr", h.Address()+",2001:db8::/64")
	}
	token := s.adminOf(region, create...)
	flags := []string{"--join", s.Write(s.newName("token"), token), "--state", filepath.Join(s.Dir, s.newName("state"))}
	return &machine{Host: h, s: s, token: flags}
}

// command runs on the machine, which has its own resolv.conf.
func (m *machine) command(args ...string) *exec.Cmd {
	script := "mount --bind \"$1\" /etc/resolv.conf\n" + m.setup + "\nshift; exec \"$@\""
	cmd := exec.Command("unshare", append([]string{"--mount", "sh", "-ec", script, "sh", filepath.Join(m.s.Dir, "resolv.conf")}, args...)...)
	cmd.Dir = m.s.Dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "FEDERATOR_ENVOY=" + xdsserver.Envoy()} // without a proxy
	return cmd
}

// meshed returns the arguments of "federator run --mesh".
func (m *machine) meshed(args ...string) []string {
	return slices.Concat([]string{binary, "run", "--mesh", "--drain", "0s"}, m.token, args)
}

// exec runs a command to its end.
func (m *machine) exec(args ...string) (result fleet.Result) {
	var out, errOut strings.Builder
	cmd := m.command(args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &errOut, time.Second
	m.s.must(m.Start(cmd))
	defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
	_ = cmd.Wait() // the code says how it ended
	return fleet.Result{Args: args, Out: out.String(), Err: errOut.String(), Code: cmd.ProcessState.ExitCode()}
}

// process is a command that runs until the test ends.
type process struct {
	*child.Process
	log string
}

func (m *machine) launch(cmd *exec.Cmd) *process {
	log := filepath.Join(m.s.Dir, m.s.newName("log"))
	p, err := child.Launch(m.Start, log, cmd)
	m.s.must(err)
	m.s.Cleanup(func() {
		if p.End(syscall.SIGTERM, 20*time.Second); m.s.Failed() {
			m.s.Logf("%v on %s:\n%s", cmd.Args[7:], m.Host, child.Tail(log, 15))
		}
	})
	return &process{p, log}
}

func (p *process) says(text string) error {
	if log := child.Tail(p.log, 1000); !strings.Contains(log, text) {
		return fmt.Errorf("found:\n%s", child.Tail(p.log, 10))
	}
	return nil
}

// webServer returns the command of Python's HTTP server, whose files / and /v2 have a text.
func (s *site) webServer(port int, text string) []string {
	dir := s.newName("www")
	s.must(os.Mkdir(filepath.Join(s.Dir, dir), 0o755))
	s.Write(dir+"/index.html", text)
	s.Write(dir+"/v2", text)
	return []string{"python3", "-m", "http.server", "--directory", dir, fmt.Sprint(port)}
}

// serve starts a server of shop/SERVICE that answers with a text, and waits until it is registered.
func (m *machine) serve(service string, port int, text string) *process {
	flags := []string{"--service", "shop/" + service, "--port", fmt.Sprint("http=", port), "--check", "http:/", "--check-timeout", "10s", "--"}
	p := m.launch(m.command(m.meshed(append(flags, m.s.webServer(port, text)...)...)...))
	m.awaitRegistration(service, p)
	return p
}

func (m *machine) awaitRegistration(service string, p *process) {
	m.s.Helper()
	m.s.until(service+" to be registered", func() error {
		if !p.Running() {
			m.s.Fatalf("the server of %s has ended", service)
		}
		found, err := m.s.running(m.Region()).Lookup(fleet.PinnedName("shop/"+service, m.Region()))
		if err == nil && !slices.Contains(found, m.Address()) {
			err = fmt.Errorf("found %v", found)
		}
		return err
	})
}

// shell is one program with a sidecar, which runs the commands that it is given.
type shell struct {
	*process
	s   *site
	in  io.Writer
	dir string
}

func (m *machine) shell(flags ...string) *shell {
	cmd := m.command(m.meshed(append(flags, "--", "sh")...)...)
	in, err := cmd.StdinPipe()
	m.s.must(err)
	dir := filepath.Join(m.s.Dir, m.s.newName("out"))
	m.s.must(os.Mkdir(dir, 0o755))
	m.s.must(os.Chmod(dir, 0o777))
	return &shell{process: m.launch(cmd), s: m.s, in: in, dir: dir}
}

// run returns the output of a command.
func (sh *shell) run(command string) string {
	sh.s.Helper()
	file := filepath.Join(sh.dir, sh.s.newName("out"))
	_, err := fmt.Fprintf(sh.in, "(%s) </dev/null >%[2]s.new 2>&1; mv %[2]s.new %[2]s\n", command, file)
	sh.s.must(err)
	var out []byte
	sh.s.until(command, func() (err error) {
		if !sh.Running() {
			sh.s.Fatal("the shell has ended")
		}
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
	sh.s.until("curl "+args+" to get "+want, func() error { return sh.curl(args, want) })
}

func urlOf(service string, port int) string {
	return fmt.Sprintf("http://%s.shop.svc.clusterset.local:%d", service, port)
}

// plainGet is a call without a sidecar.
func plainGet(from, to *network.Host, port int, want string) error {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return from.DialContext(ctx, network, address)
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 30 * time.Second}
	response, err := client.Get(fmt.Sprintf("http://%s:%d/", to.Address(), port))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != want {
		err = fmt.Errorf("expected %q, found %s: %q", want, response.Status, body)
	}
	return err
}

// fails turns the failure of a call into success.
func fails(err error) error {
	if err == nil {
		return errors.New("the call succeeds")
	}
	return nil
}
