//go:build e2e

package xds

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/grpclog"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	grpcxds "google.golang.org/grpc/xds"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/inprocess"
)

// patience is how long a test waits for any condition on a busy machine.
const patience = xdsserver.Patience

func TestMain(m *testing.M) {
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	}
	parallel.Limit(6)
	fleet.Main(m)
}

func asJSON(t testing.TB, document any) string {
	text, err := json.Marshal(document)
	must.OK(t, err)
	return string(text)
}

// greeter tells its name, and the account that a caller proved.
type greeter struct {
	healthpb.UnimplementedHealthServer
	name string
}

func (g greeter) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	says := metadata.Pairs("name", g.name, "caller", "")
	if p, _ := peer.FromContext(ctx); p.AuthInfo != nil {
		if tls, secure := p.AuthInfo.(credentials.TLSInfo); secure && tls.SPIFFEID != nil {
			says.Set("caller", tls.SPIFFEID.Path)
		}
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, grpc.SetHeader(ctx, says)
}

type grpcServer interface {
	grpc.ServiceRegistrar
	Serve(net.Listener) error
	Stop()
}

type server struct {
	grpcServer
	address string
}

func serve(t testing.TB, s grpcServer, name, address string) *server {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	return serveOn(t, s, name, l)
}

func serveOn(t testing.TB, s grpcServer, name string, l net.Listener) *server {
	healthpb.RegisterHealthServer(s, greeter{name: name})
	s.RegisterService(&echoService, nil)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return &server{s, l.Addr().String()}
}

const anyPort = "127.0.0.1:0"

// plainServer knows nothing of xDS.
func plainServer(t testing.TB, name string, options ...grpc.ServerOption) string {
	return serve(t, grpc.NewServer(options...), name, anyPort).address
}

// xdsServer returns when it serves.
func xdsServer(t testing.TB, bootstrap, name, address string, options ...grpc.ServerOption) *server {
	t.Helper()
	creds, err := xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	must.OK(t, err)
	waiting, serves := context.WithTimeout(t.Context(), patience)
	defer serves()
	mode := grpcxds.ServingModeCallback(func(_ net.Addr, now grpcxds.ServingModeChangeArgs) {
		if now.Mode == connectivity.ServingModeServing {
			serves()
		}
	})
	made, err := grpcxds.NewGRPCServer(append([]grpc.ServerOption{grpc.Creds(creds), mode, grpcxds.BootstrapContentsForTesting(inprocess.Bootstrap([]byte(bootstrap)))}, options...)...)
	must.OK(t, err)
	s := serve(t, made, name, address)
	if <-waiting.Done(); waiting.Err() != context.Canceled {
		t.Fatalf("expected the server %s to get its listener", name)
	}
	return s
}

// client makes one call, and returns who answered and whom that one saw.
type client func() (name, caller string, err error)

func dial(t testing.TB, target string, creds credentials.TransportCredentials, options ...grpc.DialOption) client {
	return calling(channel(t, target, creds, options...))
}

func channel(t testing.TB, target string, creds credentials.TransportCredentials, options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient(target, append(options, grpc.WithTransportCredentials(creds), grpc.WithNoProxy())...)
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func calling(conn *grpc.ClientConn) client {
	return func() (string, string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		var says metadata.MD
		if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Header(&says)); err != nil {
			return "", "", err
		}
		return says["name"][0], says["caller"][0], nil
	}
}

func proxyless(t testing.TB, bootstrap, target string) client {
	return calling(proxylessChannel(t, bootstrap, target))
}

func proxylessChannel(t testing.TB, bootstrap, target string) *grpc.ClientConn {
	resolver, err := inprocess.Resolver([]byte(bootstrap))
	must.OK(t, err)
	creds, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	must.OK(t, err)
	return channel(t, "xds:///"+target, creds, grpc.WithResolvers(resolver))
}

// reaches waits until one server answers twenty calls in a row.
func (c client) reaches(t testing.TB, want string) {
	t.Helper()
	await.Until(t, patience, "calls to go to "+want, func() error {
		for range 20 {
			if name, _, err := c(); name != want {
				return fmt.Errorf("found %q, %v", name, err)
			}
		}
		return nil
	})
}

// shares waits until every server has answered, and then counts once. A share may be off by
// five standard deviations, which chance does once in two million.
func (c client) shares(t testing.TB, want map[string]float64) {
	t.Helper()
	c.reachesAll(t, slices.Collect(maps.Keys(want))...)
	const calls = 2000
	found := map[string]float64{}
	for range calls {
		name, _, err := c()
		must.OK(t, err)
		found[name] += 1.0 / calls
	}
	for name, share := range found {
		if p := want[name]; math.Abs(share-p) > 5*math.Sqrt(p*(1-p)/calls) {
			t.Fatalf("expected the shares %v, found %.3v", want, found)
		}
	}
}

// losing has each client call, one call at a time, while something is done. Of each at most so
// many may fail.
func losing(t testing.TB, most int, clients map[string]client, do func()) {
	t.Helper()
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	for name, call := range clients {
		callers.Go(func() {
			var failed []error
			for again := true; again; again = wait.For(ctx, 20*time.Millisecond) {
				if _, _, err := call(); err != nil {
					failed = append(failed, err)
				}
			}
			if len(failed) > most {
				t.Errorf("%s: expected at most %d failed calls, found %d, such as %v", name, most, len(failed), failed[most])
			}
		})
	}
	do()
}
