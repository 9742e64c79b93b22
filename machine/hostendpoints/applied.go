package hostendpoints

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/hostnames/lookup"
)

const (
	writeTimeout = 5 * time.Second
	// retryPause is how often an answer that differs from the stored addresses is looked at again: a write may have
	// failed, or this replica may have become the health owner.
	retryPause = time.Second
)

// Region is the region's Raft state.
type Region interface {
	Read(func(*state.State))
	Write(context.Context, state.Command) error
}

// Applied resolves the host names of the services that operators have applied to the replica's cluster. Their sets
// keep their Hosts in Raft, and the cluster's health owner writes the addresses.
type Applied struct {
	self    catalog.Replica
	catalog *catalog.Catalog
	region  Region
	log     *slog.Logger
	names   *lookup.Tracker

	// behind is true while the Raft state is older than the catalog, as after a restart. Only Run uses it.
	behind bool

	mu        sync.Mutex
	withHosts map[catalog.ServiceName]*catalog.EndpointSet
}

// NewApplied returns the resolver of a replica.
func NewApplied(self catalog.Replica, known *catalog.Catalog, region Region, resolve lookup.Func, log *slog.Logger) *Applied {
	return &Applied{
		self:      self,
		catalog:   known,
		region:    region,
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
			if !a.follow(watch.Take()) && (retry != nil || !a.behind) {
				continue
			}
		case <-a.names.Changed():
		case <-retry:
			a.follow(catalog.Changes{})
		}
		retry = nil
		if !a.store(ctx) || a.behind {
			retry = time.After(retryPause)
		}
	}
}

// follow reports whether a change of the catalog concerns a set with host names. It reads the sets from the Raft
// state, because a catalog that was loaded from its cache has no Hosts.
func (a *Applied) follow(ch catalog.Changes) (changed bool) {
	all := ch.All || a.behind
	known := a.catalog.Version(a.self.Region)
	a.mu.Lock()
	a.region.Read(func(stored *state.State) {
		a.behind = stored.Version().Compare(known) < 0
		if a.behind {
			return
		}
		if all {
			ch.Services = slices.Collect(maps.Keys(a.withHosts))
			for _, set := range stored.Sets() {
				if len(set.Hosts) > 0 {
					ch.Services = append(ch.Services, set.Service)
				}
			}
		}
		for _, name := range ch.Services {
			changed = a.note(name, stored.Set(catalog.SetKey{Cluster: a.self.Cluster, Service: name})) || changed
		}
	})
	a.mu.Unlock()
	if changed {
		a.names.Set(namesOf(a.sets()))
	}
	return changed
}

// note records the set of a service, which may be nil, and reports whether that is a change.
func (a *Applied) note(name catalog.ServiceName, set *catalog.EndpointSet) bool {
	old := a.withHosts[name]
	if set == nil || len(set.Hosts) == 0 {
		delete(a.withHosts, name)
		return old != nil
	}
	a.withHosts[name] = set
	return set != old
}

func (a *Applied) sets() []*catalog.EndpointSet {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.withHosts), func(x, y *catalog.EndpointSet) int { return x.Service.Compare(y.Service) })
}

// store writes the answers that differ from the stored addresses, and reports whether none is left.
func (a *Applied) store(ctx context.Context) (done bool) {
	tenure, owner := a.lease()
	done = true
	for _, set := range a.sets() {
		for _, name := range hostnames.Names(set) {
			status := a.names.Status(name)
			stored := hostnames.Addresses(set, name)
			if !status.IsComplete() {
				status.Addresses = hostnames.Complete(status.Addresses, stored)
			}
			if slices.Equal(status.Addresses, stored) {
				continue
			}
			if !owner {
				return false
			}
			cmd := &state.SetHostAddresses{Cluster: a.self.Cluster, Tenure: tenure, Service: set.Service, Host: name, Addresses: status.Addresses}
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
	return a.region.Write(ctx, cmd)
}

// lease returns the tenure of the cluster's health owner, and whether that is this replica.
func (a *Applied) lease() (tenure uint64, owner bool) {
	a.catalog.Records(a.self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == a.self.Cluster {
			tenure = r.Cluster.HealthTenure
			owner = r.Cluster.HealthOwner == a.self.Name
		}
		return true
	})
	return tenure, owner
}
