package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

// tryEvery is the pause between the heartbeats of [Gossip.Try].
const tryEvery = 200 * time.Millisecond

// Try tests whether a replica's gossip port is reachable at a new address. It sends heartbeats
// until one is answered or ctx ends.
func (g *Gossip) Try(ctx context.Context, replica NodeName, at netip.AddrPort) error {
	nonce := g.observer.nonce()
	answered := g.trials.begin(nonce, replica)
	defer g.trials.end(nonce)
	tick := time.NewTicker(tryEvery)
	defer tick.Stop()
	for seq := uint32(1); ; seq++ {
		_, clock := g.readClocks()
		request := encodeRequest(heartbeatRequest{Seq: seq, Nonce: nonce, From: g.self, Sent: clock, ReplySize: replyBase})
		if err := g.transport.sendVia(nil, kindHeartbeat, request, at); err != nil { // no tunnel, so over UDP
			return fmt.Errorf("UDP to %s: %w", at, err)
		}
		select {
		case <-answered:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("UDP to %s: no reply from %s after %d requests", at, replica, seq)
		case <-tick.C:
		}
	}
}

// Ask is like [Gossip.Try] for a caller that has not started its own gossip yet. It sends and receives on conn.
func Ask(ctx context.Context, conn net.PacketConn, ring *Keyring, trustDomain string, self, replica NodeName, at netip.AddrPort) error {
	m, err := newMetrics(nil, nil)
	if err != nil {
		return err
	}
	nonce := randomNonce()
	answered := false
	t := &transport{
		conn: conn, keyring: ring, domain: []byte(trustDomain), metrics: m, passes: func(netip.AddrPort) bool { return true },
		onHeartbeat: func(plain []byte, _ netip.AddrPort, _ *tunnel) {
			if r, err := decodeReply(plain); err == nil && r.Nonce == nonce && r.From == replica {
				answered = true
			}
		},
	}
	b := make([]byte, maxPacket)
	for seq := uint32(1); ctx.Err() == nil; seq++ {
		request := encodeRequest(heartbeatRequest{Seq: seq, Nonce: nonce, From: self, Sent: time.Now().UnixNano(), ReplySize: replyBase})
		if err := t.sendVia(nil, kindHeartbeat, request, at); err != nil { // no tunnel, so over UDP
			return fmt.Errorf("UDP to %s: %w", at, err)
		}
		for end := time.Now().Add(tryEvery); time.Now().Before(end); {
			_ = conn.SetReadDeadline(end)
			n, from, err := conn.ReadFrom(b)
			if err != nil {
				wait.For(ctx, time.Until(end))
				break
			}
			if from, err := addrPort(from); err == nil {
				t.packet(b[:n], from, nil) // calls onHeartbeat, which sets answered
			}
			if answered {
				return nil
			}
		}
	}
	return fmt.Errorf("UDP to %s: no reply from %s", at, replica)
}

// trials are the heartbeats that [Gossip.Try] waits for, by nonce.
type trials struct {
	mu      sync.Mutex
	waiting map[uint64]trial
}

type trial struct {
	replica  NodeName
	answered chan struct{}
}

func (t *trials) begin(nonce uint64, replica NodeName) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting == nil {
		t.waiting = map[uint64]trial{}
	}
	pending := trial{replica, make(chan struct{}, 1)}
	t.waiting[nonce] = pending
	return pending.answered
}

func (t *trials) end(nonce uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.waiting, nonce)
}

// answered reports whether a reply has the nonce of a running [Gossip.Try]. That call succeeds only if the reply came over UDP from
// the expected replica.
func (t *trials) answered(r heartbeatReply, overUDP bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending, ok := t.waiting[r.Nonce]
	if ok && overUDP && pending.replica == r.From {
		wait.Wake(pending.answered)
	}
	return ok
}
