package keeper

import (
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/nodespb"
)

// reportLasts is how long a report counts. A daemon at rest looks at each pod every few minutes.
const reportLasts = 10 * time.Minute

// serverKey is a service, and the ID with which a daemon reports an endpoint of it.
type serverKey struct{ service, id string }

// server is a pod as an endpoint of one service.
type server struct {
	key serverKey
	// id is that of the catalog.
	id, zone    string
	instruction *nodespb.Server
	report      *arrivalspb.Endpoint
	reportedAt  time.Time
}

// receive keeps what a daemon has reported about the pods of its own node, and drops the rest.
func (k *Keeper) receive(name string, n *node, r *nodespb.Report, now time.Time) {
	if flows := r.Flows; flows != nil {
		isElsewhere := func(text string) bool {
			address, err := netip.ParseAddr(text)
			node := k.Cluster.NodeOf(address)
			return err != nil || node != "" && node != name
		}
		flows.NodeAddresses = slices.DeleteFunc(flows.NodeAddresses, isElsewhere)
		flows.GatewayAddresses = slices.DeleteFunc(flows.GatewayAddresses, isElsewhere)
		flows.PodAddresses = slices.DeleteFunc(flows.PodAddresses, isElsewhere)
		flows.All = slices.DeleteFunc(flows.All, func(f *nodespb.Flow) bool {
			return f.From != "" && isElsewhere(f.From) || f.Workload != "" && f.Workload == k.OwnWorkload
		})
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if r.Flows != nil {
		n.flows = r.Flows
		n.flowsAt = now
	}
	for _, e := range r.Endpoints {
		if s := n.watched[serverKey{e.Service, e.Id}]; s != nil {
			s.report = e
			s.reportedAt = now.Add(-max(0, e.Age.AsDuration()))
		}
	}
	for _, a := range r.Attempts {
		if waiting := k.attempts[a.Id]; waiting != nil {
			delete(k.attempts, a.Id)
			waiting <- a
		}
	}
}

// Arrivals returns what the connected daemons have reported about some services. The flows of pods are those of the last window. With
// history, the list also has their earlier ones, and takes the latest look for the present, however old it is.
func (k *Keeper) Arrivals(selects func(service string) bool, window time.Duration, withHistory bool) *arrivalspb.ArrivalList {
	list := &arrivalspb.ArrivalList{}
	if k.Cluster == nil {
		return list
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.nodes) == 0 || k.targets == nil {
		list.Nodes = []*arrivalspb.Node{{Region: k.Self.Region, Cluster: k.Self.Cluster}}
		return list
	}
	for _, name := range k.Cluster.Nodes() {
		described := &arrivalspb.Node{Region: k.Self.Region, Cluster: k.Self.Cluster, Name: name}
		list.Nodes = append(list.Nodes, described)
		n := k.nodes[name]
		if n == nil {
			continue
		}
		for _, s := range n.watched {
			if age := time.Since(s.reportedAt); selects(s.key.service) && age < reportLasts {
				e := proto.CloneOf(s.report)
				e.Id = s.id
				e.Region = k.Self.Region
				e.Cluster = k.Self.Cluster
				e.Zone = s.zone
				e.Age = durationpb.New(age)
				e.Address = s.key.id
				list.Endpoints = append(list.Endpoints, e)
			}
		}
		age := time.Since(n.flowsAt)
		if age >= reportLasts {
			continue
		}
		if n.flows.Problem == "" {
			described.Age = durationpb.New(age)
		}
		described.Addresses = n.flows.NodeAddresses
		described.Gateways = n.flows.GatewayAddresses
		if withHistory {
			described.Pods = n.flows.PodAddresses
			age = 0
		}
		for _, f := range n.flows.All {
			list.Pods = append(list.Pods, k.callsOf(f, selects, window-age, withHistory)...)
		}
	}
	return list
}

// callsOf returns a flow for each service that it may belong to. What happened within some time before the daemon's look is recent.
func (k *Keeper) callsOf(f *nodespb.Flow, selects func(string) bool, within time.Duration, withHistory bool) (calls []*arrivalspb.Client) {
	to, _ := netip.ParseAddrPort(f.To) // an invalid one is no target
	for _, u := range k.targets.byAddress[to] {
		isRepeated := len(calls) > 0 && calls[len(calls)-1].Service == u.Service.String() // endpoints share a lane
		if isRepeated || !selects(u.Service.String()) {
			continue
		}
		c := &arrivalspb.Client{
			Caller:       f.Workload,
			Pod:          f.Pod,
			Address:      f.From,
			ClientRegion: k.Self.Region,
			Service:      u.Service.String(),
			Region:       u.Region,
			Cluster:      u.Cluster,
			Zone:         u.Zone,
			Open:         float64(f.Open),
			Unanswered:   f.Unanswered,
			HasSucceeded: f.Open > 0 || f.SinceAccepted != nil && f.SinceAccepted.AsDuration() < within,
		}
		if f.SinceNew.AsDuration() < within {
			c.Requests = f.NewPerSecond
			c.IsSteady = f.IsSteady
		}
		if withHistory || c.Requests+c.Open > 0 || c.Unanswered > 0 {
			calls = append(calls, c)
		}
	}
	return calls
}
