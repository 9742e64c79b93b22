package enroll

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// Trial listens on a replica's addresses while it joins, so that the admitting replica can
// test them. A blocked port is then reported while the operator is still watching.
type Trial struct {
	nonce [trialBytes]byte
	// overTCP is set when a client connects, and overUDP when a packet with the nonce arrives.
	overTCP, overUDP atomic.Bool
	tcp              net.Listener
	udp              net.PacketConn
	work             sync.WaitGroup
}

const (
	trialBytes = 32
	// trialTimeout is how long an address may take to answer.
	trialTimeout = 3 * time.Second
	trialEvery   = 300 * time.Millisecond // how long each UDP packet waits for its echo
)

// ListenForTrial listens at HOST:PORT of this machine for TCP and UDP, until the trial
// is closed.
func ListenForTrial(peer, gossip string) (*Trial, error) {
	t := &Trial{}
	rand.Read(t.nonce[:])
	var err error
	if t.tcp, err = net.Listen("tcp", peer); err != nil {
		return nil, err
	}
	if t.udp, err = net.ListenPacket("udp", gossip); err != nil {
		_ = t.tcp.Close()
		return nil, err
	}
	t.work.Go(t.greet)
	t.work.Go(t.echo)
	return t, nil
}

// greet sends the nonce to every client that connects.
func (t *Trial) greet() {
	for {
		c, err := t.tcp.Accept()
		if err != nil {
			return
		}
		_ = c.SetDeadline(time.Now().Add(trialTimeout))
		_, err = c.Write(t.nonce[:])
		t.overTCP.Store(t.overTCP.Load() || err == nil)
		_ = c.Close()
	}
}

// echo replies to packets that contain the nonce, and ignores all others.
func (t *Trial) echo() {
	b := make([]byte, trialBytes+1) // the extra byte keeps a longer packet from being cut to a match
	for {
		n, from, err := t.udp.ReadFrom(b)
		if err != nil {
			return
		}
		if bytes.Equal(b[:n], t.nonce[:]) {
			t.overUDP.Store(true)
			_, _ = t.udp.WriteTo(b[:n], from)
		}
	}
}

// GossipAddr returns the UDP address on which the trial listens.
func (t *Trial) GossipAddr() net.Addr { return t.udp.LocalAddr() }

// Close ends the trial.
func (t *Trial) Close() {
	_ = t.tcp.Close()
	_ = t.udp.Close()
	t.work.Wait()
}

// Arrived reports whether a UDP packet from the admitting replica arrived. known is false if that replica did not connect over
// TCP. It may then not have run the test at all.
func (t *Trial) Arrived() (udp, known bool) { return t.overUDP.Load(), t.overTCP.Load() }

// testAddresses returns a warning for each address of a joiner that this replica cannot reach.
func testAddresses(ctx context.Context, r catalog.Replica, nonce []byte) (warnings []string) {
	if len(nonce) != trialBytes {
		return nil // the joiner has not started a trial
	}
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	var tcpErr, udpErr error
	var both sync.WaitGroup
	both.Go(func() { tcpErr = tryTCP(ctx, r.PeerAddress, nonce) })
	both.Go(func() { udpErr = tryUDP(ctx, r.GossipAddress, nonce) })
	both.Wait()
	const advice = "allow the port in the firewalls, or start the agent with an address at which other replicas can reach this machine"
	if tcpErr != nil {
		warnings = append(warnings, fmt.Sprintf("the replica that admitted this one cannot reach it over TCP at %s (%v): %s (--peer-address)",
			r.PeerAddress, tcpErr, advice))
	}
	if udpErr != nil && tcpErr != nil { // otherwise the joiner gives its own, more precise warning
		warnings = append(warnings, fmt.Sprintf("the replica that admitted this one cannot reach it over UDP at %s (%v): %s (--gossip-address)",
			r.GossipAddress, udpErr, advice))
	}
	return warnings
}

// tryTCP connects to a joiner, and expects its nonce.
func tryTCP(ctx context.Context, address string, nonce []byte) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer c.Close()
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	got := make([]byte, len(nonce))
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, nonce) {
		return errors.New("a different server answers at that address")
	}
	return nil
}

func tryUDP(ctx context.Context, address string, nonce []byte) error {
	c, err := new(net.Dialer).DialContext(ctx, "udp", address)
	if err != nil {
		return err
	}
	defer c.Close()
	got := make([]byte, len(nonce)+1)
	for ctx.Err() == nil {
		_, _ = c.Write(nonce) // an error concerns an earlier packet, so keep trying
		_ = c.SetReadDeadline(time.Now().Add(trialEvery))
		if n, err := c.Read(got); err == nil && bytes.Equal(got[:n], nonce) {
			return nil
		} else if err == nil {
			continue
		}
		if !wait.For(ctx, trialEvery/3) { // a closed port fails the read at once, so pause
			break
		}
	}
	return fmt.Errorf("no answer in %s", trialTimeout)
}
