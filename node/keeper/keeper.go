// Package keeper is the replica's side of the nodes' daemons. It tells each which connections it may touch, and keeps their reports.
//
// A daemon follows any replica of its cluster, and telemetry/arrivals asks all of them. A replica does nothing for daemons while none
// is connected to it.
package keeper

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/peering/exchange"
)

const (
	// serversEvery is the shortest time between two lists of the pods to watch, each of which walks the cluster's endpoints.
	serversEvery = 250 * time.Millisecond
	// refreshEvery is how often that list is made without a change of the catalog, because the replica may learn of a pod later.
	refreshEvery = 30 * time.Second
)

// Cluster is the replica's Kubernetes cluster.
type Cluster interface {
	// NodeOf returns the node that has an address, or a pod with it. It returns "" if none has.
	NodeOf(netip.Addr) string
	Nodes() []string
}

// Config has what a [Keeper] needs.
type Config struct {
	Self    catalog.Replica
	Catalog *catalog.Catalog
	// Cluster is nil outside Kubernetes. The keeper then only asks other replicas.
	Cluster  Cluster
	Exchange *exchange.Exchange
	// DeadPods returns the addresses of the cluster's exported pods on dead nodes, and Review the account and the node of the pod that
	// a token is bound to.
	DeadPods func() []netip.Addr
	Review   func(ctx context.Context, token string) (account identity.ID, node string, err error)
	// CallerOf returns the identity of a client of the xDS port.
	CallerOf func(context.Context) identity.ID
	// OwnWorkload is that of the replicas' pods, as NAMESPACE/NAME. Their probes and test requests are no calls.
	OwnWorkload string
	// TTL is that of DNS answers.
	TTL time.Duration
}

// Stream is that of one daemon.
type Stream = grpc.BidiStreamingServer[nodespb.Report, nodespb.Instructions]

// Keeper serves the daemons that are connected to one replica.
type Keeper struct {
	nodespb.UnimplementedKeepersServer
	Config
	// connected wakes [Keeper.run] when a daemon has connected, and hasFailedPods wakes [Keeper.findDeadPods].
	connected, hasFailedPods chan struct{}

	mu      sync.Mutex
	nodes   map[string]*node
	targets *targets // nil while no daemon is connected
	// attempts has the channels that wait for results, by ID.
	attempts    map[uint64]chan<- *nodespb.Attempt
	lastAttempt uint64
}

// node is one daemon. Its fields belong to the keeper's mutex.
type node struct {
	// next is what it has yet to be told, and wake wakes the loop that tells it. isCurrent is false until it has been given all targets.
	next      *nodespb.Instructions
	changed   map[netip.AddrPort]bool
	wake      chan struct{}
	isCurrent bool
	isUrgent  bool
	servers   *nodespb.Servers
	// watched has the endpoints among those servers, by the service and the ID with which the daemon reports them.
	watched map[serverKey]*server

	flows   *nodespb.Flows
	flowsAt time.Time
}

// New returns a keeper without daemons.
func New(c Config) *Keeper {
	return &Keeper{
		Config:        c,
		connected:     make(chan struct{}, 1),
		hasFailedPods: make(chan struct{}, 1),
		nodes:         map[string]*node{},
		attempts:      map[uint64]chan<- *nodespb.Attempt{},
	}
}

// Feature returns the loops, and the services for daemons and for other replicas.
func (k *Keeper) Feature() feature.Feature {
	return feature.Feature{
		Run:               []func(context.Context) error{k.run, k.findDeadPods},
		RegisterForEnvoys: func(r grpc.ServiceRegistrar) { nodespb.RegisterNodesServer(r, admission{keeper: k}) },
		Register:          func(r grpc.ServiceRegistrar) { nodespb.RegisterKeepersServer(r, k) },
		Snapshot:          func() feature.Snapshot { return &Snapshot{keeper: k} },
	}
}

// serve serves the daemon of a node until its stream ends.
func (k *Keeper) serve(name string, stream Stream) error {
	n := &node{changed: map[netip.AddrPort]bool{}, wake: make(chan struct{}, 1), watched: map[serverKey]*server{}}
	k.mu.Lock()
	k.nodes[name] = n // it replaces the stream of a daemon that has ended unnoticed
	k.mu.Unlock()
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.nodes[name] == n {
			delete(k.nodes, name)
		}
	}()
	wait.Wake(k.connected)
	ended := make(chan error, 1)
	go func() { // gRPC ends it when this handler returns
		for {
			report, err := stream.Recv()
			if err != nil {
				ended <- err
				return
			}
			k.receive(name, n, report, time.Now())
		}
	}()
	for {
		select {
		case err := <-ended:
			return err
		case <-n.wake:
		}
		if next := k.take(n); next != nil {
			if err := stream.Send(next); err != nil {
				return err
			}
		}
	}
}

// tell returns the instructions that the daemon gets next.
func (n *node) tell() *nodespb.Instructions {
	if n.next == nil {
		n.next = &nodespb.Instructions{}
	}
	wait.Wake(n.wake)
	return n.next
}

