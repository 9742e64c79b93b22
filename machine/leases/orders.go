package leases

import (
	"cmp"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
)

// orders tells machines what is taken out of service on purpose, at one moment. A failure or a detour never gives an order.
type orders struct {
	catalog *catalog.Catalog
	self    catalog.Replica
	cond    *catalog.Conditions
	drills  []catalog.DrillView
	// byZone has the order that all endpoints of a service in a zone share.
	byZone map[serviceZone]lease.Order
}

type serviceZone struct {
	service catalog.ServiceName
	zone    string
}

func newOrders(c *catalog.Catalog, self catalog.Replica) *orders {
	o := &orders{catalog: c, self: self, cond: c.Conditions(), byZone: map[serviceZone]lease.Order{}}
	if len(o.cond.Drills) > 0 {
		o.drills = c.Drills()
	}
	return o
}

// send gives a client its orders if they have changed. A client that has reported no callers gets none.
func (o *orders) send(c *client) {
	if c.arrivals == nil {
		return
	}
	next := []lease.Order{}
	for _, e := range c.leases() {
		if order := o.of(e.Registration); order.Share > 0 || order.TakesOver || len(order.Ignored) > 0 {
			next = append(next, order)
		}
	}
	if len(next)+len(c.orders) > 0 && !reflect.DeepEqual(next, c.orders) {
		c.orders = next
		c.send(lease.Report{Orders: next})
	}
}

func (o *orders) of(r lease.Registration) lease.Order {
	s := o.catalog.Service(r.Service)
	if s == nil {
		return lease.Order{}
	}
	order, known := o.byZone[serviceZone{r.Service, r.Zone}]
	if !known {
		order = o.ofZone(s, r.Zone)
		o.byZone[serviceZone{r.Service, r.Zone}] = order
	}
	order.Key = r.Key()
	isDrilled := slices.ContainsFunc(o.cond.Drills, func(d catalog.DrillInForce) bool { return d.Scope.Concerns(s.Name) })
	order.TakesOver = order.Share == 0 && isDrilled
	policy, _ := o.cond.Policy(s.Name)
	order.Ignored = policy.IgnoredNetworks()
	for _, b := range s.Backends {
		for _, w := range b.Withheld {
			if b.Set.Cluster == o.self.Cluster && w.Endpoint.ID == order.Key.Endpoint.String() {
				for _, e := range w.Entries {
					asks := e.CloseConnections || e.CloseAllAfter > 0 || policy.ClosesConnections()
					take(&order, locality.Unit, asks && servesElsewhere(s), e.CloseAllAfter)
				}
			}
		}
	}
	return order
}

// servesElsewhere is false if maintenance was forced on the last endpoint. Its clients would have nowhere to go.
func servesElsewhere(s *catalog.Service) bool {
	return slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool {
		return slices.ContainsFunc(b.Health, catalog.Health.Available)
	})
}

// ofZone leaves out the evacuations and the drills that a service ignores, because its clients would only come back.
func (o *orders) ofZone(s *catalog.Service, zone string) (order lease.Order) {
	policy, _ := o.cond.Policy(s.Name)
	ignored := sync.OnceValue(func() []locality.Omission {
		return locality.Safety(locality.Input{Service: s, Conditions: o.cond}).Ignored
	})
	applies := func(scope catalog.Scope, cause locality.Cause, name string) bool {
		isThis := func(omission locality.Omission) bool {
			return omission.Cause == cause && omission.Region == scope.Region && cmp.Or(omission.Drill, omission.Evacuation) == name
		}
		return scope.Concerns(s.Name) && scope.Contains(o.self.Region, o.self.Cluster, zone) && !slices.ContainsFunc(ignored(), isThis)
	}
	closes := func(asks bool, phase catalog.DrillPhase) bool {
		return (asks || policy.ClosesConnections()) && phase != catalog.PhaseReturn
	}
	if e, exists := o.cond.Evacuations[o.self.Region]; exists && applies(catalog.Scope{Region: e.Region}, locality.Evacuated, "") {
		take(&order, locality.Unit, closes(e.CloseConnections, catalog.PhaseHold), e.CloseAllAfter)
	}
	for _, e := range s.Evacuations {
		if applies(e.Scope, locality.Evacuated, e.Object.Name) {
			take(&order, e.Share, closes(e.CloseConnections, e.Phase), e.CloseAllAfter)
		}
	}
	for _, d := range o.cond.Drills {
		i := slices.IndexFunc(o.drills, func(v catalog.DrillView) bool { return v.ID == d.ID })
		if i >= 0 && applies(d.Scope, locality.Drilled, d.ID) {
			take(&order, d.Share, closes(o.drills[i].CloseConnections, o.drills[i].Phase), o.drills[i].CloseAllAfter)
		}
	}
	return order
}

// take adds one reason for a withdrawal to an order. Connections are closed only for the share whose reason asks for that.
// A deadline begins when its reason has taken all traffic, and the shortest one counts.
func take(order *lease.Order, share uint32, closes bool, allAfter catalog.Duration) {
	order.Share = max(order.Share, share)
	if !closes {
		return
	}
	order.Close = max(order.Close, share)
	if after := time.Duration(allAfter); after > 0 && share == locality.Unit {
		order.CloseAllAfter = min(cmp.Or(order.CloseAllAfter, after), after)
	}
}
