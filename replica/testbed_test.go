package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/virtualnet"
)

// testbed is a test that runs whole replicas, with their real TLS, gRPC, Raft, gossip and files. Every replica in this package's
// tests runs in one.
//
// Use inVirtualTime, unless the test needs a socket of the machine. Then build the federation with startFirstReplica and admit.
// simulate builds one with endpoints, faults and invariants on top of that.
type testbed struct {
	*testing.T
	// network and sockets are nil in real time. sockets is the machine of the test's own clients.
	network *virtualnet.Network
	sockets sockets.Network
	// delay is the one-way delay of the virtual network. A test may replace it before it starts a replica.
	delay func(from, to netip.Addr) time.Duration
	// logs has the logs of all replicas. They are shown if the test fails.
	logs lockedBuffer
	// jwtKeysUsed counts the keys that this test has taken from jwtKeys.
	jwtKeysUsed int
}

// inVirtualTime runs a test in a synctest bubble, on a network in memory. Time passes only while every goroutine waits, so a busy
// machine causes no timeouts and no elections. Each virtual second of each replica costs CPU time.
//
// The replicas can serve no DNS, xDS or HTTP, because a goroutine that waits for a real socket stops the clock.
func inVirtualTime(t *testing.T, test func(*testbed)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))) // replicas distrust a clock in the year 2000
		bed := newTestbed(t)
		bed.delay = simDelay
		bed.network = virtualnet.New(func(from, to netip.Addr) time.Duration { return bed.delay(from, to) })
		bed.sockets = bed.network.Host(loopback)
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's probes and gRPC's dials end by their timeouts
		test(bed)
	})
}

// inRealTime runs a test on the machine's loopback addresses. It must assert no upper bound on time.
func inRealTime(t *testing.T, test func(*testbed)) { test(newTestbed(t)) }

func newTestbed(t *testing.T) *testbed {
	bed := &testbed{T: t}
	t.Cleanup(bed.showLogsIfFailed)
	return bed
}

var loopback = netip.MustParseAddr("127.0.0.1")

// Context returns the test's context, whose connections use the testbed's network.
func (t *testbed) Context() context.Context { return sockets.With(t.T.Context(), t.sockets) }

// TempDir returns a temporary directory, in memory if possible, because the replicas sync thousands of writes.
func (t *testbed) TempDir() string {
	dir, err := os.MkdirTemp("/dev/shm", "federator")
	if err != nil {
		return t.T.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// step runs a named part of a test. It stands in for a subtest, which a synctest bubble cannot have.
func (t *testbed) step(name string, run func(*testbed)) {
	t.Helper()
	t.Log("step:", name)
	run(t)
}

// showLogsIfFailed prints the end of the logs, because a file does not outlast a run of CI.
func (t *testbed) showLogsIfFailed() {
	if !t.Failed() {
		return
	}
	const shownLines = 200
	logs := t.logs.String()
	lines := strings.SplitAfter(logs, "\n")
	t.Logf("the replicas' logs end with:\n%s", strings.Join(lines[max(0, len(lines)-shownLines):], ""))
	if file, err := os.CreateTemp("", "federator-replicas-*.log"); err == nil {
		_, _ = file.WriteString(logs)
		_ = file.Close()
		t.Log("the whole logs are in", file.Name())
	}
}

// jwtKeys are shared by all tests. Creating these RSA keys again for each test would take a fifth of its CPU time.
var jwtKeys struct {
	sync.Mutex
	all [][]byte
}

// nextJWTKey returns a key that no replica of this test has had.
func (t *testbed) nextJWTKey() ([]byte, error) {
	jwtKeys.Lock()
	defer jwtKeys.Unlock()
	if t.jwtKeysUsed == len(jwtKeys.all) {
		jwtKeys.all = append(jwtKeys.all, must.Get(jwtsvid.NewKey()))
	}
	t.jwtKeysUsed++
	return bytes.Clone(jwtKeys.all[t.jwtKeysUsed-1]), nil
}

type lockedBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}

// Replicas use ports below the ephemeral range. Otherwise an outgoing connection could take a port before its replica starts, or
// while it is down.
const firstPort, portCount = 10_000, 7_000

// lastPort cycles through the range from a random start, so that a test does not get a port that a parallel test has reserved but
// is not using.
var lastPort = func() *atomic.Uint32 {
	var n atomic.Uint32
	n.Store(rand.Uint32N(portCount))
	return &n
}()

// freeAddress returns a loopback address that is free for TCP and UDP, on the machine and in every virtual network.
func freeAddress(t testing.TB) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("%s:%d", loopback, firstPort+lastPort.Add(1)%portCount)
		tcp, err := net.Listen("tcp", address)
		if err != nil {
			continue
		}
		udp, err := net.ListenPacket("udp", address)
		_ = tcp.Close()
		if err != nil {
			continue
		}
		_ = udp.Close()
		return address
	}
	t.Fatal("expected a free port from 10000 to 16999, found none in 1000 tries")
	return ""
}

