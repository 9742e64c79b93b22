package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// The network of a sandbox.
const (
	ownAddress   = "10.1.0.5" // on eth0
	otherAddress = "10.2.0.5" // on eth1
	endpointNet  = "10.9.0.0/24"
	endpointA    = "10.9.0.11"
	endpointB    = "10.9.0.12" // fails its check while sandbox.failing is set
	endpointC    = "10.9.0.13" // is added to the services file after the fault
)

const sandboxTimeout = 90 * time.Second

// runIsolated runs the named row of dependencyFaults in a child process with new user, network, mount and PID namespaces. When
// the child exits, the kernel kills every process that it has started.
func runIsolated(t *testing.T, name string) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	child := exec.CommandContext(t.Context(), program, "-test.run=^TestAgentSurvivesFaultsOfItsDependencies$",
		"-test.v", "-test.timeout=8m", "-fault="+name, "-agent="+*agentProgram)
	child.Dir = t.TempDir()
	child.Stdout, child.Stderr = &out, &out
	child.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if err := child.Start(); err != nil {
		t.Skip("this machine does not allow namespaces:", err)
	}
	switch err := child.Wait(); {
	case err != nil:
		t.Fatalf("%v\n%s", err, &out)
	case strings.Contains(out.String(), "--- SKIP"):
		t.Skip(out.String())
	}
}

// sandbox is the fixture of TestAgentSurvivesFaultsOfItsDependencies: a real agent process, and everything that it depends on,
// in a form that the test can break. The agent serves shop/web. Its files are in the working directory.
type sandbox struct {
	*testing.T
	stdout, stderr *outputPipe
	disk           syncFilter
	notify         *net.UnixConn // plays systemd's notification socket
	notified       atomic.Bool   // READY=1 has arrived
	failing        atomic.Bool   // endpointB fails its health checks
	client         *http.Client  // keeps its connection, so it works without free descriptors or ports
	flags          []string      // more flags for the agent
	memberHost     string        // the host that "federator members" must show
	agent          *exec.Cmd
	exited         chan error
}

func newSandbox(t *testing.T) *sandbox {
	s := &sandbox{T: t, memberHost: ownAddress, client: &http.Client{Timeout: sandboxTimeout, Transport: &http.Transport{}}}
	s.stdout, s.stderr = newOutputPipe(s), newOutputPipe(s)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the agent's log:\n", s.stderr.text())
		}
	})
	if err := s.tryIP("link set lo up", "link add eth0 type veth peer name peer0", "link add eth1 type veth peer name peer1"); err != nil {
		t.Skip("this machine does not allow virtual interfaces:", err)
	}
	s.ip("link set eth0 up", "link set eth1 up", "link set peer0 up", "link set peer1 up", "address add "+ownAddress+"/24 dev eth0",
		"address add "+otherAddress+"/24 dev eth1", "route add local "+endpointNet+" dev lo")
	endpoints, err := net.Listen("tcp", ":8080")
	must.OK(s, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.failing.Load() && strings.HasPrefix(r.Host, endpointB) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go func() { _ = server.Serve(endpoints) }()
	t.Cleanup(func() {
		_ = server.Close()
		s.client.CloseIdleConnections()
	})
	must.OK(s, os.Mkdir("run", 0o700))
	s.write("config.yaml", "leafLifetime: 1m\n")
	s.writeServices(endpointA, endpointB)
	s.listenForNotifications()
	s.readNotifications()
	s.federator("init", "--trust-domain", "acme.example", "--region", "us-west", "--cluster", "west-1", "--name", "a", "--data-dir", "data",
		"--recovery-key-file", "key", "--peer-address", ownAddress+":7443", "--gossip-address", ownAddress+":7946",
		"--dns-address", ownAddress+":53")
	return s
}

