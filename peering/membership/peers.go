package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
)

// Peers opens authenticated connections to other replicas.
type Peers struct {
	trustDomain string
	Dialer      *port.Dialer
	// inner returns a replica's second address, inside its cluster; "" if it has none.
	inner func(region, name string) string
	// Only returns the addresses that replace all others of a replica, or none. It may be nil.
	Only func(region, name, advertised string) []string
	// Network replaces the machine's network in tests. gRPC and Raft dial without their caller's context.
	Network sockets.Network

	mu      sync.Mutex
	clients map[string]*client // by [clientKey]
	claimed map[string]caller  // by region/name; see [Peers.AlsoTry]
}

// client is a shared connection.
type client struct {
	*grpc.ClientConn
	used time.Time
}

// DepartedGrace is how long after its last use the connection to an unknown replica is kept. A call may be waiting for it to open.
const DepartedGrace = 10 * time.Second

// The flow control windows of connections. To size them dynamically, gRPC would answer every response and heartbeat with a ping.
// A dedicated connection may carry a snapshot across the world. Its window is more than TCP's own with the defaults of Linux.
const sharedWindow, dedicatedWindow = 1 << 20, 4 << 20

// NewPeers returns peers that connect through the dialer. inner returns a replica's second
// address, inside its cluster; "" if it has none.
func NewPeers(trustDomain string, dialer *port.Dialer, inner func(region, name string) string) *Peers {
	return &Peers{trustDomain: trustDomain, Dialer: dialer, inner: inner, clients: map[string]*client{}, claimed: map[string]caller{}}
}

// Dial opens a dedicated connection, which the caller must close.
func (p *Peers) Dial(_ context.Context, r catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
	c, err := p.open(r, dedicatedWindow)
	return c, c, err
}

func (p *Peers) open(r catalog.Replica, window int32) (*grpc.ClientConn, error) {
	return rpc.Client(func(ctx context.Context) (net.Conn, error) {
		return p.Reach(ctx, port.GRPC, r.Region, r.Name, r.PeerAddress)
	}, grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window))
}

// headStart is how long a connection to one address of a replica may take before
// another is tried as well.
const headStart = 300 * time.Millisecond

// Reach connects to a replica at its advertised or its inner address, whichever answers
// with its identity first.
func (p *Peers) Reach(ctx context.Context, protocol, region, name, address string) (net.Conn, error) {
	ctx = sockets.With(ctx, p.Network)
	only := identity.AllowID(identity.ReplicaID(p.trustDomain, region, name))
	addresses := p.addressesOf(region, name, address)
	if len(addresses) == 1 {
		return p.Dialer.Dial(ctx, protocol, addresses[0], only)
	}
	return race(ctx, headStart, addresses, func(ctx context.Context, address string) (net.Conn, error) {
		return p.Dialer.Dial(ctx, protocol, address, only)
	})
}

// addressesOf returns the addresses of a replica in the order in which to try them.
func (p *Peers) addressesOf(region, name, advertised string) []string {
	if p.Only != nil {
		if only := p.Only(region, name, advertised); len(only) > 0 {
			return only
		}
	}
	addresses := []string{advertised}
	if inner := p.inner(region, name); inner != "" && inner != advertised {
		addresses = []string{inner, advertised}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.claimed[region+"/"+name]; time.Since(c.at) < claimValid && !slices.Contains(addresses, c.PeerAddress) {
		addresses = append(addresses, c.PeerAddress)
	}
	return addresses
}

// claimValid is how long an address of [Peers.AlsoTry] is used.
const claimValid = 10 * time.Second

// AlsoTry adds for a while the address at which a replica says it is. The address on record keeps its precedence.
func (p *Peers) AlsoTry(region, name, address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.claimed, func(_ string, c caller) bool { return time.Since(c.at) >= claimValid })
	p.claimed[region+"/"+name] = caller{catalog.Replica{PeerAddress: address}, time.Now()}
}

// race dials addresses, each one when the one before has failed or its head start
// is over. It returns the first connection, after all other dials have ended.
func race(ctx context.Context, headStart time.Duration, addresses []string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result, len(addresses))
	turn := make(chan struct{}) // closed when the next may begin
	close(turn)
	for _, address := range addresses {
		mine := turn
		next := make(chan struct{})
		turn = next
		go func() {
			select {
			case <-mine:
			case <-ctx.Done():
			}
			early := time.AfterFunc(headStart, func() { close(next) })
			conn, err := dial(ctx, address)
			if early.Stop() {
				close(next)
			}
			results <- result{conn, err}
		}()
	}
	var won net.Conn
	var errs []error
	for range addresses {
		switch r := <-results; {
		case r.err != nil:
			errs = append(errs, r.err)
		case won == nil:
			won = r.conn
			cancel()
		default:
			_ = r.conn.Close()
		}
	}
	if won == nil {
		return nil, errors.Join(errs...)
	}
	return won, nil
}

