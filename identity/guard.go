package identity

import (
	"crypto/tls"
	"io"
	"slices"
	"sync"
)

// Guard closes open connections whose peer is no longer trusted. TLS itself verifies a peer only
// during the handshake.
type Guard struct {
	verifier *Verifier
	cancel   func()

	mu    sync.Mutex
	conns map[io.Closer]guarded
}

// NewGuard returns a guard that verifies its connections again whenever the trust list changes. Close ends it.
func NewGuard(v *Verifier) *Guard {
	g := &Guard{verifier: v, conns: map[io.Closer]guarded{}}
	g.cancel = v.OnChange(g.sweep)
	return g
}

// Track watches a connection after its mutual handshake, until release is called. conn must be
// comparable, and its Close must not block. For a [tls.Conn], pass its NetConn, because its own
// Close first sends an alert.
func (g *Guard) Track(conn io.Closer, cs tls.ConnectionState) (release func()) {
	if err := g.admit(conn, cs); err != nil {
		_ = conn.Close()
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.conns, conn)
	}
}

func (g *Guard) admit(conn io.Closer, cs tls.ConnectionState) error {
	c, err := newChain(cs.PeerCertificates)
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.conns[conn] = guarded{c, revocationsOf(g.verifier, c)}
	g.mu.Unlock()
	// The list may have changed between the handshake and now.
	_, err = g.verifier.trust(c)
	return err
}

// guarded is the peer of a connection. revocations is the result of [revocationsOf] when the peer was last verified.
type guarded struct {
	*chain
	revocations []Revocation
}

// revocationsOf returns the revocations in effect that match a chain or name its region.
func revocationsOf(v *Verifier, c *chain) []Revocation {
	listed := v.List().Revoked
	v.mu.RLock()
	defer v.mu.RUnlock()
	var found []Revocation
	for _, r := range slices.Concat(listed, v.extraRevocations) {
		if r.Region == c.region || r.matches(c) {
			found = append(found, r)
		}
	}
	return found
}

// Close stops watching; the connections stay as they are.
func (g *Guard) Close() { g.cancel() }

// sweep closes the connections that the trust list no longer allows. An open connection still has the chain of its handshake, whose
// certificate may since have expired and whose CA may have been rotated out of the list. That alone is no reason to close it. But if
// the peer is revoked later, the revocation names its current key and does not match the old chain. So after any revocation in the
// peer's region, or the region's removal, the old chain must pass verification again, apart from its expiry.
func (g *Guard) sweep() {
	for _, conn := range g.distrusted() {
		_ = conn.Close() // Close may call release, so the lock must not be held
	}
}

func (g *Guard) distrusted() []io.Closer {
	g.mu.Lock()
	defer g.mu.Unlock()
	var out []io.Closer
	list := g.verifier.List()
	for conn, peer := range g.conns {
		revocations := revocationsOf(g.verifier, peer.chain)
		if slices.Equal(revocations, peer.revocations) && list.ListsRegion(peer.region, peer.epoch) {
			continue // nothing in the list has changed for this peer
		}
		g.conns[conn] = guarded{peer.chain, revocations}
		if _, err := g.verifier.trust(peer.chain); err != nil {
			out = append(out, conn)
			delete(g.conns, conn)
		}
	}
	return out
}