func (s *sandbox) tryIP(commands ...string) error {
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (s *sandbox) ip(commands ...string) {
	s.Helper()
	must.OK(s, s.tryIP(commands...))
}

func (s *sandbox) write(name, text string) {
	must.OK(s, os.WriteFile(name+".tmp", []byte(text), 0o600))
	must.OK(s, os.Rename(name+".tmp", name))
}

func (s *sandbox) writeServices(endpoints ...string) {
	s.write("services.yaml", "services:\n- name: shop/web\n  ports: [{port: 8080}]\n"+
		"  check: {http: {path: /}, interval: 250ms, timeout: 2s, unhealthyThreshold: 5, healthyThreshold: 1}\n"+
		"  endpoints:\n  - address: "+strings.Join(endpoints, "\n  - address: ")+"\n")
}

// federator runs a short command in this process and returns its output.
func (s *sandbox) federator(args ...string) string {
	s.Helper()
	out, errOut, code := runCLI(s.T, "", args...)
	if code != exitOK {
		s.Fatalf("federator %s: %s", args[0], errOut)
	}
	return out
}

func (s *sandbox) agentCommand(flags ...string) *exec.Cmd {
	args := append([]string{"agent", "--config", "config.yaml"}, flags...)
	program := *agentProgram
	if program == "" {
		program, args = "/proc/self/exe", append([]string{asProgram}, args...)
	}
	agent := exec.Command(program, args...)
	agent.Env = []string{"GODEBUG=netdns=go", "GORACE=atexit_sleep_ms=0"}
	return agent
}

func (s *sandbox) start() {
	s.notified.Store(false)
	agent := s.agentCommand(append([]string{"--services", "services.yaml", "--data-dir", "data", "--socket", "run/s"}, s.flags...)...)
	agent.Env = append(agent.Env, "NOTIFY_SOCKET=notify")
	agent.Stdout, agent.Stderr = s.stdout.writer, s.stderr.writer
	started, exited := make(chan error), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the seccomp filter cannot be removed, so the thread must end with this goroutine
		s.disk.install(s.Context())
		err := agent.Start()
		started <- err
		if err == nil {
			exited <- agent.Wait()
		}
	}()
	must.OK(s, <-started)
	s.agent, s.exited = agent, exited
}

func (s *sandbox) wait() (err error) {
	s.Helper()
	select {
	case err = <-s.exited:
	case <-time.After(sandboxTimeout):
		s.Fatal("the agent did not exit")
	}
	return err
}

func (s *sandbox) stop() {
	s.Helper()
	must.OK(s, s.agent.Process.Signal(syscall.SIGTERM))
	must.OK(s, s.wait())
}

func (s *sandbox) get(path string) (status int, body string) {
	response, err := s.client.Get("http://127.0.0.1:7480" + path)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// metric sums the series of a metric that have one of the label values.
func (s *sandbox) metric(name string, values ...string) (sum float64) {
	_, text := s.get("/metrics")
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, name) && slices.ContainsFunc(values, func(v string) bool { return strings.Contains(line, v) }) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
			sum += value
		}
	}
	return sum
}

func (s *sandbox) awaitReady() {
	s.Helper()
	await.True(s, sandboxTimeout, "the agent is ready", func() bool {
		status, _ := s.get("/readyz")
		return status == http.StatusOK
	})
	await.True(s, sandboxTimeout, "systemd is told READY=1", s.notified.Load)
}