// Client returns the shared connection to a replica. Ask for it again for each call.
func (p *Peers) Client(r catalog.Replica) (*grpc.ClientConn, error) {
	key := clientKey(r)
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.clients[key]; c != nil {
		c.used = time.Now()
		return c.ClientConn, nil
	}
	c, err := p.open(r, sharedWindow)
	if err != nil {
		return nil, err
	}
	p.clients[key] = &client{c, time.Now()}
	return c, nil
}

// SortConnectedFirst moves the replicas with an open shared connection to the front. Each further connection would cost its pings.
func (p *Peers) SortConnectedFirst(replicas []catalog.Replica) {
	p.mu.Lock()
	defer p.mu.Unlock()
	front := 0
	for i, r := range replicas {
		if c := p.clients[clientKey(r)]; c != nil && c.GetState() == connectivity.Ready {
			replicas[front], replicas[i] = r, replicas[front]
			front++
		}
	}
}

// CloseDeparted closes the broken connections to replicas that were removed or have moved, which gRPC would keep dialing.
//
// A working connection stays, because it may carry a long stream. So does a broken one to a known replica, because it lets calls
// fail at once. gRPC suspends both after some minutes without a call.
func (p *Peers) CloseDeparted(known []catalog.Replica) {
	current := make(map[string]bool, len(known))
	for _, r := range known {
		current[clientKey(r)] = true
	}
	p.mu.Lock()
	var departed []*client
	for key, c := range p.clients {
		if !current[key] && time.Since(c.used) > DepartedGrace && c.GetState() != connectivity.Ready {
			departed = append(departed, c)
			delete(p.clients, key)
		}
	}
	p.mu.Unlock()
	for _, c := range departed { // without the lock, which a dial needs
		_ = c.Close()
	}
}

func clientKey(r catalog.Replica) string { return r.Region + "/" + r.Name + "@" + r.PeerAddress }

// Close ends the shared connections.
func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.clients {
		_ = c.Close()
	}
	clear(p.clients)
}

// ErrNobody means that no replica of a region could be asked.
var ErrNobody = errors.New("no replica of the region is known")

// unreachableError is the error for a replica that could not be reached.
type unreachableError struct {
	replica catalog.Replica
	err     error
}

func (u *unreachableError) Error() string {
	return fmt.Sprintf("replica %s of %s (%s) does not answer: %s", u.replica.Name, u.replica.Region, u.replica.PeerAddress, status.Convert(u.err).Message())
}

func (u *unreachableError) Unwrap() error { return u.err }

// Ask calls try with one replica after the other until one answers.
func Ask[T any](ctx context.Context, p *Peers, replicas []catalog.Replica, timeout time.Duration, try func(context.Context, *grpc.ClientConn) (T, error)) (T, error) {
	var zero T
	errs := []error{}
	for _, r := range replicas {
		c, err := p.Client(r)
		if err != nil {
			errs = append(errs, &unreachableError{r, err})
			continue
		}
		one, cancel := context.WithTimeout(ctx, timeout)
		answer, err := try(one, c)
		cancel()
		if err == nil || rpc.Reason(err) != "" && !errors.Is(enroll.FromStatus(err), enroll.ErrUnavailable) {
			return answer, err // it decided
		}
		errs = append(errs, &unreachableError{r, err})
		if ctx.Err() != nil {
			break
		}
	}
	if len(errs) == 0 {
		return zero, ErrNobody
	}
	return zero, errors.Join(errs...)
}

// Reply is the answer of one replica, or why there is none.
type Reply[T any] struct {
	Replica catalog.Replica
	Answer  T
	Err     error
}

// askEachTimeout is long enough for a busy replica in another region, and short enough for a user who waits for a command.
const askEachTimeout = 5 * time.Second

// AskEach calls all replicas at once, and returns their replies in the same order. connect is normally [Peers.Client].
// A dead replica delays the result by [askEachTimeout]. A caller that cannot wait so long gives ctx an earlier deadline.
func AskEach[T any](
	ctx context.Context, connect func(catalog.Replica) (*grpc.ClientConn, error), replicas []catalog.Replica,
	call func(context.Context, catalog.Replica, *grpc.ClientConn) (T, error),
) []Reply[T] {
	ctx, cancel := context.WithTimeout(ctx, askEachTimeout)
	defer cancel()
	replies := make([]Reply[T], len(replicas))
	var asking sync.WaitGroup
	for i, r := range replicas {
		asking.Go(func() {
			conn, err := connect(r)
			replies[i] = Reply[T]{Replica: r, Err: err}
			if err == nil {
				replies[i].Answer, replies[i].Err = call(ctx, r, conn)
			}
		})
	}
	asking.Wait()
	return replies
}

// Distinct sorts replicas by region and name. Of a replica that is known at several addresses, it keeps the first.
func Distinct(replicas []catalog.Replica) []catalog.Replica {
	byName := func(a, b catalog.Replica) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name))
	}
	slices.SortStableFunc(replicas, byName)
	return slices.CompactFunc(replicas, func(a, b catalog.Replica) bool { return byName(a, b) == 0 })
}
