package lease

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/token"
)

const (
	// dialTimeout limits the TCP handshake, and greetTimeout everything up to the first report.
	dialTimeout  = 2 * time.Second
	greetTimeout = 8 * time.Second
	// The pause after a failure at all addresses doubles from firstPause to maxPause. Jitter adds up to as much again.
	firstPause = 100 * time.Millisecond
	maxPause   = 2 * time.Second
	// busyPause is the longest pause after a replica has dropped the handshake, as it does when thousands of machines
	// connect at once. Trying sooner, or at the other replicas, would only add to the load. Every busyRounds times the
	// client does try the others, because a load balancer without a backend looks the same.
	busyPause  = 8 * time.Second
	busyRounds = 4
	// refusedPause replaces that pause after a permanent refusal.
	refusedPause = 15 * time.Second
	// logEvery is how often a failure that continues is logged, and the pins are refreshed.
	logEvery = time.Minute
)

// errUnknownRoot means that a server's certificate does not lead to a pinned root.
var errUnknownRoot = errors.New("the server could not prove that it belongs to the machine's federation")

// errBusy means that a server accepted the connection, and closed it during the TLS handshake.
var errBusy = errors.New("the replica closed the connection during the handshake; it may be busy")

// connection is one that a health owner has accepted.
type connection struct {
	*tls.Conn
	address string
	frames  Reader
	welcome Report
}

// Run keeps the client connected until ctx ends, and then returns nil. It withdraws nothing: the leases
// end a few seconds later. To withdraw at once, call [Client.Set] and [Client.Wait] first.
func (c *Client) Run(ctx context.Context) error {
	var pause time.Duration
	var logged, refreshed time.Time
	for round := 1; ; round++ {
		conn, err := c.connect(ctx, round%busyRounds == 0)
		if err == nil {
			if !logged.IsZero() {
				c.config.Log.Info("connected to a replica", "peer", conn.address)
			}
			logged = time.Time{}
			refreshed = time.Time{} // an unknown root after this connection is a new one
			began := time.Now()
			c.noteConnection(conn.welcome.TTL, nil)
			err = fmt.Errorf("the connection to the replica at %s ended: %w", conn.address, c.serve(ctx, conn))
			if time.Since(began) > RenewEvery {
				pause = 0
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		c.noteConnection(0, err)
		if pause > 0 && time.Since(logged) >= logEvery {
			logged = time.Now()
			c.config.Log.Warn("could not reach the replica that keeps the leases; trying again", "error", err)
		}
		if errors.Is(err, errUnknownRoot) && c.config.Refresh != nil && time.Since(refreshed) >= logEvery {
			refreshed = time.Now()
			if err := c.config.Refresh(ctx); err != nil {
				c.config.Log.Warn("could not update the pinned roots", "error", err)
			}
		}
		pause = wait.Backoff(pause, firstPause, maxPause)
		if isPermanent(err) {
			pause = refusedPause
		}
		jitter := pause
		if errors.Is(err, errBusy) {
			jitter = busyPause - maxPause
			pause = maxPause
		}
		if !wait.For(ctx, pause+rand.N(jitter)) {
			return nil
		}
	}
}

func isPermanent(err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.Permanent
}

// connect tries each address once, and follows redirects. It stops at a busy replica unless tryAll is true.
func (c *Client) connect(ctx context.Context, tryAll bool) (*connection, error) {
	queue := slices.Concat(c.known, c.config.Machine.Replicas().Addresses)
	tried := map[string]bool{}
	var errs []error
	for len(queue) > 0 && len(tried) < 4*token.MaxAddresses && ctx.Err() == nil {
		address := queue[0]
		queue = queue[1:]
		if tried[address] {
			continue
		}
		tried[address] = true
		conn, err := c.greet(ctx, address)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
			if errors.Is(err, errBusy) && !tryAll {
				break
			}
			continue
		}
		answer := &conn.welcome
		if answer.Refusal == nil {
			c.learn(address, answer.Replicas)
			return conn, nil
		}
		_ = conn.Close()
		if answer.Refusal.Permanent {
			return nil, answer.Refusal
		}
		errs = append(errs, fmt.Errorf("%s: %w", address, answer.Refusal))
		if answer.Owner != "" {
			c.learn(answer.Owner, append(answer.Replicas, address))
			queue = slices.Insert(queue, 0, answer.Owner)
		}
	}
	if len(errs) == 0 {
		return nil, errors.New("the address of no replica is known; redeem a new token")
	}
	return nil, joinInOneLine(errs)
}

func joinInOneLine(errs []error) error {
	joined := errs[0]
	for _, err := range errs[1:] {
		joined = fmt.Errorf("%w; %w", joined, err)
	}
	return joined
}

// learn stores the addresses of the replicas. The one to try first need not be among them, as that of a load balancer is not.
func (c *Client) learn(first string, others []string) {
	if len(others) == 0 {
		others = c.known
	}
	known := []string{first}
	for _, address := range others {
		if len(known) < token.MaxAddresses && !slices.Contains(known, address) {
			known = append(known, address)
		}
	}
	if slices.Equal(known, c.known) {
		return
	}
	c.known = known
	if c.config.Learned != nil {
		c.config.Learned(slices.Clone(known))
	}
}

// greet verifies the replica at an address, proves the machine's key, and reads the answer.
func (c *Client) greet(ctx context.Context, address string) (*connection, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := c.config.Dial(dialing, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w; check that the replica runs, and that firewalls allow TCP to its peer port", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	conn := &connection{Conn: tls.Client(raw, c.tlsConfig()), address: address}
	conn.frames.From = conn.Conn
	if err := c.sayHello(conn); err != nil {
		_ = raw.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Client) sayHello(conn *connection) error {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return err
	}
	if err := conn.Handshake(); err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
			return fmt.Errorf("the replica does not accept registrations (%w); upgrade every replica of the region to this release", err)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
			return errBusy
		}
		return err
	}
	challenge, err := Challenge(conn.ConnectionState())
	if err != nil {
		return err
	}
	proof, err := c.config.Machine.Prove(challenge)
	if err != nil {
		return err
	}
	if err := Write(conn, Hello{Proof: proof, Instance: c.instance, Watch: c.watches}); err != nil {
		return err
	}
	_, err = conn.frames.Read(&conn.welcome, MaxFrame)
	return err
}

// tlsConfig accepts only a replica of the machine's region with a pinned root.
func (c *Client) tlsConfig() *tls.Config {
	replicas := c.config.Machine.Replicas()
	pins := identity.Pins{TrustDomain: replicas.TrustDomain, Roots: replicas.Pins}
	config := pins.ClientTLS(ALPN)
	config.VerifyConnection = func(state tls.ConnectionState) error {
		server, err := pins.VerifyPeer(state)
		if err != nil {
			return fmt.Errorf("%w: %w", errUnknownRoot, err)
		}
		if state.NegotiatedProtocol != ALPN {
			return fmt.Errorf("%w: the server does not speak %s; check that this is a peer port", identity.ErrALPN, ALPN)
		}
		if err := identity.AllowRegion(replicas.TrustDomain, replicas.Region)(server.ID); err != nil {
			return err
		}
		return server.CheckTime(time.Now())
	}
	return config
}
