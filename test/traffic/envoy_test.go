//go:build e2e

package traffic

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/support/envoy"
)

// envoyProxy is a running Envoy.
type envoyProxy struct {
	*envoy.Process
	s *scenario
	// node is its name in "federator xds clients".
	node string
	// address is its port for HTTP and gRPC, or that of --serve.
	address      string
	adminAddress string
}

// envoy starts an Envoy for the clients in a region, which runs as an account and reaches the
// services of the scenario's namespace. flags are more flags of "federator xds bootstrap".
func (s *scenario) envoy(region, account string, flags ...string) *envoyProxy {
	s.Helper()
	address := s.local.Address() + ":15001"
	return s.startEnvoy(region, account, address, append([]string{"--listen", address, "--service", "$NS/*"}, flags...)...)
}

// startEnvoy returns when Envoy listens at an address.
func (s *scenario) startEnvoy(region, account, address string, flags ...string) *envoyProxy {
	s.Helper()
	e := &envoyProxy{s: s, address: address, adminAddress: s.local.Address() + ":15000"}
	var config string
	if !slices.Contains(flags, "--admin") {
		flags = slices.Concat(flags, []string{"--admin", e.adminAddress})
	}
	config, e.node = s.bootstrap(region, account, append([]string{"--envoy"}, flags...)...)
	e.Process = envoy.Start(s, envoy.Options{
		Name:      e.node,
		Bootstrap: config,
		Flags:     append(envoyprocess.Flags(), "--file-flush-interval-msec", "100"),
	})
	e.AwaitListening(address)
	return e
}

// http returns a client that sends HTTP/1.1 requests to a service through Envoy.
func (e *envoyProxy) http(service string) *client {
	return e.s.httpClient(e.address, e.s.host(service))
}

// grpc returns a client that sends gRPC calls to a service through Envoy.
func (e *envoyProxy) grpc(service string) *client {
	e.s.Helper()
	return e.s.dialGRPC("gRPC through Envoy", e.address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(e.s.host(service)))
}
