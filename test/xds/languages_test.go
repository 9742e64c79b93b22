//go:build e2e

package xds

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/relay"
)

// language runs the program in testdata/languages that uses the gRPC library of one language.
type language struct {
	name         string
	command, env []string
	relayed      bool
}

// languages runs the test in parallel with others.
func languages(t *testing.T) []language {
	suite.Full.Require(t)
	libraries, err := grpcLibraries()
	must.OK(t, err)
	t.Parallel() // after the installation, which would starve the others
	return []language{
		{"java", []string{"java", "-XX:TieredStopAtLevel=1", "-cp", libraries + "/classes:" + libraries + "/java/*", "Peer"}, nil, true},
		{"python", []string{"python3", "testdata/languages/peer.py"}, []string{"PYTHONPATH=" + libraries + "/python"}, false},
		{"node", []string{"node", "testdata/languages/peer.js"}, []string{"NODE_PATH=" + libraries + "/node_modules", "GRPC_XDS_EXPERIMENTAL_RBAC=true"}, true},
	}
}

// freePort is for Java and Node, whose servers listen on all addresses. The port is below those that the kernel
// chooses, so that no parallel test gets it before the server starts.
func freePort(t testing.TB) (at netip.AddrPort) {
	await.Until(t, patience, "a free port", func() error {
		port := 22000 + (os.Getpid()*100+int(triedPorts.Add(1)))%10000
		free, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		at = netip.MustParseAddrPort(free.Addr().String())
		return free.Close()
	})
	return at
}

var triedPorts atomic.Int32

// eachLanguage runs a test with Java, Python and Node, each on an xDS server of its own.
func eachLanguage(t *testing.T, test func(*testing.T, *xdsserver.Server, language)) {
	for _, l := range languages(t) {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			s := xdsserver.New(t)
			test(t, s, l)
			if n := s.Metric("federator_xds_refusals_total"); n > 0 {
				t.Errorf("expected no rejection, found %v: %v", n, s.Clients())
			}
		})
	}
}

// bootstrap returns the bootstrap of a workload, and starts its relay if it needs one.
func (l language) bootstrap(t *testing.T, s *xdsserver.Server, workload string) string {
	b := s.Bootstrap(workload)
	b.Language = l.name
	if !l.relayed {
		return asJSON(t, b.GRPC())
	}
	at := freeAddress(t)
	listener, err := relay.Listen(at)
	must.OK(t, err)
	r := &relay.Relay{Servers: b.Addresses(), SVID: b.SVID, Log: slog.New(slog.DiscardHandler)}
	var running sync.WaitGroup
	running.Go(func() { r.Serve(t.Context(), listener) })
	t.Cleanup(running.Wait)
	return asJSON(t, b.GRPCByRelay(at))
}

// start runs the program until the test ends.
func (l language) start(t *testing.T, bootstrap string, args ...string) (io.Writer, *bufio.Scanner) {
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, l.command[0], append(l.command[1:len(l.command):len(l.command)], args...)...)
	cmd.Env = append(append(os.Environ(), l.env...), "GRPC_XDS_BOOTSTRAP_CONFIG="+bootstrap, "no_grpc_proxy=*", "no_proxy=*")
	log, logErr := os.Create(filepath.Join(t.TempDir(), "stderr"))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	must.OK(t, errors.Join(logErr, inErr, outErr))
	cmd.Stderr = log
	t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // it was killed
		_ = log.Close()
		if t.Failed() {
			t.Logf("the end of the program's log:\n%s", child.Tail(log.Name(), 15))
		}
	})
	must.OK(t, cmd.Start())
	return in, bufio.NewScanner(out)
}

// client makes a call for each line of its input, and prints "ok NAME" or "error REASON".
// Every call has the header "x-user: ann".
func (l language) client(t *testing.T, bootstrap string) client {
	return l.clientOf(t, bootstrap, "checkout.shop")
}

