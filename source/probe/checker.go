package probe

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

// DialFunc opens a connection, as [net.Dialer.DialContext] does.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Checker makes single probes. Dial is required.
type Checker struct {
	Dial DialFunc
}

// Once probes the target once, within its check's timeout. A nil error means
// that the endpoint is healthy; an error says why not. If ctx ended it returns
// ctx's error, which says nothing about the endpoint. Nor does an error for which
// [IsInconclusive] is true. Pauses of this process extend the timeout.
func (c *Checker) Once(ctx context.Context, t Target) error {
	if t.IsUDP {
		return c.udp(ctx, t)
	}
	probe, cancel := wait.WithRunningTimeout(ctx, t.Check.Timeout, fmt.Errorf("no answer in %v", t.Check.Timeout))
	defer cancel()
	var dialErr atomic.Pointer[error] // gRPC keeps only the text of a dial error
	var connected atomic.Bool
	dial := c.Dial
	c = &Checker{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if t.ConnectTimeout > 0 && t.ConnectTimeout < t.Check.Timeout {
			var cancel context.CancelFunc
			ctx, cancel = wait.WithRunningTimeout(ctx, t.ConnectTimeout, fmt.Errorf("no answer in %v", t.ConnectTimeout))
			defer cancel()
		}
		wasRejected := func() bool { return false }
		if t.isDefault {
			ctx = context.WithValue(ctx, rejectionKey{}, &wasRejected)
		}
		conn, err := dial(ctx, network, address)
		if wasRejected() && errors.Is(err, syscall.ECONNREFUSED) {
			err = fmt.Errorf("%w: %w", ErrRejected, err)
		}
		if err != nil {
			dialErr.Store(new(cmp.Or(context.Cause(ctx), err)))
			return nil, *dialErr.Load()
		}
		connected.Store(true)
		return conn, nil
	}}
	var err error
	switch t.Check.Asks() {
	case catalog.CheckHTTP:
		err = c.http(probe, t)
	case catalog.CheckTCP:
		err = c.tcp(probe, t)
	case catalog.CheckGRPC:
		err = c.grpc(probe, t)
	default:
		err = fmt.Errorf("check kind %q: expected http, tcp or grpc", t.Check.Asks())
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
		return nil
	case !connected.Load() && dialErr.Load() != nil:
		return *dialErr.Load()
	case probe.Err() != nil:
		err = context.Cause(probe)
	}
	if connected.Load() {
		return answeredError{err}
	}
	return err
}

// answeredError is the failure of a probe that got a connection.
type answeredError struct{ error }

func (e answeredError) Unwrap() error { return e.error }

// HasConnected reports whether a probe got a connection, whatever its result was.
func HasConnected(err error) bool {
	_, answered := errors.AsType[answeredError](err)
	return err == nil || answered
}

// IsInconclusive reports whether a probe failed for a reason on this machine, such as a lack of
// file descriptors, memory or source ports. The endpoint must keep its last known health.
func IsInconclusive(err error) bool { return interfaces.IsLocalError(err) }

// halfOpenKey marks the context of a connection that only tests whether a port is open; see [PrepareSocket].
type halfOpenKey struct{}

// ErrRejected marks a refusal by an ICMP error. A host refuses a connection to a closed TCP port with a reset instead.
var ErrRejected = errors.New("a firewall rejects the connection")

// rejectionKey is the key of a *func() bool in the context of a connection. [PrepareSocket] may replace the function by one that
// reports whether the socket got an ICMP error. It must be called once, after the dial.
type rejectionKey struct{}

func (c *Checker) tcp(ctx context.Context, t Target) error {
	config, err := tlsConfig(&t)
	if err != nil {
		return err
	}
	if config == nil && !t.mayBeProxy {
		ctx = context.WithValue(ctx, halfOpenKey{}, true)
	}
	start := time.Now()
	conn, err := c.Dial(ctx, "tcp", t.Address)
	if err != nil {
		return err
	}
	err = handshake(ctx, conn, config)
	if config == nil && t.mayBeProxy {
		err = staysOpen(conn, time.Since(start), t.Check.Timeout)
	}
	_ = conn.Close() // the connection was the answer
	return err
}

// maxHeader limits the header of an HTTP answer, and maxKeptBody what is read of its body while the connection stays open, in bytes.
const maxHeader, maxKeptBody = 16 << 10, 64 << 10

