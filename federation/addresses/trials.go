package addresses

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/port"
)

// A replica cannot tell by itself whether it is reachable. It therefore announces its addresses to the other
// replicas of the region. Each of them tests new addresses over TCP and UDP, and returns the result.

const (
	trialEvery = 200 * time.Millisecond
	// trialTimeout is how long an address may take to answer.
	trialTimeout = 3 * time.Second
	// trialRetry is the delay before a failed test is repeated.
	trialRetry = 10 * time.Second
	// trialValid is how long a result is kept after a replica stops announcing its addresses.
	trialValid = 30 * time.Second
)

// Trials holds this replica's connection tests of the other replicas in the region.
type Trials struct {
	mu  sync.Mutex
	all map[string]*trial // by name
}

// trial is the connection test of one replica.
type trial struct {
	Replica, Peer, Gossip   string    // the replica's name, and the two addresses that it announced
	PeerErr, GossipErr      string    // "" if the address was reached
	begun, ended, announced time.Time // of the latest test, and of the latest announcement
}

// Hear records the addresses that a replica announces. It returns the test result for them, or nil if there is none yet.
func (t *Trials) Hear(replica, peer, gossip string, now time.Time) *pb.AddressTrial {
	if ValidateHostPort("peer address", peer) != nil || ValidateHostPort("gossip address", gossip) != nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = map[string]*trial{}
	}
	test := t.all[replica]
	if test == nil || test.Peer != peer || test.Gossip != gossip {
		test = &trial{Replica: replica, Peer: peer, Gossip: gossip}
		t.all[replica] = test
	}
	test.announced = now
	if test.ended.IsZero() {
		return nil
	}
	return &pb.AddressTrial{PeerAddress: peer, GossipAddress: gossip, PeerError: test.PeerErr, GossipError: test.GossipErr}
}

// due returns the tests to run now, and marks them as started.
func (t *Trials) due(now time.Time) (list []*trial) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.all, func(_ string, test *trial) bool { return now.Sub(test.announced) > trialValid })
	for _, test := range t.all {
		failed := test.PeerErr != "" || test.GossipErr != ""
		finished := !test.ended.Before(test.begun)
		if test.begun.IsZero() || failed && finished && now.Sub(test.ended) > trialRetry {
			test.begun = now
			list = append(list, test)
		}
	}
	return list
}

func (t *Trials) end(test *trial, peerErr, gossipErr error, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	test.PeerErr, test.GossipErr, test.ended = textOf(peerErr), textOf(gossipErr), now
}

// List returns the results so far.
func (t *Trials) List() (out []trial) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, test := range t.all {
		if !test.ended.IsZero() {
			out = append(out, *test)
		}
	}
	return out
}

const maxTrialError = 300

func textOf(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxTrialError)], "")
}

// TryAddresses runs the tests that are due, until ctx ends.
func (w *Tracker) TryAddresses(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for wait.Poll(ctx, trialEvery) {
		for _, test := range w.Trials.due(time.Now()) {
			running.Go(func() {
				testCtx, cancel := context.WithTimeout(ctx, trialTimeout)
				defer cancel()
				peerErr, gossipErr := w.tryBoth(testCtx, test.Replica, test.Peer, test.Gossip)
				w.Trials.end(test, peerErr, gossipErr, time.Now())
				if peerErr != nil || gossipErr != nil {
					w.Log.Warn("a replica of this region is not reachable at the address that it advertises", "peer", test.Replica, "tcp", textOf(peerErr), "udp", textOf(gossipErr))
				}
			})
		}
	}
	return nil
}

// DialGossip opens a gossip stream to a replica, inside the cluster if possible.
func (w *Tracker) DialGossip(ctx context.Context, peer gossip.NodeName, address string) (net.Conn, error) {
	return w.Peers.Reach(ctx, port.Gossip, peer.Region, peer.Name, address)
}

// tryBoth connects to a replica's peer address, and sends a heartbeat to its gossip address. A response from
// a different replica is a failure.
func (w *Tracker) tryBoth(ctx context.Context, name, peer, gossipAt string) (peerErr, gossipErr error) {
	region := w.Info.Replica.Region
	if gossip.TCPOnly(gossipAt) || gossip.TCPOnly(w.Info.Replica.GossipAddress) {
		// There is no UDP to test. Reach prefers the address inside a cluster, whose pods often cannot reach their load balancer.
		conn, err := w.Peers.Reach(ctx, port.GRPC, region, name, peer)
		if err != nil {
			return fmt.Errorf("TCP: %w", err), nil
		}
		_ = conn.Close()
		return nil, nil
	}
	var both sync.WaitGroup
	both.Go(func() {
		conn, err := w.Peers.Dialer.Dial(ctx, port.GRPC, peer, identity.AllowID(identity.ReplicaID(w.Info.TrustDomain, region, name)))
		if err != nil {
			peerErr = fmt.Errorf("TCP: %w", err)
			return
		}
		_ = conn.Close()
	})
	at, err := LookUp(ctx, net.DefaultResolver.LookupNetIP, gossipAt)
	if err == nil {
		err = w.Gossip.Try(ctx, gossip.NodeName{Region: region, Name: name}, at)
	}
	both.Wait()
	return peerErr, err
}
