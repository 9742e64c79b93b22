//go:build e2e

package rollouts

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds" // for the scheme xds

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/must"
)

// clientRole is the client of the region that its argument names.
var clientRole = world.Role{Name: "client", Run: callForever}

func TestMain(m *testing.M) { world.Main(m, clientRole) }

// callForever sends its region as the service of a health check, until it is killed.
func callForever(args []string) error {
	region := args[0]
	conn, err := grpc.NewClient("xds:///checkout.shop", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	for range time.Tick(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, _ = healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: region}) // the servers keep the record
		cancel()
	}
	return nil
}

// calls records which versions the clients of each region reach.
type calls struct {
	mu      sync.Mutex
	reached map[string][]string
	// failing is the region whose clients get errors from checkout-v2.
	failing string
}

func (c *calls) fail(region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failing = region
}

// since returns the versions that a region's calls have reached, after the first n.
func (c *calls) since(region string, n int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached[region][n:]
}

type server struct {
	healthpb.UnimplementedHealthServer
	*calls
	version string
}

func (s server) Check(_ context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached[r.GetService()] = append(s.reached[r.GetService()], s.version)
	if s.version == next && s.failing == r.GetService() {
		return nil, status.Error(codes.Internal, "a bad version")
	}
	return &healthpb.HealthCheckResponse{}, nil
}

// deploy starts both versions and a client in a region, each on a host of its own.
func (l *lab) deploy(region string) {
	for _, version := range []string{stable, next} {
		h := l.Machine(region, version)
		listener, err := h.Listen("tcp", h.Address()+":8080")
		must.OK(l, err)
		rpc := grpc.NewServer()
		healthpb.RegisterHealthServer(rpc, server{calls: l.calls, version: version})
		go rpc.Serve(listener)
		l.Cleanup(rpc.Stop)
		l.Admin(region, "apply", "-f", l.Write(region+version+".yaml", fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: StaticService,
  metadata: {name: %s, namespace: shop}, spec: {ports: [{name: grpc, port: 8080}], endpoints: [{address: %s}]}}`, version, h.Address())))
	}
	m := l.Machine(region, "client")
	bootstrap := l.Admin(region, "xds", "bootstrap", "--svid", m.SVID("shop/frontend"), "--node", region)
	client := m.Command(world.Self(clientRole, region)...)
	client.Env = append(client.Env, "GRPC_XDS_BOOTSTRAP_CONFIG="+bootstrap)
	m.Launch("client", client)
}