// listen opens a TCP listener on the testbed's network, until the test ends.
func (t *testbed) listen(address string) net.Listener {
	l := must.Get(sockets.Listen(t.Context(), "tcp", address))
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// dial opens a TCP connection on the testbed's network. It is a dialer for gRPC.
func (t *testbed) dial(ctx context.Context, address string) (net.Conn, error) {
	return sockets.Dial(sockets.With(ctx, t.sockets), "tcp", address)
}

// socketPath returns the path for a replica's Unix socket. In virtual time it cannot be opened, and localConn stands in for it.
func (t *testbed) socketPath() string {
	if t.network != nil {
		return filepath.Join(os.DevNull, "socket")
	}
	return filepath.Join(t.TempDir(), "s")
}

// agent is a replica in a testbed.
type agent struct {
	*Replica
	// host has the replica's sockets. It is nil in real time.
	host *virtualnet.Host
	// stop shuts the replica down gracefully. It may be called again.
	stop func() error
}

// open builds a replica, whose machine has the given address in virtual time. It serves no HTTP. The caller must call run,
// whose argument is called if the replica ends by itself.
func (t *testbed) open(addr netip.Addr, cfg Config, changes ...func(*launch)) (a *agent, run func(ended func(error))) {
	t.Helper()
	a = &agent{}
	ctx, cancel := context.WithCancel(context.Background())
	cfg.Listen.HTTP = "off"
	cfg.Listen.Socket = t.socketPath()
	if t.network != nil {
		a.host = t.network.Host(addr)
		ctx = sockets.With(ctx, a.host)
	}
	l := newLaunch(cfg.WithDefaults())
	l.newJWTKey = t.nextJWTKey
	l.pollsFiles = t.network != nil
	for _, change := range changes {
		change(l)
	}
	var err error
	if a.Replica, err = l.open(ctx, slog.New(slog.NewTextHandler(&t.logs, nil))); err != nil {
		cancel()
		t.Fatalf("the replica in %s does not start: %v", cfg.DataDir, errors.Join(err, l.close()))
	}
	return a, func(ended func(error)) {
		done := make(chan error, 1)
		go func() {
			err := a.run(ctx)
			if ctx.Err() == nil {
				ended(err)
			}
			done <- err
		}()
		a.stop = sync.OnceValue(func() error {
			cancel()
			err := <-done
			return errors.Join(err, l.close())
		})
	}
}

// start runs the replica of a data directory until the test ends or stops it.
func start(t *testbed, p Place, services string) *agent {
	t.Helper()
	return startWith(t, p, Config{Services: services})
}

func startWith(t *testbed, p Place, cfg Config, changes ...func(*launch)) *agent {
	t.Helper()
	cfg.DataDir = p.DataDir
	cfg.DefaultCheckNetworks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} // other addresses in tests are made up
	a, run := t.open(loopback, cfg, changes...)
	run(func(err error) {
		t.Logf("replica %s of %s ended by itself: %v", a.info.Replica.Name, a.info.Replica.Region, err)
	})
	t.Cleanup(func() { _ = a.stop() })
	return a
}

// logged returns the agent's lines in the log, at level Info and above.
func (a *agent) logged(t *testbed) string {
	var own strings.Builder
	for line := range strings.Lines(t.logs.String()) {
		if strings.Contains(line, fmt.Sprintf(" region=%s replica=%s", a.info.Replica.Region, a.info.Replica.Name)) {
			own.WriteString(line)
		}
	}
	return own.String()
}

// localConn connects to the agent as the command line does on its machine. In virtual time, a listener in memory replaces the
// Unix socket.
func (a *agent) localConn(t *testbed) *grpc.ClientConn {
	target, options := "unix:"+a.cfg.Listen.Socket, []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if t.network != nil {
		l := t.listen(freeAddress(t))
		go func() { _ = a.servers.Main.Serve(localListener{l}) }()
		target, options = "passthrough:///"+l.Addr().String(), append(options, grpc.WithContextDialer(t.dial))
	}
	conn := must.Get(grpc.NewClient(target, options...))
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// localListener attributes its connections to this process, as the kernel does on a Unix socket.
type localListener struct{ net.Listener }

func (l localListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &port.LocalConn{Conn: c, UID: os.Getuid(), GID: os.Getgid(), PID: os.Getpid()}, nil
}
