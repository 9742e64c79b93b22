package testrequests

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/internal/ownconn"
	"github.com/federator/federator/signals"
)

const (
	defaultTimeout = 2 * time.Second
	// maxBody is how much of a response is read, and maxGreeting how much of a connection without a request.
	maxBody     = 1 << 20
	maxGreeting = 4 << 10
	userAgent   = "federator-drill"
)

// failure is an error whose text is fit for a report, because it quotes nothing that a server has sent.
type failure string

func (f failure) Error() string { return string(f) }

// Try sends a service's test request to one endpoint. It returns why that failed, or "".
func Try(ctx context.Context, address netip.AddrPort, service catalog.ServiceName, r *catalog.TestRequest) string {
	if err := send(ctx, address, service, r); err != nil {
		return describe(err)
	}
	return ""
}

// send makes a request on a new connection, and returns an error unless it succeeds.
func send(ctx context.Context, address netip.AddrPort, service catalog.ServiceName, r *catalog.TestRequest) error {
	timeout := defaultTimeout
	if r.Timeout != nil {
		timeout = time.Duration(*r.Timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	scheme := "http"
	if r.TLS {
		scheme = "https"
	}
	host := service.Name + "." + service.Namespace + ".svc.clusterset.local"
	if r.Path == "" {
		return connect(ctx, address, host, r)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s://%s:%d%s", scheme, host, r.Port, r.Path), nil)
	if err != nil || request.URL.Hostname() != host {
		return failure("testRequest.path is invalid")
	}
	request.Header.Set("User-Agent", userAgent)
	transport := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { // the transport's own context outlives the request
			return dial(ctx, address)
		},
		TLSClientConfig:        &tls.Config{InsecureSkipVerify: true}, // the request has no secret, and the service may have any CA
		TLSHandshakeTimeout:    timeout,
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: 64 << 10,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return failure(fmt.Sprintf("the server answered with the status %d", response.StatusCode))
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return failure(signals.BrokenResponse.Meaning())
	case !bytes.Contains(body, []byte(r.Contains)):
		return failure("the response lacks the text of testRequest.contains")
	}
	return nil
}

// connect opens a TCP connection, and sends nothing but a TLS handshake. It waits for a greeting only if the request names one.
func connect(ctx context.Context, address netip.AddrPort, host string, r *catalog.TestRequest) error {
	conn, err := dial(ctx, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if r.TLS {
		secured := tls.Client(conn, &tls.Config{ServerName: host, InsecureSkipVerify: true}) // as in send
		defer secured.Close()
		if err := secured.HandshakeContext(ctx); err != nil {
			return err
		}
		conn = secured
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	greeting := make([]byte, 0, maxGreeting)
	for !bytes.Contains(greeting, []byte(r.Contains)) {
		n, err := conn.Read(greeting[len(greeting):maxGreeting])
		greeting = greeting[:len(greeting)+n]
		switch {
		case bytes.Contains(greeting, []byte(r.Contains)):
		case len(greeting) == maxGreeting || err != nil && len(greeting) > 0:
			return failure("the greeting lacks the text of testRequest.contains")
		case err != nil:
			return err
		}
	}
	return nil
}

// dial opens a connection that machines do not count as a call.
func dial(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
	if simulated := sockets.From(ctx); simulated != nil {
		return simulated.DialContext(ctx, "tcp", address.String())
	}
	return (&net.Dialer{ControlContext: ownconn.Mark}).DialContext(ctx, "tcp", address.String())
}

// describe returns one of a few texts for an error, so that equal failures are counted together.
func describe(err error) string {
	if known, ok := errors.AsType[failure](err); ok {
		return string(known)
	}
	timeout, isNetError := errors.AsType[net.Error](err)
	switch {
	case isNetError && timeout.Timeout():
		return "no complete answer came within the timeout"
	case errors.Is(err, syscall.ECONNREFUSED):
		return signals.ConnectionRefused.Meaning()
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return signals.ConnectFailed.Meaning()
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return signals.Reset.Meaning()
	}
	return "the server's answer was not HTTP, or the TLS handshake failed"
}
