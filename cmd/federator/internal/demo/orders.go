package demo

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcxds "google.golang.org/grpc/xds"

	"github.com/federator/federator/xds/inprocess"
)

// ordersService is the demo's only service whose server follows xDS, and so enforces mTLS and access policies.
const ordersService = "shop/orders"

const ordersGuide = `
Require mTLS for shop/orders, whose gRPC server follows xDS, and see who may call it:
  federator mtls require shop/orders
  federator resolve shop/orders --as shop/frontend
`

// ordersStartLimit is how long the demo waits for the servers of [ordersService] before it prints the commands to try.
const ordersStartLimit = 30 * time.Second

// awaitOrders waits until the server of each region has started, and says so if that takes too long.
func (l *Lab) awaitOrders(ctx context.Context, started <-chan struct{}) {
	limit := time.After(ordersStartLimit)
	for range sites() {
		select {
		case <-started:
		case <-ctx.Done():
			return
		case <-limit:
			l.Say("not all servers of %s have started after %v; going on without them", ordersService, ordersStartLimit)
			return
		}
	}
}

// serveOrders publishes and serves [ordersService] in one region until ctx ends. It calls configured after each answer of xDS
// that starts or stops the server.
func (l *Lab) serveOrders(ctx context.Context, s site, configured func()) error {
	ip := fmt.Sprintf("127.10.%d.71", s.number)
	_, port, _ := strings.Cut(l.endpointsIn(s.region, "")[0].Address, ":") // all demo endpoints use the same port
	path := filepath.Join(l.dir, s.region, "orders.yaml")
	if err := os.WriteFile(path, staticService("orders", "grpc", port, ip), 0o600); err != nil {
		return err
	}
	if _, ok := l.retryInRegion(ctx, s.region, "apply", "-f", path); !ok { // ctx has ended
		return nil
	}
	return l.asWorkload(ctx, s.region, ordersService, func(bootstrap []byte) error {
		return l.serveWithEndpoints(ctx, s.region, net.JoinHostPort(ip, port), func(ctx context.Context, listener net.Listener) error {
			return runOrdersServer(ctx, listener, bootstrap, configured)
		})
	})
}

func runOrdersServer(ctx context.Context, listener net.Listener, bootstrap []byte, configured func()) error {
	credentials, err := xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	onChange := grpcxds.ServingModeCallback(func(net.Addr, grpcxds.ServingModeChangeArgs) { configured() })
	withBootstrap := grpcxds.BootstrapContentsForTesting(inprocess.Bootstrap(bootstrap)) // one process runs all three servers
	server, err := grpcxds.NewGRPCServer(grpc.Creds(credentials), onChange, withBootstrap)
	if err != nil {
		return err
	}
	defer server.Stop()
	healthpb.RegisterHealthServer(server, health.NewServer())
	defer context.AfterFunc(ctx, server.Stop)()
	return server.Serve(listener)
}

// staticService returns the object of a service in shop with one endpoint, whose identity has the service's name.
func staticService(name, protocol, port, ip string) []byte {
	const object = `apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {name: %[1]s, namespace: shop}
spec:
  identities: [shop/%[1]s]
  ports: [{name: %[2]s, port: %[3]s}]
  endpoints: [{address: %[4]s, zone: a}]
`
	return fmt.Appendf(nil, object, name, protocol, port, ip)
}
