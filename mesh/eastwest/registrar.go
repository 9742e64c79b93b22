package eastwest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

const (
	registerEvery = 500 * time.Millisecond
	// refreshEvery is how often the object of a withdrawn gateway with a stream is written again,
	// which keeps the leader from deleting it.
	refreshEvery = deleteUnreachableAfter / 3
)

// Registrar writes the objects of the gateways whose xDS streams this replica serves.
type Registrar struct {
	Region  string
	Monitor *Monitor
	Raft    Raft
	// Streams returns those gateways. Changed receives a value when there may be a new one.
	Streams func() []catalog.Gateway
	Changed <-chan struct{}
	// Balancer returns the addresses of the load balancer in front of a cluster's gateways. known is
	// false if this replica cannot tell.
	Balancer func(cluster string) (addresses []string, known bool)
	Log      *slog.Logger

	streams map[gatewayID]*stream
}

// stream is what the registrar remembers about a gateway while it has a stream.
type stream struct {
	// registered is set once the gateway has had its object, and the address to itself.
	registered bool
	refreshed  time.Time
	failure    feature.ErrorLog
}

// Run registers gateways until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	for {
		var poll <-chan time.Time
		if r.step(ctx); len(r.streams) > 0 {
			poll = wait.NextPoll(ctx, registerEvery)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Changed:
		case <-poll:
		}
	}
}

func (r *Registrar) step(ctx context.Context) {
	current := map[gatewayID]*stream{}
	for _, g := range r.Streams() {
		id := idOf(r.Region, &g)
		s := r.streams[id]
		if s == nil {
			log := r.Log.With("gateway", r.Region+"/"+g.Name, "address", g.Address)
			s = &stream{failure: feature.ErrorLog{Log: log, Message: "could not register a gateway; trying again"}}
		}
		current[id] = s
		if feature.MayWrite(r.Raft.About()) {
			s.failure.Note(ctx, r.register(ctx, g, s))
		}
	}
	r.streams = current
}

// register brings the object of a gateway up to date.
func (r *Registrar) register(ctx context.Context, g catalog.Gateway, s *stream) error {
	key := catalog.GatewayKey(r.Region, g.Name)
	object := read(r.Raft, key)
	_, stored := catalog.ReadGateway(object)
	isNew := stored == nil || idOf(r.Region, stored) != idOf(r.Region, &g)
	if isNew {
		if err := r.admit(&g, stored, s); err != nil {
			return err
		}
	}
	// Only the leader advertises a gateway, after a successful probe.
	g.Withdrawn, g.Advertise = isNew || stored.Withdrawn, r.advertised(&g, stored)
	differs := isNew || g.Cluster != stored.Cluster || g.Balances != stored.Balances || !slices.Equal(g.Advertise, stored.Advertise)
	if differs || g.Withdrawn && time.Since(s.refreshed) >= refreshEvery {
		if err := put(ctx, r.Raft, key, versionOf(object), g); err != nil {
			return err
		}
		s.refreshed = time.Now()
		if differs {
			s.failure.Log.Info("registered a gateway", "advertise", g.Advertise)
		}
	}
	if !g.Withdrawn {
		s.refreshed = time.Now()
	}
	if s.registered {
		return nil
	}
	err := r.deletePredecessors(ctx, &g)
	s.registered = err == nil
	return err
}

// admit returns why a gateway may not get an object now. stored is the gateway that has its name, or
// nil. The stream of a dead gateway can linger, and must not displace that gateway's successor.
func (r *Registrar) admit(g, stored *catalog.Gateway, s *stream) error {
	if stored != nil && r.Monitor.healthOf(r.Region, stored).state != catalog.GatewayUnreachable {
		return fmt.Errorf("the gateway at %s has the same name and may still be running; if it is, give each gateway its own name", stored.Address)
	}
	others := r.others(g.Name)
	for _, other := range others {
		if other.Address != g.Address {
			continue
		}
		if s.registered {
			return fmt.Errorf("the newer gateway %s has the same address; if both are running, give each its own address", other.Name)
		}
		return nil // it takes the place of its predecessor
	}
	if len(others) >= catalog.MaxGateways {
		return fmt.Errorf("region %s already has %d gateways, which is the limit; stop some of them", r.Region, len(others))
	}
	return nil
}

// advertised returns the addresses at which other networks reach a gateway.
func (r *Registrar) advertised(g, stored *catalog.Gateway) []string {
	addresses := g.Advertise
	if len(addresses) == 0 {
		var known bool
		if addresses, known = r.Balancer(g.Cluster); !known && stored != nil {
			addresses = stored.Advertise
		}
	}
	return addresses[:min(len(addresses), catalog.MaxGatewayAddresses)]
}

// deletePredecessors deletes the gateways that had g's address before it. Their probes would reach
// g, so they would never be found dead.
func (r *Registrar) deletePredecessors(ctx context.Context, g *catalog.Gateway) error {
	var errs []error
	for object, other := range r.others(g.Name) {
		if other.Address != g.Address {
			continue
		}
		err := put(ctx, r.Raft, object.ObjectKey, object.Version, nil)
		errs = append(errs, err)
		if err == nil {
			r.Log.Info("deleted a gateway whose address another gateway has now", "gateway", object.Name, "successor", g.Name)
		}
	}
	return errors.Join(errs...)
}

// others returns the region's registered gateways, except for the one with the given name.
func (r *Registrar) others(name string) map[*catalog.Object]*catalog.Gateway {
	others := map[*catalog.Object]*catalog.Gateway{}
	r.Raft.Read(func(s *state.State) {
		for _, o := range s.Objects(catalog.KindGateway) {
			if region, g := catalog.ReadGateway(o); g != nil && region == r.Region && g.Name != name {
				others[o] = g
			}
		}
	})
	return others
}
