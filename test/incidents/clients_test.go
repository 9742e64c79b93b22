//go:build e2e

package incidents

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/xds/inprocess"
)

// get calls a path of the row's service through the sidecar of the frontend.
func (s *fixture) get(path string) load.Call {
	return s.frontend.Get(world.URL(s.service, port) + path)
}

// visit calls the row's host name at a gateway.
func (s *fixture) visit(gateway *world.Machine, header http.Header) load.Call {
	return s.request(s.visitor, http.MethodGet, gateway.URL(gatewayPort), s.name+".example", header)
}

// request fails unless the status is 200, and a status of gRPC-Web is OK.
func (s *fixture) request(from fleet.Dialer, method, url, host string, header http.Header) load.Call {
	transport := &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}
	return world.Request(&http.Client{Transport: withHeader{transport, header}}, method, url, host)
}

type withHeader struct {
	next   http.RoundTripper
	header http.Header
}

func (t withHeader) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	for name, values := range t.header {
		r.Header[name] = values
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if code := response.Header.Get("Grpc-Status"); code != "" && code != "0" {
		return nil, errors.Join(fmt.Errorf("gRPC status %s", code), response.Body.Close())
	}
	return response, nil
}

func (s *fixture) hostPort() string { return strings.TrimPrefix(world.URL(s.service, port), "http://") }

// connect reads the greeting of the row's TCP service through the sidecar of the frontend. It lets the server close first,
// because only then is the count of silent connections exact.
func (s *fixture) connect() load.Call {
	return func(ctx context.Context) (string, error) {
		conn, err := s.frontend.DialContext(ctx, "tcp", s.hostPort())
		if err != nil {
			return "", err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		greeting, err := io.ReadAll(conn)
		if len(greeting) == 0 {
			return "", errors.Join(errors.New("closed without a greeting"), err)
		}
		return string(greeting), err
	}
}

// grpcThroughSidecar calls the row's service as an ordinary gRPC program does.
func (s *fixture) grpcThroughSidecar() load.Call {
	s.Helper()
	return s.grpcCall("passthrough:///"+s.hostPort(), s.frontend, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// proxyless calls the row's service with the xDS client of grpc-go, as shop/batch.
func (s *fixture) proxyless() load.Call {
	s.Helper()
	client := s.machine()
	bootstrap := s.Admin("west", "xds", "bootstrap", "--svid", client.SVID("shop/batch"))
	process := client.Launch("grpc-client", client.Command(world.Self(proxylessClient, s.File("bootstrap.json", bootstrap), s.name)...))
	process.AwaitOutput("listening")
	return client.Get(client.URL(port))
}

// proxylessClient makes one gRPC call for each HTTP request that it gets. Its arguments are a bootstrap file and a service of shop.
var proxylessClient = world.Role{Name: "proxyless-client", Run: func(args []string) error {
	bootstrap, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	resolver, err := inprocess.Resolver(bootstrap)
	if err != nil {
		return err
	}
	credentials, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient("xds:///"+args[1]+".shop", grpc.WithResolvers(resolver), grpc.WithTransportCredentials(credentials))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", fmt.Sprint(":", port))
	if err != nil {
		return err
	}
	fmt.Println("listening")
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, err := checkHealth(conn)(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		fmt.Fprint(w, answer)
	}))
}}

func (s *fixture) grpcCall(target string, from fleet.Dialer, options ...grpc.DialOption) load.Call {
	s.Helper()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return from.DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient(target, append(options, grpc.WithContextDialer(dial))...)
	s.Must(err)
	s.Cleanup(func() { _ = conn.Close() })
	return checkHealth(conn)
}

func checkHealth(conn *grpc.ClientConn) load.Call {
	return func(ctx context.Context) (string, error) {
		_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
		return "ok", err
	}
}

// byDNS looks the row's service up and calls the first address, as a program without a sidecar does.
func (s *fixture) byDNS() load.Call {
	return func(ctx context.Context) (string, error) {
		addresses, err := fleet.LookupFrom(s.visitor, s.replica.DNS, fleet.ServiceName(s.service))
		if err != nil || len(addresses) == 0 {
			return "", errors.Join(errors.New("the name has no address"), err)
		}
		return s.visitor.Get(fmt.Sprintf("http://%s:%d", addresses[0], port))(ctx)
	}
}
