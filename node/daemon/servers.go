package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/callers"
	"github.com/federator/federator/machine/lease"
)

const (
	// A list of one pod's sockets walks the table of the whole node, which takes about 5 ms. With these pauses for each watched pod,
	// the lists take 0.3 % of a core at rest, and 10 % while traffic is moved.
	restPerPod   = 1500 * time.Millisecond
	movingPerPod = 50 * time.Millisecond
	// restEvery is the shortest pause at rest.
	restEvery = 10 * time.Second
	// retryEvery is how often the daemon looks for the process of a server that has none yet.
	retryEvery = 2 * time.Second
)

// servers watches the callers of the node's pods that are endpoints of exported services.
type servers struct {
	pods   *pods
	report func(*nodespb.Report)
	log    *slog.Logger
	// count is the number of watched pods.
	count atomic.Int64

	mu sync.Mutex
	// wanted stays when the stream ends, so that the next replica learns of the callers meanwhile. isConnected is then false.
	wanted      *nodespb.Servers
	isConnected bool
	byPod       map[string]*server
}

// server is one pod. It gives its monitor what the client of a machine's leases would.
type server struct {
	all     *servers
	monitor *callers.Monitor
	stop    func()
	changed chan struct{}
	// These belong to the mutex of all. last is the latest report, from lastAt.
	endpoints []callers.Endpoint
	orders    []lease.Order
	last      *arrivalspb.ArrivalList
	lastAt    time.Time
}

func newServers(pods *pods, report func(*nodespb.Report), log *slog.Logger) *servers {
	return &servers{pods: pods, report: report, log: log, byPod: map[string]*server{}}
}

// follow takes the pods to watch. A replica that has just connected gets the latest reports again.
func (s *servers) follow(wanted *nodespb.Servers, isNewReplica bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = wanted
	s.isConnected = true
	wait.Wake(s.pods.changed)
	if !isNewReplica {
		return
	}
	again := &nodespb.Report{}
	for _, one := range s.byPod {
		wait.Wake(one.changed)
		for _, e := range proto.CloneOf(one.last).GetEndpoints() {
			e.Age = durationpb.New(time.Since(one.lastAt))
			again.Endpoints = append(again.Endpoints, e)
		}
	}
	s.report(again)
}

// disconnect ends all orders.
func (s *servers) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isConnected = false
	for _, one := range s.byPod {
		wait.Wake(one.changed)
	}
}

