package callers

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// The time between two lists grows with the connections, which keeps their cost below 1 % of a core.
	sampleEvery, perConnection = time.Second, 1200 * time.Microsecond
	// An endpoint's ended connections are read in batches with a pause between them, which limits them to about 20,000 a second.
	endingsBatch = 200
	endingsPause = 10 * time.Millisecond
	// An endpoint is reported after each list while it is withdrawn or takes over, and otherwise at these intervals.
	reportBusyEvery, reportIdleEvery = 5 * time.Second, 30 * time.Second
	// maxInReport limits the callers of all endpoints in a report.
	maxInReport = 2000
	// ttlMargin is added to the DNS TTL, for a withdrawal to reach other regions.
	ttlMargin = time.Second
)

// Endpoint is one whose callers are watched.
type Endpoint struct {
	lease.Registration
	// BehindNAT is true if the machine does not have the endpoint's address.
	BehindNAT bool
	// CommandsPerSecond is how often check commands or the kubelet's probes run. Their connections cannot be marked.
	CommandsPerSecond float64
}

// Leases is the part of a [lease.Client] that a monitor uses.
type Leases interface {
	Orders() (orders []lease.Order, ttl time.Duration)
	OrdersChanged() <-chan struct{}
	SendArrivals(*arrivalspb.ArrivalList)
}

// Pod is where the endpoints of a pod are.
type Pod struct {
	Namespace sockets.Namespace
	// Kubelet has the addresses from which probes come.
	Kubelet []netip.Addr
	// Pace returns the least time between two lists, which walk the sockets of the whole node. isMoving is true while the traffic
	// of an endpoint is being moved.
	Pace func(isMoving bool) time.Duration
}

// Monitor watches the endpoints of one process, or of one pod.
type Monitor struct {
	// pod is zero on a machine.
	pod    Pod
	leases Leases
	log    *slog.Logger
	wake   chan struct{}
	// reading has a goroutine for each subscription.
	reading sync.WaitGroup

	mu        sync.Mutex
	endpoints []*watched
	// listed is when the connections were last listed, and reported when the replica was last told.
	listed, reported time.Time
}

type watched struct {
	Endpoint
	*ledger
	closer closer
	order  lease.Order
	// withdrawn is since when clients are meant to stay away, or zero.
	withdrawn time.Time
	// tookOver is since when it takes the traffic of a drill or an evacuation that closes connections, or zero.
	tookOver time.Time
	// evicting is since when it has the order to evict its callers, and evictErr is why some have stayed.
	evicting time.Time
	evictErr error
	// endsHere is true once a connection to the endpoint was seen to arrive in this network namespace.
	endsHere bool
	blind    string
	// unsubscribe ends the subscription to its ended connections. It is nil without one. Each endpoint has its own, so that a busy
	// one cannot fill the queue of its neighbour.
	unsubscribe func()
	// since is when the watching without a gap began, and lost when the kernel last dropped an ended connection.
	since, lost time.Time
}

// NewMonitor returns a monitor without endpoints.
func NewMonitor(leases Leases, log *slog.Logger) *Monitor {
	return &Monitor{leases: leases, log: log, wake: make(chan struct{}, 1)}
}

// NewPodMonitor returns a monitor for a pod, without endpoints.
func NewPodMonitor(pod Pod, leases Leases, log *slog.Logger) *Monitor {
	m := NewMonitor(leases, log)
	m.pod = pod
	return m
}

// Watch replaces the endpoints. It leaves out those with a sidecar, all of whose connections come from Envoy.
func (m *Monitor) Watch(endpoints []Endpoint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var next []*watched
	for _, e := range endpoints {
		w := &watched{ledger: newLedger()}
		if i := slices.IndexFunc(m.endpoints, func(old *watched) bool { return old.Key() == e.Key() }); i >= 0 {
			w = m.endpoints[i]
		}
		if w.BehindNAT != e.BehindNAT || !slices.Equal(w.Ports, e.Ports) {
			w.stopWatching()
		}
		w.Endpoint = e
		w.namespace = m.pod.Namespace
		w.checkers = m.pod.Kubelet
		w.checksPerSecond = e.CommandsPerSecond
		w.endsHere = w.endsHere || m.pod.Pace != nil
		w.protocols = map[uint16]string{}
		for _, p := range e.Ports {
			w.protocols[p.Number] = access.DeclaredProtocol(p.Name, p.AppProtocol)
		}
		if e.Sidecar == "" {
			next = append(next, w)
		}
	}
	for _, old := range m.endpoints {
		if !slices.Contains(next, old) {
			old.stopWatching()
		}
	}
	m.endpoints = next
	m.reported = time.Time{}
	wait.Wake(m.wake)
}

