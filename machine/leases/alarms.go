package leases

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/rescue"
)

// raiseAlarms tells the machines when the stranded endpoints change, until ctx ends. Each then asks for those that its program uses.
func (k *Keeper) raiseAlarms(ctx context.Context) {
	watch := k.Catalog.Watch()
	defer watch.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-watch.Changed():
		}
		if changes := watch.Take(); !changes.All && !changes.Conditions && !slices.ContainsFunc(changes.Services, k.mayStrand) {
			continue
		}
		began := time.Now()
		machines := k.connected()
		var stranded map[netip.AddrPort]rescue.State
		if len(machines) > 0 {
			stranded = rescue.Stranded(k.Catalog)
		}
		k.change(func(time.Time) {
			if !maps.Equal(stranded, k.stranded) {
				k.stranded = stranded
				for _, send := range machines {
					send(lease.Report{Alarm: true})
				}
			}
		})
		wait.For(ctx, 10*time.Since(began)) // while a region is lost, each round looks at all endpoints
	}
}

// connected returns a function for each machine with a connection to this replica, which sends it a report.
func (k *Keeper) connected() (machines []func(lease.Report)) {
	k.change(func(time.Time) {
		if k.table != nil {
			for c := range k.table.clients {
				machines = append(machines, c.send)
			}
		}
	})
	k.watchers.mu.Lock()
	defer k.watchers.mu.Unlock()
	for s := range k.watchers.sessions {
		machines = append(machines, s.send)
	}
	return machines
}

// mayStrand reports whether a change of a service's health can strand connections.
func (k *Keeper) mayStrand(name catalog.ServiceName) bool {
	s := k.Catalog.Service(name)
	return s != nil && slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Stale || b.Role == catalog.NotPrimary })
}

// strandedOf answers [lease.Update.Dialed].
func (k *Keeper) strandedOf(dialed []netip.AddrPort) lease.Report {
	k.mu.Lock()
	defer k.mu.Unlock()
	states := map[netip.AddrPort]rescue.State{}
	for _, address := range dialed[:min(len(dialed), lease.MaxDialed)] {
		if state, isStranded := k.stranded[address]; isStranded {
			states[address] = state
		}
	}
	return lease.Report{Stranded: states}
}
