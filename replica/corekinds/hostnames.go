package corekinds

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/hostnames/lookup"
)

// firstLookupTimeout is how long an apply waits for the addresses of new host names.
const firstLookupTimeout = 2 * time.Second

// addHostAddresses gives the host names in desired the addresses that they already have. It resolves new names at
// once, so that a name replaces an address in one step, and returns a warning for each that fails. Another cluster
// may see other answers, so its names are left to its health owner.
func (s staticServices) addHostAddresses(ctx context.Context, cluster string, previous, desired []catalog.EndpointSet) (warnings []string) {
	stored := map[catalog.ServiceName]*catalog.EndpointSet{}
	for i := range previous {
		stored[previous[i].Service] = &previous[i]
	}
	var unknown []string
	for i := range desired {
		for _, name := range hostnames.Names(&desired[i]) {
			addresses := hostnames.Addresses(stored[desired[i].Service], name)
			desired[i] = hostnames.WithAddresses(desired[i], name, addresses)
			if len(addresses) == 0 {
				unknown = append(unknown, name)
			}
		}
	}
	if len(unknown) == 0 || cluster != s.Self.Cluster {
		return nil
	}
	answers := resolveOnce(ctx, unknown)
	for i := range desired {
		for _, name := range hostnames.Names(&desired[i]) {
			switch status := answers.Status(name); {
			case len(hostnames.Addresses(&desired[i], name)) > 0:
			case len(status.Addresses) > 0:
				desired[i] = hostnames.WithAddresses(desired[i], name, status.Addresses)
			case status.Known:
				warnings = append(warnings, fmt.Sprintf("service %s: the host name %s does not resolve yet: %v",
					desired[i].Service, name, status.Err))
			}
		}
	}
	return brief.Most(warnings, maxListedExports)
}

func resolveOnce(ctx context.Context, names []string) *lookup.Tracker {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, firstLookupTimeout)
	defer cancel()
	tracker := lookup.NewTracker(lookup.System, slog.New(slog.DiscardHandler))
	tracker.Set(names)
	running.Go(func() { tracker.Run(ctx) })
	tracker.Await(ctx)
	return tracker
}
