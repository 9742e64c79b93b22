package hostendpoints

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/hostnames"
	"github.com/federator/federator/internal/hostnames/lookup"
)

const (
	writeTimeout = 5 * time.Second
	// retryPause is how often an answer that differs from the stored addresses is looked at again: a write may have
	// failed, or this replica may have become the health owner.
	retryPause = time.Second
)

// Applied resolves the host names of the services that operators have applied to the replica's cluster. Their sets
// keep their Hosts in Raft, and the cluster's health owner writes the addresses.
type Applied struct {
	self    catalog.Replica
	catalog *catalog.Catalog
	write   func(context.Context, state.Command) error
	log     *slog.Logger
	names   *lookup.Tracker

	mu        sync.Mutex
	withHosts map[catalog.ServiceName]*catalog.EndpointSet
}

// NewApplied returns the resolver of a replica, which proposes its commands through write.
func NewApplied(
	self catalog.Replica, known *catalog.Catalog, write func(context.Context, state.Command) error, resolve lookup.Func, log *slog.Logger,
) *Applied {
	return &Applied{
		self:      self,
		catalog:   known,
		write:     write,
		log:       log,
		names:     lookup.NewTracker(resolve, log),
		withHosts: map[catalog.ServiceName]*catalog.EndpointSet{},
	}
}

// Run works until ctx ends.
func (a *Applied) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { a.names.Run(ctx) })
	watch := a.catalog.Watch()
	defer watch.Close()
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
			if !a.follow(watch.Take()) {
				continue
			}
			a.names.Set(namesOf(a.sets()))
		case <-a.names.Changed():
		case <-retry:
		}
		retry = nil
		if !a.store(ctx) {
			retry = time.After(retryPause)
		}
	}
}

// follow reports whether a change of the catalog concerns a set with host names.
func (a *Applied) follow(ch catalog.Changes) (changed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ch.All {
		ch.Services = slices.Collect(maps.Keys(a.withHosts))
		for _, b := range a.catalog.Published(a.self.Region, a.self.Cluster) {
			if len(b.Set.Hosts) > 0 {
				ch.Services = append(ch.Services, b.Set.Service)
			}
		}
	}
	for _, name := range ch.Services {
		set := a.catalog.Set(a.self.Region, catalog.SetKey{Cluster: a.self.Cluster, Service: name})
		switch old := a.withHosts[name]; {
		case set != nil && len(set.Hosts) > 0:
			a.withHosts[name], changed = set, changed || set != old
		case old != nil:
			delete(a.withHosts, name)
			changed = true
		}
	}
	return changed
}

func (a *Applied) sets() []*catalog.EndpointSet {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.withHosts), func(x, y *catalog.EndpointSet) int { return x.Service.Compare(y.Service) })
}

// store writes the answers that differ from the stored addresses, and reports whether none is left.
func (a *Applied) store(ctx context.Context) (done bool) {
	term, owner := a.lease()
	done = true
	for _, set := range a.sets() {
		for _, name := range hostnames.Names(set) {
			status, stored := a.names.Status(name), hostnames.Addresses(set, name)
			if !status.IsComplete() {
				status.Addresses = hostnames.Complete(status.Addresses, stored)
			}
			if slices.Equal(status.Addresses, stored) {
				continue
			}
			if !owner {
				return false
			}
			cmd := &state.SetHostAddresses{Cluster: a.self.Cluster, Term: term, Service: set.Service, Host: name, Addresses: status.Addresses}
			err := a.propose(ctx, cmd)
			if err == nil {
				continue
			}
			a.log.Warn("could not publish the addresses of a host name; trying again", "service", set.Service, "host", name, "error", err)
			if !errors.Is(err, state.ErrInvalid) { // the other writes would fail too
				return false
			}
			done = false
		}
	}
	return done
}

func (a *Applied) propose(ctx context.Context, cmd state.Command) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return a.write(ctx, cmd)
}

// lease returns the term of the cluster's health owner, and whether that is this replica.
func (a *Applied) lease() (term uint64, owner bool) {
	a.catalog.Records(a.self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == a.self.Cluster {
			term, owner = r.Cluster.HealthTerm, r.Cluster.HealthOwner == a.self.Name
		}
		return true
	})
	return term, owner
}