// take returns what a daemon has yet to be told, or nil. A slow one so gets only the latest state of each target.
func (k *Keeper) take(n *node) *nodespb.Instructions {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := n.next
	if next == nil || k.targets == nil {
		return nil
	}
	n.next = nil
	next.IsUrgent = n.isUrgent
	for address := range n.changed {
		next.Targets = append(next.Targets, &nodespb.Target{Address: address.String(), State: nodespb.TargetState(k.targets.state(address))})
	}
	clear(n.changed)
	return next
}

// run follows the catalog while any daemon is connected.
func (k *Keeper) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.connected:
			k.follow(ctx)
		}
	}
}

// follow returns when no daemon is left. Targets are sent at once, because calls fail until a daemon knows of a loss.
func (k *Keeper) follow(ctx context.Context) {
	watch := k.Catalog.Watch()
	defer watch.Close()
	changes := catalog.Changes{All: true}
	var listed time.Time
	isOutdated := true
	for k.updateTargets(changes) {
		pause := expireEvery
		if early := serversEvery - time.Since(listed); isOutdated && early > 0 {
			pause = early
		} else if isOutdated || time.Since(listed) >= refreshEvery {
			k.updateServers()
			listed = time.Now()
			isOutdated = false
		}
		changes = catalog.Changes{}
		select {
		case <-ctx.Done():
			return
		case <-k.connected:
			isOutdated = true
		case <-watch.Changed():
			changes = watch.Take()
			isOutdated = true
		case <-time.After(pause):
		}
	}
}

// updateTargets reports whether any daemon is connected.
func (k *Keeper) updateTargets(changes catalog.Changes) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.nodes) == 0 {
		k.targets = nil
		return false
	}
	if k.targets == nil {
		k.targets = newTargets()
	}
	k.tellTargets(k.targets.update(k.Catalog, changes, time.Now()))
	if len(k.targets.failedIn) > 0 {
		wait.Wake(k.hasFailedPods)
	}
	return true
}

// tellTargets passes changed targets on, and gives a new daemon all of them. The caller must hold the lock.
func (k *Keeper) tellTargets(changed []netip.AddrPort) {
	for _, n := range k.nodes {
		addresses := changed
		if !n.isCurrent {
			addresses = slices.Collect(maps.Keys(k.targets.byAddress))
		}
		for _, address := range addresses {
			n.changed[address] = true
		}
		if len(addresses) > 0 && n.servers != nil { // its first message has the servers too
			n.tell()
		}
		n.isCurrent = true
	}
}

// updateServers tells each daemon which of its pods to watch, and their orders.
func (k *Keeper) updateServers() {
	wanted := k.listServers()
	isUrgent := len(k.Catalog.Conditions().Drills)+len(k.Catalog.ScopedEvacuations()) > 0
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, n := range k.nodes {
		if !n.isCurrent {
			continue
		}
		next := &nodespb.Servers{Ttl: durationpb.New(k.TTL)}
		watched := map[serverKey]*server{}
		for _, s := range wanted[name] {
			if old := n.watched[s.key]; old != nil {
				s.report = old.report
				s.reportedAt = old.reportedAt
			}
			watched[s.key] = s
			next.All = append(next.All, s.instruction)
		}
		n.watched = watched
		if !proto.Equal(next, n.servers) {
			n.servers = next
			n.tell().Servers = next
		}
		if isUrgent != n.isUrgent {
			n.isUrgent = isUrgent
			n.tell()
		}
	}
}

// listServers returns the cluster's pods that are endpoints and have no sidecar, by node.
func (k *Keeper) listServers() map[string][]*server {
	orders := leases.NewOrders(k.Catalog, k.Self)
	byNode := map[string][]*server{}
	for _, s := range k.Catalog.Services() {
		for _, b := range s.Backends {
			if b.Set.Cluster != k.Self.Cluster {
				continue
			}
			for e, health := range b.WithWithheld() {
				node := k.Cluster.NodeOf(e.Address)
				if node == "" || e.Sidecar != "" || cmp.Or(e.Origin, b.Set.Source) != "kube" || len(b.Set.Ports) == 0 {
					continue
				}
				r := lease.Registration{Service: s.Name, Address: e.Address, Zone: e.Zone}
				instruction := &nodespb.Server{Service: s.Name.String(), Address: e.Address.String(), IsAvailable: health.Available()}
				for _, p := range b.Set.Ports {
					if p.Number = e.PortNumber(p); p.Number != 0 {
						r.Ports = append(r.Ports, p)
						instruction.Ports = append(instruction.Ports,
							&nodespb.Port{Number: uint32(p.Number), Protocol: string(p.Protocol), Name: p.Name, AppProtocol: p.AppProtocol})
					}
				}
				instruction.Order, _ = json.Marshal(orders.Of(r, e.ID)) // it has only numbers and addresses
				key := serverKey{s.Name.String(), r.Key().Endpoint.String()}
				byNode[node] = append(byNode[node], &server{key: key, id: e.ID, zone: e.Zone, instruction: instruction})
			}
		}
	}
	return byNode
}
