//go:build unix

package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/virtualnet"
)

// This file models the calls of an application. Its clients follow the real answers of their region's replica.

const (
	appTick = 100 * time.Millisecond
	appPort = 80
	// answerLasts is how long a client may use an answer.
	answerLasts = time.Second
	// scopeWeight is that of the scope's servers if the standby is too small.
	scopeWeight = 40
)

// simApp is a running [appPlan].
type simApp struct {
	*simFederation
	appPlan
	ctx      context.Context
	stopping sync.WaitGroup
	hosts    []*virtualnet.Host

	// mu guards the rest, and all servers and clients.
	mu       sync.Mutex
	random   *rand.Rand
	servers  []*appServer
	clients  []*appClient
	lastHost byte
	answers  map[question]answer
	// failures counts the failed calls of the clients, and calls all of them.
	failures map[failure]int
	calls    int
}

type appServer struct {
	service int
	at      catalog.Locality
	addr    netip.Addr
	port    uint16
	weight  int
	host    *virtualnet.Host
	// inScope is true if it is lost with the scope, and isOff once it is.
	inScope, isOff bool
	// isRetired is true once a deploy has replaced it. It still serves the clients that have its address.
	isRetired bool
	// room is how many calls it can serve at the moment, as of roomAt.
	room   float64
	roomAt time.Time
	// received counts its requests, and scraped has that count for each second.
	received int
	scraped  []int
	// client calls the next service. It is nil for the last one.
	client *appClient
	// machine is nil if the server is listed.
	machine *appMachine
}

type appClient struct {
	clientPlan
	addr netip.Addr
	// owner is nil unless the client is part of a server.
	owner *appServer
	next  time.Time
	// last is the server that it has cached or is connected to, since lastAt.
	last   *appServer
	lastAt time.Time
	// outcomes has what it will report next.
	outcomes map[catalog.Locality]outcomes
}

type outcomes struct{ succeeded, failed uint64 }

// failure is why a call has failed, and at which service of the chain. The zero value is a success.
type failure struct {
	cause   string
	service catalog.ServiceName
}

const unreachable, overloaded, noServer = "unreachable", "overloaded", "no server left"

type question struct {
	from    catalog.Locality
	service int
	byXDS   bool
}

type answer struct {
	at      time.Time
	choices []choice
}

type choice struct {
	server *appServer
	port   uint16
	share  float64
}

func (a *simApp) regionNamed(name string) *simRegion {
	return a.regions[slices.IndexFunc(a.regions, func(r *simRegion) bool { return r.name == name })]
}

// replicaOf returns the only replica of a region.
func (a *simApp) replicaOf(region string) *simNode { return a.regionNamed(region).nodes[0] }

// answerTo returns where the replica sends a client. DNS has only addresses, so a plain client dials the service's port.
func (a *simApp) answerTo(q question) []choice {
	if known := a.answers[q]; time.Since(known.at) < answerLasts {
		return known.choices
	}
	n := a.replicaOf(q.from.Region)
	in := locality.Input{Service: n.catalog.Service(appService(q.service)), Conditions: n.catalog.Conditions(), Client: q.from, DirectOnly: !q.byXDS}
	if q.byXDS {
		in.Port = appPort
	}
	var choices []choice
	for _, priority := range locality.Resolve(in).Priorities {
		for _, l := range priority.Localities {
			var total float64
			for _, e := range l.Endpoints {
				total += float64(e.Weight)
			}
			for _, e := range l.Endpoints {
				if l.Weight == 0 || e.Weight == 0 {
					continue
				}
				server := a.servers[slices.IndexFunc(a.servers, func(s *appServer) bool { return s.addr == e.Address })]
				c := choice{server, appPort, float64(l.Weight) / locality.Unit * float64(e.Weight) / total}
				if q.byXDS && e.Port != 0 {
					c.port = e.Port
				}
				choices = append(choices, c)
			}
		}
	}
	a.answers[q] = answer{time.Now(), choices}
	return choices
}

// destination returns the server that a client calls now, which may be nil.
func (a *simApp) destination(c *appClient) (to choice) {
	switch {
	case c.Habit == pinned:
		isFirst := func(s *appServer) bool { return s.service == c.Target && s.inScope }
		return choice{server: a.servers[slices.IndexFunc(a.servers, isFirst)], port: appPort}
	case c.last != nil && (c.Habit == keeps || c.Habit == caches && time.Since(c.lastAt) < cacheLasts):
		return choice{server: c.last, port: appPort}
	}
	choices := a.answerTo(question{c.Home, c.Target, c.Habit.reports()})
	if c.Habit == proxyless { // it calls only the servers to which it has a connection
		choices = slices.DeleteFunc(slices.Clone(choices), func(to choice) bool { return a.isRejected(c, to.server) })
	}
	var left float64
	for _, possible := range choices {
		left += possible.share
	}
	left *= a.random.Float64()
	for _, to = range choices {
		if left -= to.share; left < 0 {
			break
		}
	}
	if !c.Habit.reports() && c.Habit != keeps { // a kept connection may be older than the replicas' memory
		a.countLookup(c)
	}
	c.last = to.server
	c.lastAt = time.Now()
	return to
}

