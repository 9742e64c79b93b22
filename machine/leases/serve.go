package leases

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/throttle"
)

const (
	// helloTimeout limits the time from the handshake to the decision about a machine.
	helloTimeout = 5 * time.Second
	// A client may send framesPerSecond on average. Further frames wait.
	framesPerSecond = 10
	frameBurst      = 50
	// An address may fail to authenticate failuresPerSecond times on average. A refusal costs a Raft barrier.
	failuresPerSecond = 5
	failureBurst      = 30
	maxFailingPeers   = 4096
)

// Serve accepts the connections of machines from a listener of the peer port, until ctx ends.
func (k *Keeper) Serve(ctx context.Context, l net.Listener) error {
	var running sync.WaitGroup
	defer running.Wait()
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	telling, stopTelling := context.WithCancel(ctx)
	defer stopTelling()
	running.Go(func() { k.tellWatchers(telling) })
	running.Go(func() { k.sendOrders(telling) })
	running.Go(func() { k.raiseAlarms(telling) })
	failures := throttle.New(failuresPerSecond, failureBurst, maxFailingPeers, time.Now)
	for n := 0; ; n++ {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return fmt.Errorf("accept a machine: %w", err)
		}
		running.Go(func() {
			s := newSession(conn, tlsOf(conn), k.started, n)
			defer s.close()
			stop := context.AfterFunc(ctx, s.abort)
			defer stop()
			k.serve(ctx, s, failures)
		})
	}
}

func tlsOf(conn net.Conn) *tls.Conn {
	if c, ok := conn.(*port.Conn); ok {
		conn = c.Conn
	}
	return conn.(*tls.Conn)
}

func (k *Keeper) serve(ctx context.Context, s *session, failures *throttle.Table) {
	from, _ := netip.ParseAddrPort(s.conn.RemoteAddr().String()) // that of a TCP connection
	hello, grant, err := k.authenticate(ctx, s, func() bool { return failures.Allow(throttle.Key(from.Addr())) })
	if err != nil {
		permanent := errors.Is(err, enroll.ErrMachineToken) || errors.Is(err, enroll.ErrInvalid) || errors.Is(err, machinetoken.ErrNotAllowed)
		if permanent {
			k.refusalLog.Do(func() { k.Log.Warn("refused a machine", "peer", from, "error", err) })
		}
		s.send(lease.Report{Refusal: &lease.Refusal{Reason: err.Error(), Permanent: permanent}})
		return
	}
	if hello.Watch {
		k.serveWatcher(ctx, s)
		return
	}
	c := newClient(grant, hello.Instance, from.Addr().Unmap(), s.send, time.Now())
	t := k.admit(c)
	if t == nil {
		return
	}
	err = k.receive(ctx, s, t, c)
	k.Log.Debug("the connection of a machine ended", "peer", from, "origin", c.origin, "error", err)
	k.changeAndWake(func(now time.Time) { t.disconnect(c, now) })
}

// authenticate reads and checks the hello. mayAskLeader is called if the replica cannot accept the machine from its own state.
func (k *Keeper) authenticate(ctx context.Context, s *session, mayAskLeader func() bool) (hello lease.Hello, grant machinetoken.Grant, err error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if err := s.readHello(&hello); err != nil {
		return hello, grant, err
	}
	challenge, err := lease.Challenge(s.tls.ConnectionState())
	if err != nil {
		return hello, grant, err
	}
	local, stop := context.WithCancel(ctx)
	stop()
	grant, err = k.Tokens.Authenticate(local, hello.Proof, challenge)
	if errors.Is(err, enroll.ErrUnavailable) && mayAskLeader() {
		grant, err = k.Tokens.Authenticate(ctx, hello.Proof, challenge)
	}
	if err == nil && grant.IsZero() && !hello.Watch {
		err = fmt.Errorf("%w: it gives an identity, but no permission to register; create a token with --service and --cidr",
			machinetoken.ErrNotAllowed)
	}
	return hello, grant, err
}

// admit answers the hello of an authenticated machine. It returns the table that has taken the client, or nil.
func (k *Keeper) admit(c *client) (t *table) {
	c.replicas = k.addresses(c.grant.Cluster)
	var refusal error
	k.changeAndWake(func(time.Time) {
		if k.table == nil || c.grant.Cluster != k.Self.Cluster {
			return
		}
		if refusal = k.table.admit(c); refusal == nil {
			t = k.table
			c.send(lease.Report{Replicas: c.replicas, TTL: k.TTL, Orders: []lease.Order{}})
		}
	})
	if refusal != nil {
		c.send(goodbye(refusal.Error()))
	} else if t == nil {
		c.send(k.redirect(c.grant.Cluster))
	}
	return t
}

// receive handles the frames of a client until its connection ends.
func (k *Keeper) receive(ctx context.Context, s *session, t *table, c *client) error {
	limiter := rate.NewLimiter(framesPerSecond, frameBurst)
	update := new(lease.Update)
	for {
		isUpdate, err := s.frames.Read(update, lease.MaxFrame)
		if err != nil {
			return err
		}
		now := time.Now()
		c.renew(now)
		switch {
		case !isUpdate:
		case len(update.Arrivals) > 0:
			k.noteArrivals(c, update.Arrivals)
		case len(update.Dialed) > 0:
			s.send(k.strandedOf(update.Dialed))
		default:
			if err := validate(update); err != nil {
				s.send(lease.Report{Refusal: &lease.Refusal{Reason: fmt.Sprintf("%.500s", err.Error()), Permanent: true}})
				return err
			}
			cond := k.Catalog.Conditions()
			k.changeAndWake(func(now time.Time) {
				t.apply(c, *update, now)
				c.tellSingleWriters(cond)
			})
		}
		*update = lease.Update{}
		if !limiter.AllowN(now, 1) && !wait.For(ctx, time.Second/framesPerSecond) {
			return ctx.Err()
		}
	}
}

func validate(u *lease.Update) error {
	if u.Seq == 0 || len(u.Withdrawn) > lease.MaxRegistrations {
		return fmt.Errorf("expected an update with a sequence number, and with at most %d withdrawals", lease.MaxRegistrations)
	}
	return cmp.Or(lease.ValidateAll(u.Registrations), lease.ValidateFailures(u.Failures))
}
