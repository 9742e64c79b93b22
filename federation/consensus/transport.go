package consensus

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
)

// raftListener accepts connections of the protocol fed-raft. A leader accepts only registered servers with
// their enrolled keys. Otherwise a replica that was removed, or left behind by a recovery, could depose it
// with a higher term. A follower cannot check this, because it may not know its leader's record yet.
type raftListener struct {
	net.Listener
	node atomic.Pointer[state.Node] // once it is open
	done chan struct{}
	once sync.Once
}

// Close implements net.Listener.
func (l *raftListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return l.Listener.Close()
}

// Accept implements net.Listener. When the port closes, it blocks until Raft stops too, because Raft would
// treat the closed listener as a failure.
func (l *raftListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			<-l.done
			return nil, err
		}
		if l.admits(c) {
			return c, nil
		}
		_ = c.Close()
	}
}

func (l *raftListener) admits(c net.Conn) bool {
	conn, ok := c.(*port.Conn)
	node := l.node.Load()
	if !ok || node == nil || !node.IsLeader() {
		return true
	}
	peer, _ := conn.Peer()
	registered := false
	node.Read(func(s *state.State) {
		record := s.Replica(peer.Name)
		registered = record != nil && bytes.Equal(record.PublicKey, keyOf(conn))
	})
	return registered
}

// keyOf returns the peer's public key, encoded as in its record.
func keyOf(c *port.Conn) []byte {
	secured, ok := c.Conn.(*tls.Conn)
	if !ok {
		return nil
	}
	shown := secured.ConnectionState().PeerCertificates
	if len(shown) == 0 {
		return nil
	}
	return shown[0].RawSubjectPublicKeyInfo
}

// raftStream carries Raft between the replicas of one region; it is a
// raft.StreamLayer.
type raftStream struct {
	net.Listener
	peers  *membership.Peers
	region string
}

// raftAddress encodes a replica's name with its address, because another replica may have taken over the
// address.
func raftAddress(name, address string) string { return name + "|" + address }

// Dial implements raft.StreamLayer, for addresses that [raftAddress] made.
func (s raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	name, target, ok := strings.Cut(string(address), "|")
	if !ok {
		return nil, fmt.Errorf("raft address %q: expected NAME|HOST:PORT", address)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.peers.Reach(ctx, port.Raft, s.region, name, target)
}

// NoteAddresses caches the addresses of the region's replicas. It keeps those whose records were deleted,
// because a leaving replica votes until its removal is committed. It drops a replica whose name or address
// another replica has taken.
func (r *Region) NoteAddresses() {
	replicas := append(r.members.Siblings(), r.members.Self)
	taken := map[string]bool{}
	for _, replica := range replicas {
		taken[replica.Name], taken[replica.PeerAddress] = true, true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.reached, func(id, address string) bool { return taken[catalog.ReplicaName(id)] || taken[address] })
	for _, replica := range replicas {
		r.reached[replica.RaftID()] = replica.PeerAddress
	}
}

// HoldConnections keeps Raft from connecting to other replicas until release is called. Call it before
// [Region.Open], to start Raft while the catalog with their addresses is still being loaded.
func (r *Region) HoldConnections() (release func()) {
	r.catalogLoaded = make(chan struct{})
	return func() { close(r.catalogLoaded) }
}

// addressOf returns the Raft address of a replica. node is nil while Raft starts.
func (r *Region) addressOf(raftID string, node *state.Node) (string, bool) {
	if self := r.members.Self; raftID == self.RaftID() { // Raft puts it into its requests
		return raftAddress(self.Name, self.PeerAddress), true
	}
	if r.catalogLoaded != nil {
		<-r.catalogLoaded
	}
	if conditions := r.members.Catalog.Conditions(); r.notedAt.Load() != conditions {
		r.NoteAddresses()
		r.notedAt.Store(conditions)
	}
	r.mu.Lock()
	address, ok := r.reached[raftID]
	r.mu.Unlock()
	if !ok && node != nil {
		var logged catalog.Replica
		logged, ok = node.UnappliedReplica(raftID)
		address = logged.PeerAddress
	}
	return raftAddress(catalog.ReplicaName(raftID), address), ok
}