// answer returns the addresses of the service at a DNS server; none if it does not answer.
func answer(server string) (addresses []string) {
	query := new(mdns.Msg).SetQuestion("web.shop.svc.clusterset.local.", mdns.TypeA)
	reply, _, err := (&mdns.Client{Timeout: 500 * time.Millisecond}).Exchange(query, server+":53")
	if err != nil {
		return nil
	}
	for _, record := range reply.Answer {
		if a, ok := record.(*mdns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	slices.Sort(addresses)
	return addresses
}

func (s *sandbox) awaitAnswer(want ...string) {
	s.Helper()
	await.True(s, sandboxTimeout, fmt.Sprint("DNS answers ", want), func() bool { return slices.Equal(answer(ownAddress), want) })
}

// checkRecovery proves that health checks, the services file, Raft, the socket and renewal work.
func (s *sandbox) checkRecovery() {
	s.Helper()
	s.failing.Store(false)
	s.writeServices(endpointA, endpointB, endpointC)
	s.awaitAnswer(endpointA, endpointB, endpointC)
	s.awaitReady()
	await.True(s, sandboxTimeout, "the region has "+s.memberHost+" on record", func() bool {
		out, _, _ := runCLI(s.T, "", "members", "--socket", "run/s")
		return strings.Contains(out, s.memberHost+":7443")
	})
	validFor := time.Duration(0)
	if suite.Full.Selected() {
		validFor = time.Minute // only a certificate that is issued from now on lasts so long
	}
	until := time.Now().Add(validFor).Unix()
	await.True(s, sandboxTimeout, "the certificate is renewed", func() bool {
		return s.metric("federator_identity_svid_not_after_seconds", "") > float64(until)
	})
}

func (s *sandbox) listenForNotifications() {
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "notify"})
	must.OK(s, err)
	s.Cleanup(func() { _ = conn.Close() })
	s.notify = conn
}

func (s *sandbox) readNotifications() {
	go func(conn *net.UnixConn) {
		for message := make([]byte, 4096); ; {
			n, err := conn.Read(message)
			if err != nil {
				return
			}
			if bytes.Contains(message[:n], []byte("READY=1")) {
				s.notified.Store(true)
			}
		}
	}(s.notify)
}

// outputPipe is the agent's standard output or standard error. A goroutine collects the output, and a test can slow or stop it.
type outputPipe struct {
	reader, writer *os.File
	closed         bool         // closeReader was called
	paused         sync.Mutex   // fill holds it to stop the reading goroutine
	parked         atomic.Bool  // the reading goroutine is waiting for paused
	delay          atomic.Int64 // the time.Duration between two reads

	mu   sync.Mutex
	read []byte
}

func newOutputPipe(s *sandbox) *outputPipe {
	reader, writer, err := os.Pipe()
	must.OK(s, err)
	s.Cleanup(func() { _, _ = reader.Close(), writer.Close() })
	_, err = unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
	must.OK(s, err)
	p := &outputPipe{reader: reader, writer: writer}
	go func() {
		for chunk := make([]byte, 256); ; time.Sleep(time.Duration(p.delay.Load())) {
			n, err := reader.Read(chunk)
			if err != nil {
				return
			}
			if !p.paused.TryLock() {
				p.parked.Store(true)
				p.paused.Lock()
			}
			p.mu.Lock()
			// Zero bytes are the padding that fill and slowDown write.
			p.read = append(p.read, bytes.ReplaceAll(chunk[:n], []byte{0}, nil)...)
			p.mu.Unlock()
			p.paused.Unlock()
		}
	}()
	return p
}

func (p *outputPipe) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return string(p.read)
}

func (p *outputPipe) closeReader() (repair func()) {
	p.closed = true
	_ = p.reader.Close()
	return func() {} // a pipe cannot be opened again
}

func (p *outputPipe) slowDown() (repair func()) {
	p.delay.Store(int64(time.Second))
	go func() { _, _ = p.writer.Write(make([]byte, os.Getpagesize())) }()
	return func() { p.delay.Store(0) }
}

// fill stops reading, and returns when the pipe accepts no more.
func (p *outputPipe) fill(s *sandbox) (repair func()) {
	p.paused.Lock()
	fd, err := unix.Open(fmt.Sprint("/proc/self/fd/", p.writer.Fd()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	must.OK(s, err)
	defer unix.Close(fd)
	await.True(s, sandboxTimeout, "the pipe is full", func() bool {
		parked := p.parked.Load() // the pipe stays full only if reading had stopped before these writes
		for err = nil; err == nil; {
			_, err = unix.Write(fd, []byte{0})
		}
		return parked
	})
	return p.paused.Unlock
}