// run keeps a monitor for each wanted pod, until ctx ends.
func (s *servers) run(ctx context.Context) {
	var monitors sync.WaitGroup
	defer monitors.Wait()
	for {
		var retry <-chan time.Time
		if !s.reconcile(ctx, &monitors) {
			retry = time.After(retryEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.pods.changed:
		case <-retry:
		}
	}
}

// reconcile reports whether every wanted pod is watched.
func (s *servers) reconcile(ctx context.Context, monitors *sync.WaitGroup) (isComplete bool) {
	s.mu.Lock()
	wanted := s.wanted
	s.mu.Unlock()
	endpoints := map[string][]callers.Endpoint{}
	orders := map[string][]lease.Order{}
	for _, w := range wanted.GetAll() {
		e, order, err := decode(w)
		p, _ := s.pods.at(e.Address)
		// Any user can list another namespace's pod in an EndpointSlice, and must not be able to close its connections.
		if err == nil && strings.HasPrefix(p.name, e.Service.Namespace+"/") && p.ended.IsZero() && !p.hasHostNetwork {
			e.CommandsPerSecond = p.probesPerSecond
			endpoints[p.uid] = append(endpoints[p.uid], e)
			orders[p.uid] = append(orders[p.uid], order)
		}
	}
	isComplete = true
	for uid, one := range s.byPod { // only this goroutine changes the map
		if endpoints[uid] == nil {
			one.stop()
			s.set(uid, nil)
		}
	}
	for uid := range endpoints {
		one := s.byPod[uid]
		if one == nil {
			if one = s.start(ctx, uid, monitors); one == nil {
				isComplete = false
				continue
			}
			s.set(uid, one)
		}
		one.follow(endpoints[uid], orders[uid])
	}
	return isComplete
}

func (s *servers) set(uid string, one *server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byPod[uid] = one
	if one == nil {
		delete(s.byPod, uid)
	}
	s.count.Store(int64(len(s.byPod)))
}

func decode(w *nodespb.Server) (e callers.Endpoint, order lease.Order, err error) {
	var nameErr, addressErr error
	e.Service, nameErr = catalog.ParseServiceName(w.Service)
	e.Address, addressErr = netip.ParseAddr(w.Address)
	e.Health = catalog.Unhealthy
	if w.IsAvailable {
		e.Health = catalog.Healthy
	}
	for _, p := range w.Ports {
		e.Ports = append(e.Ports, catalog.Port{
			Name: p.Name, Protocol: catalog.Protocol(p.Protocol), Number: uint16(p.Number), AppProtocol: p.AppProtocol,
		})
	}
	return e, order, errors.Join(nameErr, addressErr, json.Unmarshal(w.Order, &order))
}

// start returns nil if the pod's namespace cannot be opened.
func (s *servers) start(ctx context.Context, uid string, monitors *sync.WaitGroup) *server {
	namespace, err := s.pods.open(uid)
	if err != nil {
		s.log.Debug("cannot watch a pod yet", "pod", uid, "error", err)
		return nil
	}
	place := callers.Pod{Namespace: namespace, Kubelet: nodeAddresses(), Pace: s.pace}
	ctx, cancel := context.WithCancel(ctx)
	one := &server{all: s, stop: cancel, changed: make(chan struct{}, 1)}
	one.monitor = callers.NewPodMonitor(place, one, s.log)
	monitors.Go(func() {
		defer place.Namespace.Close() // or the pod's interfaces would outlive it
		one.monitor.Run(ctx)
	})
	return one
}

func (s *servers) pace(isMoving bool) time.Duration {
	if isMoving {
		return time.Duration(s.count.Load()) * movingPerPod
	}
	return max(restEvery, time.Duration(s.count.Load())*restPerPod)
}

// nodeAddresses returns those of all interfaces of the node. The kubelet's probes come from the one that leads to the pod.
func nodeAddresses() (addresses []netip.Addr) {
	all, _ := net.InterfaceAddrs() // without them, probes count as calls
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			addresses = append(addresses, prefix.Addr())
		}
	}
	return addresses
}

// follow wakes the monitor only for a change, because it then lists the sockets.
func (one *server) follow(endpoints []callers.Endpoint, orders []lease.Order) {
	one.all.mu.Lock()
	hasOtherEndpoints := !reflect.DeepEqual(endpoints, one.endpoints)
	hasOtherOrders := !reflect.DeepEqual(orders, one.orders)
	one.endpoints = endpoints
	one.orders = orders
	one.all.mu.Unlock()
	if hasOtherEndpoints {
		one.monitor.Watch(endpoints)
	}
	if hasOtherEndpoints || hasOtherOrders {
		wait.Wake(one.changed)
	}
}

// Orders implements [callers.Leases].
func (one *server) Orders() ([]lease.Order, time.Duration) {
	one.all.mu.Lock()
	defer one.all.mu.Unlock()
	if !one.all.isConnected {
		return nil, 0
	}
	return one.orders, one.all.wanted.GetTtl().AsDuration()
}

// OrdersChanged implements [callers.Leases].
func (one *server) OrdersChanged() <-chan struct{} { return one.changed }

// SendArrivals implements [callers.Leases].
func (one *server) SendArrivals(list *arrivalspb.ArrivalList) {
	one.all.mu.Lock()
	defer one.all.mu.Unlock()
	one.last = list
	one.lastAt = time.Now()
	one.all.report(&nodespb.Report{Endpoints: list.Endpoints})
}