// isRejected reports whether a firewall drops a client's connections to a server.
func (a *simApp) isRejected(c *appClient, s *appServer) bool {
	isStandby := s.service == a.Flawed && !s.inScope
	switch a.Flaw {
	case rejectsClient:
		return isStandby && c == a.clients[1]
	case partlyRejects:
		return isStandby && c == a.clients[1] && s.at.Zone == "b"
	case rejectsService:
		return isStandby && c.owner != nil
	case cutOffStandby:
		return c.owner != nil && c.owner.service == a.Flawed && !c.owner.inScope
	}
	return false
}

func (a *simApp) call(c *appClient) (result failure) {
	to := a.destination(c)
	s := to.server
	connects := s != nil && !s.isOff && s.port == to.port && !a.isRejected(c, s)
	switch {
	case connects:
		s.machine.see(c)
		result = a.serve(s)
	case slices.ContainsFunc(a.servers, func(other *appServer) bool { return other.service == c.Target && !other.isOff }):
		result = failure{unreachable, appService(c.Target)}
	default:
		result = failure{noServer, appService(c.Target)}
	}
	if !connects && c.Habit == keeps {
		c.last = nil
	}
	if c.Habit == envoy && s != nil || c.Habit == proxyless && connects {
		counts := c.outcomes[s.at]
		if result == (failure{}) {
			counts.succeeded++
		} else {
			counts.failed++
		}
		c.outcomes[s.at] = counts
	}
	return result
}

// serve refuses the requests beyond the server's limit. It can save up a second's worth of them.
func (a *simApp) serve(s *appServer) failure {
	s.received++
	limit := a.limitOf(s.service) * float64(s.weight)
	s.room = min(max(1, limit), s.room+limit*time.Since(s.roomAt).Seconds())
	s.roomAt = time.Now()
	if s.room < 1 {
		return failure{overloaded, appService(s.service)}
	}
	s.room--
	if s.client == nil {
		return failure{}
	}
	return a.call(s.client)
}

// rate returns the calls a second that the selected clients cause at a service.
func (p *appPlan) rate(service int, selects func(clientPlan) bool) (rate float64) {
	for _, c := range p.Clients {
		if c.Target <= service && selects(c) {
			rate += 1 / c.Every.Seconds()
		}
	}
	return rate
}

// limitOf returns the calls a second that a server with the weight 1 can serve. A standby that is too small can serve half.
func (p *appPlan) limitOf(service int) float64 {
	all := p.rate(service, func(clientPlan) bool { return true })
	if p.Flaw != tooSmallStandby || service != p.Flawed {
		return 4*all + 200
	}
	standbys := (p.Regions - 1) * p.Zones
	if p.Scope.Zone != "" {
		standbys++
	}
	return all / 2 / float64(standbys)
}

// runClients makes the calls that are due, and lets the sources look once a second.
func (a *simApp) runClients() {
	for tick := 0; a.ctx.Err() == nil; tick++ {
		a.mu.Lock()
		for _, c := range a.clients {
			for !c.next.After(time.Now()) {
				a.calls++
				if result := a.call(c); result != (failure{}) {
					a.failures[result]++
				}
				c.next = c.next.Add(a.pause(c))
			}
		}
		if tick%int(time.Second/appTick) == 0 {
			for _, s := range a.servers {
				s.scraped = append(s.scraped, s.received)
				a.sample(s)
			}
		}
		a.mu.Unlock()
		time.Sleep(appTick)
	}
}

// pause returns the time until a client's next call. A slow client is a job or a poll, whose pauses vary less than those of users.
func (a *simApp) pause(c *appClient) time.Duration {
	switch {
	case !a.IsRandom:
		return c.Every
	case c.Every > time.Second:
		return time.Duration(float64(c.Every) * (0.8 + 0.4*a.random.Float64()))
	}
	return time.Duration(float64(c.Every) * a.random.ExpFloat64())
}

// countFailures lets each client call at least once, and returns the failures of some time.
func (a *simApp) countFailures(d time.Duration) (failures map[failure]int, calls int) {
	a.mu.Lock()
	a.failures = map[failure]int{}
	a.calls = 0
	for _, c := range a.clients {
		c.next = time.Now()
	}
	a.mu.Unlock()
	time.Sleep(d)
	a.mu.Lock()
	defer a.mu.Unlock()
	failures = a.failures
	a.failures = map[failure]int{}
	return failures, a.calls
}

// loseScope switches the servers of the scope off. Their clients go on, because users would arrive elsewhere.
func (a *simApp) loseScope() {
	a.mu.Lock()
	defer a.mu.Unlock()
	var lost []netip.Addr
	for _, s := range a.servers {
		if s.inScope {
			s.isOff = true
			lost = append(lost, s.addr)
		}
	}
	a.addFilter(allPackets, func(from, to netip.Addr) bool { return slices.Contains(lost, from) || slices.Contains(lost, to) })
}

// expireCaches saves the wait until all clients have noticed that their cached address or their connection is of no use.
func (a *simApp) expireCaches() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clients := slices.Clone(a.clients)
	for _, s := range a.servers {
		clients = append(clients, s.client)
	}
	for _, c := range clients {
		if c != nil && c.last != nil && c.last.isOff {
			c.last = nil
		}
	}
}

func (f failure) String() string { return fmt.Sprintf("%s: %s", f.service, f.cause) }
