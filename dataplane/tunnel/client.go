package tunnel

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

const (
	// A connection that is quiet for pingAfter is pinged, and closed if no answer comes in the same time.
	pingAfter = 2 * time.Second
	// maxHeader limits the header of a response, and maxReason the body of a refusal, in bytes.
	maxHeader = 16 << 10
	maxReason = 300
)

// ErrDraining is the result of [Client.Ready] for a gateway that is draining.
var ErrDraining = errors.New("the gateway is draining")

// Dialer holds what a replica needs to connect to gateways. All fields are required.
type Dialer struct {
	TLS identity.TLS
	// Guard closes the connections to gateways whose certificate is revoked.
	Guard *identity.Guard
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client sends probes to one gateway. It keeps one HTTP/2 connection, and replaces it when it
// breaks, when the replica has a new certificate, and when the gateway's certificate has expired.
// It is safe for concurrent use.
type Client struct {
	dialer   Dialer
	address  string
	identity string

	lock    chan struct{} // a mutex that a request can stop waiting for; it guards the fields below
	current *connection
	closed  bool
}

// connection is closed when the client and all requests have released it.
type connection struct {
	*http.ClientConn
	users   atomic.Int64
	leaf    *x509.Certificate // the replica's certificate at the time of the handshake
	expires time.Time         // of the gateway's certificate
	untrack func()
}

func (c *connection) release() {
	if c.users.Add(-1) == 0 {
		c.untrack()
		_ = c.Close() // no request is left that could fail
	}
}

// NewClient returns a client for the probe port at address. It accepts only a server with the given
// SPIFFE ID, and connects at the first request.
func (d Dialer) NewClient(address, spiffeID string) *Client {
	return &Client{dialer: d, address: address, identity: spiffeID, lock: make(chan struct{}, 1)}
}

// Close makes further requests fail. The connection ends with the last open tunnel.
func (c *Client) Close() {
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	c.closed = true
	c.dropConnection()
}

// Ready returns nil if the gateway is ready, and [ErrDraining] if it is draining.
func (c *Client) Ready(ctx context.Context) error {
	response, release, err := c.send(ctx, &http.Request{Method: http.MethodGet, URL: &url.URL{Path: ReadyPath}, Header: http.Header{}})
	if err != nil {
		return err
	}
	release()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		return ErrDraining
	}
	return fmt.Errorf("the gateway answered GET %s with status %d", ReadyPath, response.StatusCode)
}

// Path returns nil if the gateway reaches the gateways of a region.
func (c *Client) Path(ctx context.Context, region string) error {
	conn, err := c.connect(ctx, PathAuthority, region, http.Header{})
	if err != nil {
		return err
	}
	return conn.Close()
}

// Dial opens a tunnel to a TCP port of the endpoints in one slot of a set in another network. ctx
// limits only the time to open it.
func (c *Client) Dial(ctx context.Context, region string, to catalog.LaneTarget) (net.Conn, error) {
	header := http.Header{}
	header.Set(SlotHeader, strconv.Itoa(int(to.Slot)))
	return c.connect(ctx, Authority(to.SetKey, to.Port), region, header)
}

func (c *Client) connect(ctx context.Context, authority, region string, header http.Header) (net.Conn, error) {
	header.Set(RegionHeader, region)
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	upload, body := net.Pipe()
	response, release, err := c.send(lifetime, &http.Request{Method: http.MethodConnect, URL: &url.URL{}, Host: authority, Header: header, Body: body, ContentLength: -1})
	if err == nil && response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, maxReason)) // the status alone is also an answer
		release()
		err = fmt.Errorf("the gateway could not open a tunnel to region %s: status %d %q", region, response.StatusCode, reason)
	}
	if err != nil {
		cancel()
		_ = upload.Close()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, err
	}
	return newStream(upload, response.Body, func() { cancel(); release() }), nil
}

// send makes a request. Unless it fails, the caller must call release, which closes the response.
func (c *Client) send(ctx context.Context, request *http.Request) (response *http.Response, release func(), err error) {
	conn, err := c.acquire(ctx)
	if err != nil {
		return nil, nil, err
	}
	request.URL.Scheme = "https"
	request.URL.Host = c.address
	request.Header.Set("User-Agent", "federator-probe")
	if response, err = conn.RoundTrip(request.WithContext(ctx)); err != nil {
		conn.release()
		return nil, nil, err
	}
	return response, func() {
		_ = response.Body.Close() // the rest of the response is not needed
		conn.release()
	}, nil
}

// acquire returns a connection on which one request is reserved.
func (c *Client) acquire(ctx context.Context) (*connection, error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.closed {
		return nil, net.ErrClosed
	}
	own := c.dialer.TLS
	if conn := c.current; conn == nil || !conn.leaf.Equal(own.Source.Leaf()) || own.Now().After(conn.expires) || conn.Reserve() != nil {
		c.dropConnection()
		next, err := c.open(ctx)
		if err != nil {
			return nil, err
		}
		c.current = next
	}
	c.current.users.Add(1)
	return c.current, nil
}

func (c *Client) dropConnection() {
	if c.current != nil {
		c.current.release()
		c.current = nil
	}
}

func (c *Client) open(ctx context.Context) (*connection, error) {
	want, err := identity.ParseIDString(c.identity)
	if err != nil {
		return nil, fmt.Errorf("the registered identity of the gateway: %w", err)
	}
	conn := &connection{leaf: c.dialer.TLS.Source.Leaf()}
	raw, err := c.dialer.Dial(ctx, "tcp", c.address)
	if err != nil {
		return nil, err
	}
	secure := tls.Client(raw, c.dialer.TLS.Client("h2", identity.AllowID(want)))
	transport := &http.Transport{
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return secure, nil },
		Protocols:      new(http.Protocols), HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingAfter},
		DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
	}
	transport.Protocols.SetHTTP2(true)
	if err = secure.HandshakeContext(ctx); err == nil {
		conn.ClientConn, err = transport.NewClientConn(ctx, "https", c.address)
	}
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("connect to %s: %w", c.address, err)
	}
	state := secure.ConnectionState()
	conn.expires, conn.untrack = state.PeerCertificates[0].NotAfter, c.dialer.Guard.Track(raw, state)
	conn.users.Add(1)
	return conn, nil
}

// stream is an open CONNECT request as a [net.Conn]. Each direction has its own pipe, which
// provides the deadlines. With a shared pipe, the end of the request would discard unread data.
type stream struct {
	net.Conn // the download
	upload   net.Conn
	end      func()
}

// newStream takes the pipe to the request's body, and the response's body. end must make reads of the latter fail.
func newStream(upload net.Conn, response io.Reader, end func()) net.Conn {
	download, feed := net.Pipe()
	go func() {
		_, _ = io.Copy(feed, response) // the reader sees any failure as the end of the connection
		_ = feed.Close()
	}()
	return &stream{Conn: download, upload: upload, end: sync.OnceFunc(end)}
}

func (s *stream) Write(p []byte) (int, error) { return s.upload.Write(p) }

func (s *stream) SetWriteDeadline(t time.Time) error { return s.upload.SetWriteDeadline(t) }

func (s *stream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

func (s *stream) Close() error {
	s.end()
	return errors.Join(s.Conn.Close(), s.upload.Close())
}