// Run watches until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.reading.Wait()
	var due time.Time
	for ctx.Err() == nil {
		if !time.Now().Before(due) {
			due = time.Now().Add(m.sample(ctx))
		}
		pause := time.Until(due)
		if m.closeDue() {
			pause = min(pause, closeEvery/2+rand.N(closeEvery)) // a fixed period could always meet a client's calls
		}
		select {
		case <-ctx.Done():
		case <-m.wake:
			due = time.Time{}
		case <-m.leases.OrdersChanged():
			if evicts := m.followOrders(); evicts || m.pod.Pace != nil { // a pod's next list may be minutes away
				due = time.Time{}
			}
		case <-time.After(pause):
		}
	}
}

// subscribe begins to watch the endpoints that are not being watched, and returns the ports of all.
func (m *Monitor) subscribe(ctx context.Context) (all []uint16, failures map[*watched]error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	failures = map[*watched]error{}
	for _, w := range m.endpoints {
		var ports []uint16
		for _, p := range w.Ports {
			ports = append(ports, p.Number)
		}
		all = append(all, ports...)
		if w.unsubscribe != nil {
			continue
		}
		local := w.Address
		if w.BehindNAT {
			local = netip.Addr{}
		}
		endings, err := w.namespace.WatchEndings(local, ports)
		if err != nil {
			failures[w] = err
			continue
		}
		subscribed, cancel := context.WithCancel(ctx)
		context.AfterFunc(subscribed, func() { _ = endings.Close() })
		w.unsubscribe = cancel
		w.since = time.Now()
		m.reading.Go(func() { m.readEndings(subscribed, w, endings) })
	}
	return all, failures
}

func (w *watched) stopWatching() {
	if w.unsubscribe != nil {
		w.unsubscribe()
		w.unsubscribe = nil
	}
}

func (m *Monitor) readEndings(ctx context.Context, w *watched, endings *sockets.Endings) {
	var previous time.Time
	for ctx.Err() == nil {
		ended, lost, err := endings.Next(endingsBatch)
		now := time.Now()
		m.mu.Lock()
		for _, s := range ended {
			if w.serves(s) {
				w.end(s, now)
			}
		}
		if lost || err != nil && ctx.Err() == nil {
			w.lost = now
		}
		m.mu.Unlock()
		if now.Sub(previous) < time.Second { // after a lone probe, the timer would only wake the process a second time
			wait.For(ctx, endingsPause)
		}
		previous = now
	}
}

func (w *watched) serves(s sockets.TCP) bool {
	to := s.Local.Addr()
	return w.hasPort(s.Local.Port()) && (to == w.Address || w.BehindNAT && !to.IsLoopback())
}

// sample lists the connections, and reports them if that is due. It returns the time until the next list.
func (m *Monitor) sample(ctx context.Context) time.Duration {
	ports, failures := m.subscribe(ctx)
	if len(ports) == 0 {
		return reportIdleEvery
	}
	all, err := m.pod.Namespace.ListServed(ports)
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	var listening []uint16
	for _, s := range all {
		if s.State == sockets.Listen {
			listening = append(listening, s.Local.Port())
		}
	}
	every := reportIdleEvery
	var isMoving, isEvicting bool
	for _, w := range m.endpoints {
		open := slices.DeleteFunc(slices.Clone(all), func(s sockets.TCP) bool { return s.State == sockets.Listen || !w.serves(s) })
		w.list(open, now)
		isEvicting = w.evict(open, now) || isEvicting
		isMoving = isMoving || w.order.Share > 0 || w.order.TakesOver || w.closer.isReturning(now)
		w.closer.plan(w.ledger, now)
		w.noteWithdrawal(now)
		if err != nil || w.unsubscribe == nil {
			w.since = now
		}
		blind := w.whyBlind(ctx, listening, cmp.Or(err, failures[w]))
		if blind != w.blind || w.order.Share > 0 || w.order.TakesOver {
			every = 0
		} else if w.isBusy(now) {
			every = min(every, reportBusyEvery)
		}
		w.blind = blind
	}
	m.listed = now
	if isEvicting {
		every = sampleEvery
	}
	if now.Sub(m.reported) >= every {
		m.report(now)
	}
	if isEvicting {
		return evictEvery
	}
	pause := sampleEvery + time.Duration(len(all))*perConnection
	if m.pod.Pace != nil {
		pause = max(pause, m.pod.Pace(isMoving))
	}
	return pause
}

func (w *watched) hasPort(number uint16) bool {
	return slices.ContainsFunc(w.Ports, func(p catalog.Port) bool { return p.Number == number && p.Protocol == catalog.TCP })
}

func (w *watched) isBusy(now time.Time) bool {
	for _, p := range w.peers {
		if now.Sub(p.used.last) < reportIdleEvery {
			return true
		}
	}
	return false
}