func (c *Checker) http(ctx context.Context, t Target) error {
	config, err := tlsConfig(&t)
	if err != nil {
		return err
	}
	healthy, err := catalog.ParseStatuses(t.Check.Detail.Status)
	if err != nil {
		return fmt.Errorf("check status: %w", err)
	}
	header, err := headers(t.Check.Detail.Headers)
	if err != nil {
		return err
	}
	path, err := url.ParseRequestURI(t.Check.Path)
	if err != nil {
		return fmt.Errorf("check path: %w", err)
	}
	keep := keeperOf(ctx)
	request := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Host: t.Address, Path: path.Path, RawPath: path.RawPath, RawQuery: path.RawQuery},
		Host: t.Check.Host, Header: header, Close: keep == nil || strings.EqualFold(header.Get("Connection"), "close"),
	}
	socket, err := c.Dial(ctx, "tcp", t.Address)
	if err != nil {
		return err
	}
	conn := socket
	if config != nil {
		conn = tls.Client(socket, config)
	}
	disarm := context.AfterFunc(ctx, func() { _ = socket.Close() })
	answer, err := exchange(conn, request)
	if err == nil && !healthy.Has(answer.StatusCode) {
		err = fmt.Errorf("expected an HTTP status of %s, found %d", healthy, answer.StatusCode)
	}
	if !disarm() || err != nil || request.Close || answer.Close {
		_ = socket.Close()
		return explainTLSError(err)
	}
	keep(func(ctx context.Context) bool {
		defer socket.Close()
		defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
		_, err := io.CopyN(io.Discard, conn, maxKeptBody)
		return err != nil && ctx.Err() == nil
	})
	return nil
}

// exchange sends a request, and reads the header of the response. It follows no redirect.
func exchange(conn net.Conn, request *http.Request) (*http.Response, error) {
	if err := request.Write(conn); err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: conn, N: maxHeader}
	in := bufio.NewReader(limited)
	for {
		answer, err := http.ReadResponse(in, request)
		switch {
		case err != nil && limited.N == 0:
			return nil, fmt.Errorf("the response's headers exceeded %d bytes", maxHeader)
		case err != nil, answer.StatusCode >= http.StatusOK, answer.StatusCode == http.StatusSwitchingProtocols:
			return answer, err
		}
	}
}

// headers reads the lines of a check's headers.
func headers(lines string) (http.Header, error) {
	read, err := textproto.NewReader(bufio.NewReader(strings.NewReader(lines + "\n\n"))).ReadMIMEHeader()
	if err != nil {
		return nil, fmt.Errorf("check headers: %w", err)
	}
	header := http.Header(read)
	if header.Get("User-Agent") == "" {
		header.Set("User-Agent", "federator-probe")
	}
	return header, nil
}

// maxMessage limits a gRPC health answer, in bytes.
const maxMessage = 4 << 10

func (c *Checker) grpc(ctx context.Context, t Target) (err error) {
	config, err := tlsConfig(&t)
	if err != nil {
		return err
	}
	security := insecure.NewCredentials()
	if config != nil {
		security = credentials.NewTLS(config)
	}
	conn, err := grpc.NewClient("passthrough:///"+cmp.Or(t.Check.Host, t.Address),
		grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return c.Dial(ctx, "tcp", t.Address) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)),
		grpc.WithMaxHeaderListSize(maxHeader),
		grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(),
		grpc.WithUserAgent("federator-probe"))
	if err != nil {
		return err
	}
	defer func() {
		keep := keeperOf(ctx)
		if err != nil || keep == nil {
			_ = conn.Close()
			return
		}
		keep(func(ctx context.Context) bool {
			defer conn.Close()
			return conn.WaitForStateChange(ctx, connectivity.Ready)
		})
	}()
	answer, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: t.Check.Service})
	if err != nil {
		return err
	}
	if answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		return fmt.Errorf("expected the gRPC health status SERVING, found %s", answer.Status)
	}
	return nil
}

// NewChecker returns a Checker that dials with the system's network.
func NewChecker() *Checker {
	return &Checker{Dial: (&net.Dialer{KeepAlive: -1, ControlContext: PrepareSocket}).DialContext}
}
