//go:build e2e

package networks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/xds"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/must"
)

const (
	// A call takes several intervals, so every flow has calls in flight at all times.
	callInterval = 25 * time.Millisecond
	callDuration = 100 * time.Millisecond
	callTimeout  = 20 * time.Second

	sidecarAddress = "127.0.0.1:15001"
	// secret is the body of every plaintext HTTP response.
	secret = "a response that must not be readable between the networks"
)

func TestMain(m *testing.M) { world.Main(m, serversRole, clientRole) }

// serversRole has a region and the addresses of its pods as arguments.
var serversRole = world.Role{Name: "servers", Run: func(args []string) error {
	for _, address := range args[1:] {
		(&pod{region: args[0], address: address}).serve()
	}
	select {}
}}

// clientRole has the names of flows as arguments.
var clientRole = world.Role{Name: "client", Run: func(names []string) error {
	for _, name := range names {
		go callForever(name)
	}
	select {}
}}

// pod answers every call with its region, its address and the caller's SPIFFE ID.
type pod struct {
	healthpb.UnimplementedHealthServer
	region, address string
	unhealthy       atomic.Bool
}

// serve starts a gRPC server that follows xDS on port 9000, a plain one on 9001, and HTTP on 8080.
func (p *pod) serve() {
	creds := must.Get(xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()}))
	managed, plain := must.Get(xds.NewGRPCServer(grpc.Creds(creds))), grpc.NewServer()
	healthpb.RegisterHealthServer(managed, p)
	healthpb.RegisterHealthServer(plain, p)
	web := &http.Server{Handler: p, ReadHeaderTimeout: callTimeout}
	for port, serve := range map[string]func(net.Listener) error{"9000": managed.Serve, "9001": plain.Serve, "8080": web.Serve} {
		listener := must.Get(net.Listen("tcp", net.JoinHostPort(p.address, port)))
		go func() { log.Fatal(serve(listener)) }()
	}
}

func (p *pod) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	header := metadata.Pairs("region", p.region, "pod", p.address)
	if from, ok := peer.FromContext(ctx); ok {
		if info, ok := from.AuthInfo.(credentials.TLSInfo); ok && info.SPIFFEID != nil {
			header.Set("caller", info.SPIFFEID.String())
		}
	}
	time.Sleep(callDuration)
	return &healthpb.HealthCheckResponse{}, grpc.SetHeader(ctx, header)
}

func (p *pod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/fail", "/recover":
		p.unhealthy.Store(r.URL.Path == "/fail")
	case "/healthz":
		if p.unhealthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	default:
		time.Sleep(callDuration)
		w.Header().Set("region", p.region)
		w.Header().Set("pod", p.address)
		_, _ = io.WriteString(w, secret) // the client checks it
	}
}

var stdout sync.Mutex

// callForever starts calls at a fixed rate, whether or not earlier ones have ended, and prints their
// results. The name is CLIENT:SERVICE. The client never retries a call.
func callForever(name string) {
	invoke := invoker(name)
	ticks := time.Tick(callInterval)
	for number := 0; ; number++ {
		<-ticks
		c := call{Flow: name, Number: number, Started: time.Now()}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			header, err := invoke(ctx)
			if err != nil {
				c.Error = err.Error()
			} else {
				c.Region, c.Pod, c.Caller = header("region"), header("pod"), header("caller")
			}
			stdout.Lock()
			defer stdout.Unlock()
			fmt.Printf("%s\n", must.Get(json.Marshal(c)))
		}()
	}
}

type invokeFunc func(context.Context) (header func(string) string, err error)

func invoker(name string) invokeFunc {
	client, service, _ := strings.Cut(name, ":")
	host := service + ".shop"
	switch client {
	case "grpc":
		creds := must.Get(xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()}))
		return grpcInvoker("xds:///"+host, grpc.WithTransportCredentials(creds))
	case "envoy-grpc":
		return grpcInvoker("passthrough:///"+sidecarAddress, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(host+":9000"))
	default:
		return httpInvoker(host)
	}
}

// grpcInvoker makes all calls on one channel.
func grpcInvoker(target string, options ...grpc.DialOption) invokeFunc {
	client := healthpb.NewHealthClient(must.Get(grpc.NewClient(target, append(options, grpc.WithNoProxy())...)))
	return func(ctx context.Context) (func(string) string, error) {
		var header metadata.MD
		_, err := client.Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Header(&header))
		return func(key string) string { return strings.Join(header.Get(key), ",") }, err
	}
}

// httpInvoker sends POST requests, which Go's client does not repeat on a new connection.
func httpInvoker(host string) invokeFunc {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	return func(ctx context.Context) (func(string) string, error) {
		request := must.Get(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+sidecarAddress, nil))
		request.Host = host
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); string(body) != secret {
			return nil, errors.Join(fmt.Errorf("%s: %s", response.Status, body), err)
		}
		return response.Header.Get, nil
	}
}