func (w *watched) noteWithdrawal(now time.Time) {
	if w.order.Share < locality.Unit && w.Health.Available() {
		if !w.withdrawn.IsZero() {
			w.restored = now
		}
		w.withdrawn = time.Time{}
	} else if w.withdrawn.IsZero() {
		w.withdrawn = now
	}
}

// whyBlind returns why some calls to the endpoint cannot be seen, or "".
func (w *watched) whyBlind(ctx context.Context, listening []uint16, err error) string {
	if err != nil {
		return "the kernel does not list the connections: " + err.Error()
	}
	for _, p := range w.Ports {
		if p.Protocol != catalog.TCP {
			return fmt.Sprintf("port %d uses %s, and only TCP is seen", p.Number, p.Protocol)
		}
		if !slices.Contains(listening, p.Number) {
			return fmt.Sprintf("nothing listens on port %d in the network namespace that federator watches", p.Number)
		}
	}
	w.endsHere = w.endsHere || w.BehindNAT || len(w.peers) > 0 || sockets.EndsHere(ctx, w.Key().Endpoint)
	if !w.endsHere {
		return "the connections do not end in the network namespace of federator; run it inside the program's container"
	}
	return ""
}

func (m *Monitor) report(now time.Time) {
	m.reported = now
	list := &arrivalspb.ArrivalList{}
	for _, w := range m.endpoints {
		e := w.report(maxInReport/len(m.endpoints), w.closer.leftOpen(w.ledger), now)
		e.Service = w.Service.String()
		e.Id = w.Key().Endpoint.String()
		e.Blind = w.blind
		e.Watched = durationpb.New(now.Sub(w.since))
		if !w.lost.IsZero() {
			e.SinceLoss = durationpb.New(max(0, now.Sub(w.lost)))
		}
		e.Closing = w.order.Close > 0 || w.order.Evict == lease.EvictDeposed || w.order.Evict != 0 && now.Sub(w.evicting) >= lease.EvictFor
		if err := cmp.Or(w.evictErr, w.closer.err); err != nil {
			e.CannotClose = err.Error()
		}
		if !w.withdrawn.IsZero() {
			e.Withdrawn = durationpb.New(now.Sub(w.withdrawn))
		}
		list.Endpoints = append(list.Endpoints, e)
	}
	m.leases.SendArrivals(list)
}

// followOrders reports whether an endpoint must evict its callers.
func (m *Monitor) followOrders() (evicts bool) {
	orders, ttl := m.leases.Orders()
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reported = time.Time{}
	for _, w := range m.endpoints {
		earlier := w.order
		w.order = lease.Order{}
		if i := slices.IndexFunc(orders, func(o lease.Order) bool { return o.Key == w.Key() }); i >= 0 {
			w.order = orders[i]
		}
		if orders != nil { // a lost connection does not change a policy
			w.ignore(w.order.Ignored)
		}
		if w.order.Evict != earlier.Evict {
			w.evicting = now
			w.evictErr = nil
			evicts = evicts || w.order.Evict != 0
		}
		w.noteWithdrawal(now)
		w.closer.follow(w.order, ttl+ttlMargin, now)
		switch {
		case w.order.SendsBack && w.tookOver.IsZero():
			w.tookOver = now
		case !w.order.SendsBack && !w.tookOver.IsZero() && orders != nil:
			if w.order.Close == 0 {
				w.closer.sendBack(w.tookOver, ttl+ttlMargin, earlier.SendsAllBackAfter, now)
			}
			w.tookOver = time.Time{}
		}
	}
	return evicts
}

// closeDue closes the connections that are due, and reports whether more may become so before the next list.
func (m *Monitor) closeDue() (hasWork bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.endpoints {
		hadFailed := w.closer.err != nil
		if closed := w.closer.step(w.ledger, time.Now()); closed > 0 {
			m.log.Debug("closed kept connections", "service", w.Service, "connections", closed)
		}
		if w.closer.err != nil && !hadFailed {
			m.log.Warn("could not close a kept connection", "service", w.Service, "error", w.closer.err)
		}
		hasWork = hasWork || w.closer.hasWork()
	}
	return hasWork
}

// StillConnecting returns the clients that keep opening connections to the endpoints, apart from some. Only these may yet move by
// themselves, when their cached address expires. With pools, it adds those that call on a kept HTTP connection. Java's clients choose
// one by the cached address for each call, and fail until that expires if the server stops.
func (m *Monitor) StillConnecting(except []lease.Key, pools bool) (clients []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.endpoints {
		if !slices.Contains(except, w.Key()) {
			clients = append(clients, w.stillConnecting(m.listed, pools)...)
		}
	}
	return clients
}
