package leases

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
)

const (
	// arrivalsLast is how long a machine's list of callers counts. An idle machine sends one every 30 s.
	arrivalsLast = 45 * time.Second
	// orderEvery is how often the orders follow evacuations, drills and maintenance.
	orderEvery = 500 * time.Millisecond
)

// noteArrivals keeps the encoded list of a machine's callers, which is decoded only when a reader asks.
func (k *Keeper) noteArrivals(c *client, encoded []byte) {
	orders := NewOrders(k.Catalog, k.Self)
	k.change(func(now time.Time) {
		c.arrivals = encoded
		c.arrived = now
		orders.send(c)
	})
}

// Arrivals returns what the connected machines have reported about the selected endpoints among their own.
func (k *Keeper) Arrivals(selects func(catalog.ServiceName) bool) (endpoints []*arrivalspb.Endpoint) {
	type report struct {
		encoded []byte
		age     time.Duration
		leases  []lease.Registration
	}
	var reports []report
	k.change(func(now time.Time) {
		if k.table == nil {
			return
		}
		for c := range k.table.clients {
			r := report{encoded: c.arrivals, age: now.Sub(c.arrived)}
			for _, e := range c.leases() {
				if selects(e.Service) {
					r.leases = append(r.leases, e.Registration)
				}
			}
			if len(r.leases) > 0 && r.age < arrivalsLast {
				reports = append(reports, r)
			}
		}
	})
	for _, r := range reports {
		var list arrivalspb.ArrivalList
		if proto.Unmarshal(r.encoded, &list) != nil {
			continue
		}
		for _, leased := range r.leases {
			service, id := leased.Service.String(), leased.Key().Endpoint.String()
			i := slices.IndexFunc(list.Endpoints, func(e *arrivalspb.Endpoint) bool { return e.Service == service && e.Id == id })
			if i < 0 {
				continue
			}
			e := list.Endpoints[i]
			e.Region = k.Self.Region
			e.Cluster = k.Self.Cluster
			e.Zone = leased.Zone
			e.Age = durationpb.New(r.age)
			endpoints = append(endpoints, e)
		}
	}
	return endpoints
}

// sendOrders runs until ctx ends. It looks at the leases only while anything is taken out of service on purpose, and when a service
// with one writer has changed.
func (k *Keeper) sendOrders(ctx context.Context) {
	watch := k.Catalog.Watch()
	defer watch.Close()
	var writers []*catalog.Service
	var due <-chan time.Time // nil unless anything was withdrawn in the last round
	for {
		isDue := false
		select {
		case <-ctx.Done():
			return
		case <-due:
			isDue = true
			due = nil
		case <-watch.Changed():
			watch.Take()
		}
		before := writers
		writers = slices.DeleteFunc(k.Catalog.SingleWriters(), func(s *catalog.Service) bool { return s.Backends == nil })
		if due == nil && IsAnythingWithdrawn(k.Catalog) {
			due = wait.NextPoll(ctx, orderEvery)
		}
		if !isDue && slices.Equal(before, writers) {
			continue
		}
		orders := NewOrders(k.Catalog, k.Self)
		k.change(func(time.Time) {
			if k.table == nil {
				return
			}
			for c := range k.table.clients {
				orders.send(c)
			}
		})
	}
}
