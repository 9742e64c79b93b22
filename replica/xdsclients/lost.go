// Package xdsclients finds the xDS clients that have a problem: those that reject their configuration or are rejected, and those
// that found no other replica when theirs left the region.
//
// The bootstrap of an Envoy lists fixed addresses. When the last of those replicas has left, the Envoy keeps its configuration,
// and no replica ever hears of it again. So the region stores which clients were connected to a leaving replica, and its leader
// removes each client that connects again.
package xdsclients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

const (
	// kind is the kind of the object that lists a region's expected clients. The object is named after the region.
	kind catalog.ObjectKind = "expectedclients"
	// maxClients keeps that object within [catalog.MaxSpec].
	maxClients = 100
	// forgetAfter is how long a client is expected. It may just have been stopped.
	forgetAfter = 24 * time.Hour
	// listTimeout limits the wait for the clients of the other replicas.
	listTimeout = 2 * time.Second
)

// Client is a workload that is expected at another replica.
type Client struct {
	Identity string     `json:"identity"`
	Address  netip.Addr `json:"address"`
	Node     string     `json:"node"`
	Sidecar  bool       `json:"sidecar,omitempty"`
	// Replica is the client's former replica, which left the region at Since.
	Replica string    `json:"replica"`
	Since   time.Time `json:"since"`
}

// workload identifies a client across its connections and restarts.
type workload struct {
	identity string
	address  netip.Addr
}

func (c Client) workload() workload { return workload{c.Identity, c.Address} }

func clientOf(c *pb.XDSClient) Client {
	from, _ := netip.ParseAddrPort(c.GetAddress()) // the address of a TCP connection always parses
	return Client{
		Identity: c.GetIdentity(),
		Address:  from.Addr().Unmap(),
		Node:     brief.Clip(c.GetNode(), 32, ""),
		Sidecar:  c.GetRole() == "sidecar",
	}
}

// Region keeps the list of expected clients in Raft: those of departed replicas that have not connected to another replica.
type Region struct {
	Raft     interface{ Read(func(*state.State)) }
	Proposer interface {
		Propose(context.Context, state.Meta, state.Command) (state.Result, error)
	}
	XDS XDS
}

// XDS lists the clients of the region's replicas.
type XDS interface {
	RegionStatus(context.Context, *pb.XDSStatusRequest) []*pb.XDSServer
}

// Feature returns what a replica runs. meta describes its own writes.
func (r Region) Feature(meta func() state.Meta, now func() time.Time) feature.Feature {
	var nextSlowReview time.Time
	review := func(ctx context.Context) error {
		clients, _ := r.expected()
		if len(clients) == 0 {
			return nil
		}
		// Listing all clients is expensive, so slow down after a minute. A client that is missing by then needs an operator.
		newest := slices.MaxFunc(clients, func(a, b Client) int { return a.Since.Compare(b.Since) })
		if now().Sub(newest.Since) > time.Minute && time.Now().Before(nextSlowReview) {
			return nil
		}
		nextSlowReview = time.Now().Add(15 * time.Second)
		return r.review(ctx, meta(), now())
	}
	return feature.Feature{
		Tasks: []feature.Task{{Name: "look for the clients of replicas that have left", Every: 2 * time.Second, Do: review}},
		Snapshot: func() feature.Snapshot {
			clients, _ := r.expected()
			return Snapshot{Expected: clients}
		},
	}
}

// Expect records the clients of a replica that is about to leave.
func (r Region) Expect(ctx context.Context, meta state.Meta, leaver string, now time.Time) error {
	displaced := clientsOf(leaver, r.servers(ctx), now)
	if len(displaced) == 0 {
		return nil
	}
	for {
		clients, version := r.expected()
		err := r.store(ctx, meta, merge(displaced, clients), version)
		if !errors.Is(err, state.ErrConflict) || ctx.Err() != nil {
			return err
		}
	}
}

