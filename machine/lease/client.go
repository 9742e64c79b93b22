package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/rescue"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
)

// Credential is the machine's redeemed token. [*machinetoken.Machine] implements it.
type Credential interface {
	Replicas() enroll.Replicas
	Prove(challenge []byte) (machinetoken.Proof, error)
}

// Config holds the dependencies of a client. Only Machine and Log are required.
type Config struct {
	Machine Credential
	Log     *slog.Logger
	// Learned is called when the addresses of the replicas have changed, so that they can be stored for the next start.
	Learned func(addresses []string)
	// Refresh updates the pins of Machine. It is called when a replica presents an unknown root.
	Refresh func(context.Context) error
	// Rescuer is told which of the servers of its clients are lost.
	Rescuer *rescue.Rescuer
	// Dial opens a TCP connection.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Status is what a client knows of its last [Client.Set].
type Status struct {
	// Err says why the client has no connection to the health owner. It is a [*Refusal] if a replica refused the machine.
	Err error
	// Published is true when all withdrawals, and all registrations that are not refused, are published.
	Published bool
	Refused   []Refusal
	// Last and SingleWriters are those of [Report].
	Last          []Key
	SingleWriters []catalog.ServiceName
	// TTL is that of the replicas' DNS answers. It is zero until a replica has accepted the machine.
	TTL time.Duration
}

// Permanent returns the refusals that trying again cannot resolve, as one error, or nil.
func (s Status) Permanent() error {
	var errs []error
	if r, ok := errors.AsType[*Refusal](s.Err); ok && r.Permanent {
		errs = append(errs, r)
	}
	for i := range s.Refused {
		if s.Refused[i].Permanent {
			errs = append(errs, &s.Refused[i])
		}
	}
	return errors.Join(errs...)
}

// pending returns why not everything is published, or nil.
func (s Status) pending() error {
	switch {
	case len(s.Refused) > 0:
		return &s.Refused[0]
	case s.Published:
		return nil
	case s.Err != nil:
		return s.Err
	}
	return errors.New("the region has not published the change yet; run federator check on a replica")
}

// Client keeps the registrations of one process alive. It is safe for concurrent use.
type Client struct {
	config   Config
	instance uint64
	// watches is true for the client of [Watch].
	watches bool
	// dirty tells the connection that update has changed.
	dirty chan struct{}
	// arrivals has the list of callers that waits to be sent.
	arrivals      chan []byte
	ordersChanged chan struct{}
	// known has the replicas' addresses as last reported, with the health owner first. Only Run uses it.
	known []string

	mu      sync.Mutex
	update  Update
	status  Status
	orders  []Order
	changed chan struct{}
}

// New returns a client without registrations.
func New(c Config) *Client {
	if c.Dial == nil {
		c.Dial = (&net.Dialer{KeepAlive: -1}).DialContext
	}
	return &Client{
		config:        c,
		instance:      rand.Uint64(),
		dirty:         make(chan struct{}, 1),
		arrivals:      make(chan []byte, 1),
		ordersChanged: make(chan struct{}, 1),
		update:        Update{Seq: 1},
		changed:       make(chan struct{}),
	}
}

// Set replaces all registrations, and withdraws those that it omits. It does not block, and fails
// only if the registrations are not valid.
func (c *Client) Set(registrations []Registration) error {
	if err := ValidateAll(registrations); err != nil {
		return err
	}
	next := Update{Registrations: slices.Clone(registrations)}
	wanted := map[Key]bool{}
	for i, r := range registrations {
		next.Registrations[i].Ports = slices.Clone(r.Ports)
		wanted[r.Key()] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier := slices.Clone(c.update.Withdrawn)
	for _, r := range c.update.Registrations {
		earlier = append(earlier, r.Key())
	}
	earlier = slices.DeleteFunc(earlier, func(k Key) bool { return wanted[k] })
	next.Withdrawn = earlier[max(0, len(earlier)-MaxRegistrations):]
	next.Failures = c.update.Failures
	c.replace(next)
	return nil
}

// Drain marks the registrations as draining, so that clients get them only as a last resort, and withdraws the refused ones.
// It returns how many remain.
func (c *Client) Drain() (int, error) {
	status, _ := c.Status()
	var draining []Registration
	for _, r := range c.currentUpdate().Registrations {
		if !slices.ContainsFunc(status.Refused, func(no Refusal) bool { return no.Key == r.Key() }) {
			r.Health = catalog.Draining
			draining = append(draining, r)
		}
	}
	return len(draining), c.Set(draining)
}

// replace makes an update the next one to send. The caller must hold the lock.
func (c *Client) replace(next Update) {
	next.Seq = c.update.Seq + 1
	c.update = next
	c.status.Published = false
	c.status.Refused = nil
	c.notify()
	wait.Wake(c.dirty)
}

// Status returns the current status, and a channel that is closed when it may have changed.
func (c *Client) Status() (Status, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status, c.changed
}

// Wait returns nil when everything in the last [Client.Set] is published. It returns early for a permanent
// refusal. If ctx ends, the error says what the client was waiting for.
func (c *Client) Wait(ctx context.Context) error {
	for {
		status, changed := c.Status()
		if err := status.Permanent(); err != nil {
			return err
		}
		pending := status.pending()
		if pending == nil {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), pending)
		}
	}
}

// notify wakes the callers that wait. The caller must hold the lock.
func (c *Client) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Client) currentUpdate() Update {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.update
}

// noteResult stores a replica's answer to an update, and logs the refusals that are new.
func (c *Client) noteResult(r *Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Seq != c.update.Seq {
		return
	}
	for _, refusal := range r.Refused {
		if !refusal.Permanent && !slices.Contains(c.status.Refused, refusal) {
			c.config.Log.Warn("could not register an endpoint; trying again",
				"service", refusal.Key.Service, "endpoint", refusal.Key.Endpoint, "reason", refusal.Reason)
		}
	}
	c.status.Published = r.Published
	c.status.Refused = r.Refused
	c.status.Last = r.Last
	if r.Published {
		c.update.Withdrawn = nil
	}
	c.notify()
}

// noteConnection stores the error of the connection. If it is nil, ttl is that of the replica.
func (c *Client) noteConnection(ttl time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Err = err
	if err == nil {
		c.status.TTL = ttl
	}
	c.notify()
}
