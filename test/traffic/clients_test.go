//go:build e2e

package traffic

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/inprocess"
)

// defaultPath is the path of a request that names none. It is also a valid gRPC method.
const defaultPath = "/test.Echo/Call"

// request is an HTTP request or a gRPC call. The zero value is valid.
type request struct {
	method  string // only for HTTP; the default is GET
	path    string // sent as it is written; for gRPC it is /SERVICE/METHOD
	header  map[string]string
	timeout time.Duration
}

// response is the outcome of a request. Its echo is zero unless a server sent one.
type response struct {
	echo
	status int        // of HTTP; zero for gRPC and for a failed connection
	code   codes.Code // of gRPC
	header http.Header
	body   string
	// err is nil for the status 200 or OK.
	err error
}

// client sends requests to one service.
type client struct {
	s    *scenario
	kind string
	// conn is nil for HTTP.
	conn *grpc.ClientConn
	// node is the name of a proxyless client in "federator xds clients".
	node string
	send func(context.Context, request) response
}

// call sends one request. It is safe for concurrent use.
func (c *client) call(r request) response {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(r.timeout, 30*time.Second))
	defer cancel()
	r.path = cmp.Or(r.path, defaultPath)
	out := c.send(ctx, r)
	_ = json.Unmarshal([]byte(out.body), &out.echo) // Envoy's own responses have no echo
	return out
}

// grpcClient returns a proxyless grpc-go client of a service, which runs as an account in a region.
func (s *scenario) grpcClient(region, account, service string, bootstrapFlags ...string) *client {
	s.Helper()
	bootstrap, node := s.bootstrap(region, account, bootstrapFlags...)
	resolver, err := inprocess.Resolver([]byte(bootstrap))
	must.OK(s, err)
	creds, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	must.OK(s, err)
	c := s.dialGRPC("grpc-go", "xds:///"+s.host(service), grpc.WithTransportCredentials(creds), grpc.WithResolvers(resolver))
	c.node = node
	return c
}

func (s *scenario) dialGRPC(kind, target string, options ...grpc.DialOption) *client {
	s.Helper()
	conn, err := grpc.NewClient(target, append(options, grpc.WithNoProxy())...)
	must.OK(s, err)
	s.Cleanup(func() { _ = conn.Close() })
	return &client{s: s, kind: kind, conn: conn, send: func(ctx context.Context, r request) response {
		var header metadata.MD
		var body wrapperspb.BytesValue
		err := conn.Invoke(metadata.NewOutgoingContext(ctx, metadata.New(r.header)), r.path, &wrapperspb.BytesValue{}, &body, grpc.Header(&header))
		return response{code: status.Code(err), header: asHeader(header), body: string(body.GetValue()), err: err}
	}}
}

// httpClient sends HTTP/1.1 requests for a host to an address. It follows no redirect.
func (s *scenario) httpClient(address, host string) *client {
	return s.transportClient("HTTP", &http.Transport{MaxIdleConnsPerHost: 16, DisableCompression: true}, address, host)
}

// http2Client is like [scenario.httpClient] for HTTP/2 in plaintext.
func (s *scenario) http2Client(address, host string) *client {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return s.transportClient("HTTP/2", transport, address, host)
}

func (s *scenario) transportClient(kind string, transport *http.Transport, address, host string) *client {
	s.Cleanup(transport.CloseIdleConnections)
	return &client{s: s, kind: kind, send: func(ctx context.Context, r request) response {
		out, err := http.NewRequestWithContext(ctx, r.method, "http://"+address, nil)
		if err != nil {
			return response{err: err}
		}
		out.Host, out.URL.Opaque = host, r.path
		if len(r.path) > 1 && r.path[1] == '/' { // net/http would take it for a host
			out.URL.Opaque = "//" + host + r.path
		}
		for name, value := range r.header {
			out.Header.Set(name, value)
		}
		answer, err := transport.RoundTrip(out)
		if err != nil {
			return response{err: err}
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err == nil && answer.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d: %.200s", answer.StatusCode, body)
		}
		return response{status: answer.StatusCode, header: answer.Header, body: string(body), err: err}
	}}
}

// clients returns a proxyless grpc-go client of a service, and an HTTP client through a new Envoy.
func (s *scenario) clients(region, account, service string) []*client {
	s.Helper()
	return []*client{s.grpcClient(region, account, service), s.envoy(region, account).http(service)}
}

// await repeats a request until its response is accepted, and returns that response.
func (c *client) await(r request, what string, accept func(response) bool) (last response) {
	c.s.Helper()
	await.Until(c.s, patience, fmt.Sprintf("%s: %+v to get %s", c.kind, r, what), func() error {
		if last = c.call(r); !accept(last) {
			return fmt.Errorf("found %+v", last)
		}
		return nil
	})
	return last
}

// reaches waits until one server answers a request twenty times in a row, and returns the last response.
func (c *client) reaches(r request, server string) (last response) {
	c.s.Helper()
	await.Until(c.s, patience, fmt.Sprintf("%s: %+v to reach %s", c.kind, r, server), func() error {
		for range 20 {
			if last = c.call(r); last.err != nil || last.Server != server {
				return fmt.Errorf("found the server %q and the error %v", last.Server, last.err)
			}
		}
		return nil
	})
	return last
}

// failed is the key of failed requests in [client.awaitShares].
const failed = "(failed)"

// awaitShares waits until 400 requests are divided among the servers as expected, within four
// standard deviations. That is at most 0.1, so compare shares that differ by 0.25 or more.
func (c *client) awaitShares(r request, want map[string]float64) {
	c.s.Helper()
	const calls = 400
	await.Until(c.s, patience, fmt.Sprintf("%s: %+v to have the shares %v", c.kind, r, want), func() error {
		found := map[string]float64{}
		for range calls {
			answer := c.call(r)
			if answer.err != nil {
				answer.Server = failed
			}
			found[answer.Server] += 1.0 / calls
			if want[answer.Server] == 0 {
				return fmt.Errorf("found the server %q and the error %v", answer.Server, answer.err)
			}
		}
		for server, p := range want {
			if math.Abs(found[server]-p) > 4*math.Sqrt(p*(1-p)/calls)+1e-9 {
				return fmt.Errorf("found %.2v", found)
			}
		}
		return nil
	})
}

// load repeats a request with a pause after each, until stop is called or the test ends. stop
// returns the number of requests and the errors.
func (c *client) load(r request, pause time.Duration) (stop func() (sent int, errs []error)) {
	ctx, cancel := context.WithCancel(c.s.Context())
	var running sync.WaitGroup
	var sent int
	var errs []error
	running.Go(func() {
		for again := true; again; again = wait.For(ctx, pause) {
			sent++
			if err := c.call(r).err; err != nil {
				errs = append(errs, err)
			}
		}
	})
	c.s.Cleanup(running.Wait)
	return func() (int, []error) {
		cancel()
		running.Wait()
		return sent, errs
	}
}