// clientsOf returns the clients of one replica. There are none if another replica serves at the same address, as pods do.
func clientsOf(leaver string, servers []*pb.XDSServer, now time.Time) (clients []Client) {
	i := slices.IndexFunc(servers, func(s *pb.XDSServer) bool { return s.GetReplica() == leaver })
	sharesAddress := func(s *pb.XDSServer) bool { return s != servers[i] && s.GetAddress() == servers[i].GetAddress() }
	if i < 0 || slices.ContainsFunc(servers, sharesAddress) {
		return nil
	}
	for _, connected := range servers[i].GetClients() {
		c := clientOf(connected)
		c.Replica, c.Since = leaver, now.UTC().Truncate(time.Second)
		clients = append(clients, c)
	}
	return clients
}

// merge lists each workload once. If there are too many it leaves out sidecars, which usually find another replica themselves.
func merge(newer, older []Client) (all []Client) {
	seen := map[workload]bool{}
	var sidecars []Client
	for _, c := range slices.Concat(newer, older) {
		switch {
		case seen[c.workload()]:
		case c.Sidecar:
			sidecars = append(sidecars, c)
		default:
			all = append(all, c)
		}
		seen[c.workload()] = true
	}
	all = append(all, sidecars...)
	return all[:min(len(all), maxClients)]
}

func (r Region) review(ctx context.Context, meta state.Meta, now time.Time) error {
	clients, version := r.expected()
	missing := stillMissing(clients, r.servers(ctx), now)
	var about state.About
	r.Raft.Read(func(s *state.State) { about = s.About() })
	if len(missing) == len(clients) || !feature.MayWrite(about) { // a restored region must first get its objects back
		return nil
	}
	if err := r.store(ctx, meta, missing, version); !errors.Is(err, state.ErrConflict) {
		return err
	}
	return nil // the list has changed meanwhile, so the next review tries again
}

// stillMissing returns the clients that have not reconnected, except those that have been missing for forgetAfter.
func stillMissing(clients []Client, servers []*pb.XDSServer, now time.Time) []Client {
	replicas := map[workload][]string{}
	for _, s := range servers {
		for _, c := range s.GetClients() {
			w := clientOf(c).workload()
			replicas[w] = append(replicas[w], s.GetReplica())
		}
	}
	return slices.DeleteFunc(slices.Clone(clients), func(c Client) bool {
		age := now.Sub(c.Since)
		// At first the leaving replica still lists its clients. After reportAfter, it has either stayed or joined again.
		showsReconnection := func(replica string) bool { return replica != c.Replica || age >= reportAfter }
		return age >= forgetAfter || slices.ContainsFunc(replicas[c.workload()], showsReconnection)
	})
}

func (r Region) servers(ctx context.Context) []*pb.XDSServer {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	return r.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
}

// expected returns the stored clients, and the version of their object.
func (r Region) expected() (clients []Client, version catalog.ObjectVersion) {
	var o *catalog.Object
	r.Raft.Read(func(s *state.State) { o = s.Object(keyOf(s)) })
	o = cmp.Or(o, &catalog.Object{})
	var stored spec
	if o.Deleted || json.Unmarshal(o.Spec, &stored) != nil {
		return nil, o.Version
	}
	return stored.Clients, o.Version
}

type spec struct {
	Clients []Client `json:"clients"`
}

func keyOf(s *state.State) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: kind, Name: s.About().Region}
}

func (r Region) store(ctx context.Context, meta state.Meta, clients []Client, seen catalog.ObjectVersion) (err error) {
	put := &state.PutObject{Deleted: len(clients) == 0, Seen: &seen}
	r.Raft.Read(func(s *state.State) { put.ObjectKey = keyOf(s) })
	if !put.Deleted {
		if put.Spec, err = json.Marshal(spec{clients}); err != nil {
			return err
		}
	}
	_, err = r.Proposer.Propose(ctx, meta, put)
	return err
}
