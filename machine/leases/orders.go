package leases

import (
	"cmp"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
)

// Orders tells machines and pods what is taken out of service on purpose, at one moment. A failure or a detour never gives an order.
type Orders struct {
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

// NewOrders returns the current ones for the endpoints of a replica's cluster.
func NewOrders(c *catalog.Catalog, self catalog.Replica) *Orders {
	o := &Orders{catalog: c, self: self, cond: c.Conditions(), byZone: map[serviceZone]lease.Order{}}
	if len(o.cond.Drills) > 0 {
		o.drills = c.Drills()
	}
	return o
}

// send gives a client its orders if they have changed. A client that has reported no callers gets none.
func (o *Orders) send(c *client) {
	c.tellSingleWriters(o.cond)
	if c.arrivals == nil {
		return
	}
	next := []lease.Order{}
	for _, e := range c.leases() {
		if order := o.Of(e.Registration, e.Key().Endpoint.String()); order.Share > 0 || order.TakesOver || len(order.Ignored) > 0 {
			next = append(next, order)
		}
	}
	if len(next)+len(c.orders) > 0 && !reflect.DeepEqual(next, c.orders) {
		c.orders = next
		c.send(lease.Report{Orders: next})
	}
}

// tellSingleWriters sends [lease.Report.SingleWriters].
func (c *client) tellSingleWriters(cond *catalog.Conditions) {
	var services []catalog.ServiceName
	for _, w := range c.waiting {
		if policy, _ := cond.Policy(w.Service); policy.SingleWriter {
			services = append(services, w.Service)
		}
	}
	if len(services) > 0 {
		c.send(lease.Report{SingleWriters: services})
	}
}

// Of returns the order of the endpoint that has an ID in the catalog.
func (o *Orders) Of(r lease.Registration, id string) lease.Order {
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
	policy, _ := o.cond.Policy(s.Name)
	order.Ignored = policy.IgnoredNetworks()
	o.evict(&order, s)
	for _, b := range s.Backends {
		for _, w := range b.Withheld {
			if b.Set.Cluster == o.self.Cluster && w.Endpoint.ID == id {
				for _, e := range w.Entries {
					asks := e.CloseConnections || e.CloseAllAfter > 0 || policy.ClosesConnections()
					take(&order, locality.Unit, asks && servesElsewhere(s), e.CloseAllAfter)
				}
			}
		}
	}
	return order
}

// evict adds to an order if the service has one writer, and that is leaving this region or has left it.
func (o *Orders) evict(order *lease.Order, s *catalog.Service) {
	switch p := s.Primary; {
	case s.Deposes(o.self.Region, o.cond):
		order.Evict = lease.EvictDeposed
	case p != nil && p.Region == o.self.Region && p.To != "":
		order.Evict = lease.EvictForSwitch
		for _, b := range s.Backends {
			for e := range b.WithWithheld() {
				if b.Region == p.To {
					order.Spared = append(order.Spared, e.Address)
				}
			}
		}
	default:
		return
	}
	order.Share = locality.Unit
}

// servesElsewhere is false if maintenance was forced on the last endpoint. Its clients would have nowhere to go.
func servesElsewhere(s *catalog.Service) bool {
	return slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool {
		return slices.ContainsFunc(b.Health, catalog.Health.Available)
	})
}

// ofZone leaves out the evacuations and the drills that a service ignores, because its clients would only come back.
func (o *Orders) ofZone(s *catalog.Service, zone string) (order lease.Order) {
	policy, _ := o.cond.Policy(s.Name)
	ignored := sync.OnceValue(func() []locality.Omission {
		return locality.Safety(locality.Input{Service: s, Conditions: o.cond}).Ignored
	})
	// follow takes an evacuation or a drill, which either withdraws the zone's endpoints, or may send them more traffic.
	follow := func(scope catalog.Scope, cause locality.Cause, name string, share uint32, asks bool,
		phase catalog.DrillPhase, allAfter catalog.Duration,
	) {
		isThis := func(omission locality.Omission) bool {
			return omission.Cause == cause && omission.Region == scope.Region && cmp.Or(omission.Drill, omission.Evacuation) == name
		}
		closes := asks || policy.ClosesConnections()
		isInside := scope.Contains(o.self.Region, o.self.Cluster, zone)
		switch {
		case !scope.Concerns(s.Name) || !isInside && !slices.ContainsFunc(locality.AllBackends(s), scope.Touches):
		case slices.ContainsFunc(ignored(), isThis):
		case isInside:
			take(&order, share, closes && phase != catalog.PhaseReturn, allAfter)
		default:
			order.TakesOver = true
			order.SendsBack = order.SendsBack || closes
			order.SendsAllBackAfter = max(order.SendsAllBackAfter, time.Duration(allAfter))
		}
	}
	for _, e := range s.Evacuations {
		follow(e.Scope, locality.Evacuated, e.Object.Name, e.Share, e.CloseConnections, e.Phase, e.CloseAllAfter)
	}
	for _, d := range o.cond.Drills {
		if v, found := lists.Find(o.drills, func(v catalog.DrillView) bool { return v.ID == d.ID }); found {
			follow(d.Scope, locality.Drilled, d.ID, d.Share, v.CloseConnections, v.Phase, v.CloseAllAfter)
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

// IsAnythingWithdrawn reports whether an evacuation, a drill or maintenance is in effect. Otherwise orders follow only from policies.
func IsAnythingWithdrawn(c *catalog.Catalog) bool {
	return len(c.Conditions().Drills)+len(c.ScopedEvacuations())+len(c.Maintenance()) > 0
}