func (l language) clientOf(t *testing.T, bootstrap, host string) client {
	in, out := l.start(t, bootstrap, "call", "xds:///"+host)
	var mu sync.Mutex
	return func() (string, string, error) {
		mu.Lock()
		defer mu.Unlock()
		if _, err := fmt.Fprintln(in); err != nil || !out.Scan() {
			t.Error("the program has ended")
		}
		if name, answered := strings.CutPrefix(out.Text(), "ok "); answered {
			return name, "", nil
		}
		return "", "", errors.New(out.Text())
	}
}

func eachLanguageClient(t *testing.T, test func(*testing.T, *xdsserver.Server, client)) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		test(t, s, l.client(t, l.bootstrap(t, s, "shop/frontend")))
	})
}

func TestLanguagesResolveAndFailOver(t *testing.T) {
	eachLanguageClient(t, func(t *testing.T, s *xdsserver.Server, c client) {
		west := xdsServer(t, asJSON(t, s.Bootstrap("shop/checkout").GRPC()), "west", freeAddress(t).String())
		healthy, unhealthy := xdsserver.Set("shop/checkout", "west", west.address), xdsserver.Set("shop/checkout", "west", west.address)
		unhealthy.Endpoints[0].Health = catalog.Unhealthy
		s.Export(healthy, xdsserver.Set("shop/checkout", "east", plainServer(t, "east")))
		c.reaches(t, "west")
		s.Export(unhealthy)
		c.reaches(t, "east")
		s.Export(healthy)
		c.reaches(t, "west")
		west.Stop() // which no replica notices
		c.reaches(t, "east")
	})
}

func TestLanguagesStopCallingInPlaintext(t *testing.T) { eachLanguageClient(t, plaintextStops) }

func TestLanguagesLeaveARemovedIdentity(t *testing.T) { eachLanguageClient(t, removedIdentityStops) }

func TestLanguagesFollowAPortChange(t *testing.T) { eachLanguageClient(t, portChanges) }

func TestLanguagesFindAServiceThatIsCreatedAgain(t *testing.T) { eachLanguageClient(t, createdAgain) }

func TestClientsFindAServiceThatIsCreatedAgain(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		createdAgain(t, s, connect(s.Bootstrap("shop/frontend"), "checkout.shop"))
	})
}

func createdAgain(t *testing.T, s *xdsserver.Server, c client) {
	set := xdsserver.Set("shop/checkout", "west", plainServer(t, "west"))
	s.Export(set)
	c.reaches(t, "west")
	s.Withdraw(set)
	c.stops(t)
	s.Export(set)
	c.reaches(t, "west")
}

func TestLanguagesThatNeedTheRelayAreNamedInTheLog(t *testing.T) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		if l.name != "java" {
			t.Skip("Python needs no relay, and Node rejects the bootstrap before it connects")
		}
		l.client(t, asJSON(t, s.Bootstrap("shop/frontend").GRPC())).stops(t)
		logs(t, s, "--language java")
	})
}

// The servers have a drain grace time of one second instead of ten minutes.
func TestLanguagesServersEndStreamsThatLoseAccess(t *testing.T) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		at := freePort(t).String()
		s.Export(offering(xdsserver.Set("shop/checkout", "west", at)))
		l.start(t, l.bootstrap(t, s, "shop/checkout"), "serve", at)
		allow := func(callers ...string) { s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: callers}) }
		as := func(caller string) echoStream {
			acknowledged(t, s)
			return openStream(t, channel(t, at, showing(s.SVID(caller, time.Now()))))
		}

		plaintext := openStream(t, channel(t, at, insecure.NewCredentials()))
		allow("shop/kept", "shop/removed")
		plaintext.ends(t)

		removed := as("shop/removed")
		allow("shop/kept")
		removed.ends(t)
		again := channel(t, at, showing(s.SVID("shop/removed", time.Now())))
		client(func() (string, string, error) {
			return "", "", again.Invoke(t.Context(), "/test.Echo/Stream", &emptypb.Empty{}, &emptypb.Empty{})
		}).fails(t, "PermissionDenied")

		kept := as("shop/kept")
		s.Export(servedBy("shop/checkout", []string{"shop/other"}, at))
		kept.ends(t)
	})
}
