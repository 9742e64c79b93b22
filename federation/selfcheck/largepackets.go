package selfcheck

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
)

var codeLargePacketsDropped = problem.Networks.Declare("large-packets-dropped", problem.Error, "Network drops large packets",
	problem.See("../operate/recover.md#a-path-drops-large-packets"), problem.Follows(problem.PausedReplica))

const (
	// lookEvery is how often the suspects are listed. A replica is tested if it is a suspect twice in a row.
	lookEvery = 3 * time.Second
	// answerTimeout is how long the peer has to answer one probe.
	answerTimeout = 2 * time.Second
	// smallProbe fits into a packet on every path. largeProbe fills a packet even on a link with jumbo frames.
	smallProbe, largeProbe = 64, 10_000
	// maxTests limits the replicas that are tested at once.
	maxTests = 16
)

// LargePacketDetector tests the paths to replicas that answer heartbeats, but to which TCP does not work.
type LargePacketDetector struct {
	// Suspects returns those replicas. It is empty in a healthy federation, so that nothing is sent.
	Suspects func() []catalog.Replica

	mu sync.Mutex
	// dropping has the replicas with such a path, by REGION/NAME.
	dropping map[string]finding
}

type finding struct {
	replica catalog.Replica
	since   time.Time
}

// Feature returns what the detector adds to a replica.
func (d *LargePacketDetector) Feature() feature.Feature {
	return feature.Feature{Run: []func(context.Context) error{d.run}, Snapshot: d.snapshot}
}

func (d *LargePacketDetector) run(ctx context.Context) error {
	var before map[string]catalog.Replica
	for wait.Poll(ctx, lookEvery) {
		suspects := map[string]catalog.Replica{}
		for _, r := range d.Suspects() {
			suspects[r.Region+"/"+r.Name] = r
		}
		d.mu.Lock()
		maps.DeleteFunc(d.dropping, func(name string, _ finding) bool { return suspects[name].Name == "" })
		d.mu.Unlock()
		var tests sync.WaitGroup
		started := 0
		for name, r := range suspects { // in a random order, so that all get their turn
			if before[name].Name != "" && started < maxTests {
				started++
				tests.Go(func() { d.note(name, r, dropsLargePackets(ctx, r.PeerAddress)) })
			}
		}
		tests.Wait()
		before = suspects
	}
	return nil
}

func (d *LargePacketDetector) note(name string, r catalog.Replica, drops bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !drops {
		delete(d.dropping, name)
		return
	}
	if _, known := d.dropping[name]; known {
		return // keep the time of the first finding
	}
	if d.dropping == nil {
		d.dropping = map[string]finding{}
	}
	d.dropping[name] = finding{r, time.Now()}
}

// dropsLargePackets reports whether a peer port answers small probes and no large ones. It alternates them, so
// that a lost packet or a short outage is not mistaken for that.
func dropsLargePackets(ctx context.Context, address string) bool {
	for range 2 {
		if probe(ctx, address, largeProbe) != unanswered || probe(ctx, address, smallProbe) != answered {
			return false
		}
	}
	return true
}

type outcome int

const (
	notConnected outcome = iota
	answered
	unanswered
)

// probe sends the beginning of a TLS handshake of the given size, followed by the alert close_notify. A TLS server of
// any release closes the connection once all of it has arrived, and takes it for a client that has gone away.
func probe(ctx context.Context, address string, size int) outcome {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	conn, err := sockets.Dial(ctx, "tcp", address)
	if err != nil {
		return notConnected
	}
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(answerTimeout)) != nil {
		return notConnected
	}
	const handshakeRecord, alertRecord, clientHello = 22, 21, 1
	message := binary.BigEndian.AppendUint16([]byte{handshakeRecord, 3, 3}, uint16(size))
	message = binary.BigEndian.AppendUint16(append(message, clientHello, 0), uint16(size)) // four bytes more than follow
	message = append(message, make([]byte, size-4)...)
	message = append(message, alertRecord, 3, 3, 0, 2, 1, 0)
	if _, err = conn.Write(message); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return unanswered
	}
	return answered
}

func (d *LargePacketDetector) snapshot() feature.Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	var s LargePackets
	for _, name := range slices.Sorted(maps.Keys(d.dropping)) {
		f := d.dropping[name]
		s.Replicas = append(s.Replicas, f.replica)
		s.Since = wait.Earliest(s.Since, f.since)
	}
	return s
}

// LargePackets lists the replicas to which large packets are dropped.
type LargePackets struct {
	Replicas []catalog.Replica
	Since    time.Time
}

// Examine implements [feature.Snapshot].
func (s LargePackets) Examine(facts *feature.Facts) []feature.Problem {
	if len(s.Replicas) == 0 {
		return nil
	}
	var names, regions []string
	for _, r := range s.Replicas {
		names = append(names, r.Region+"/"+r.Name+" ("+r.PeerAddress+")")
		regions = append(regions, r.Region)
	}
	return []feature.Problem{{
		Code: codeLargePacketsDropped, Subject: "replica " + facts.Replica,
		Expected: "the path to every replica carries packets up to the MTU of this machine, or reports its own MTU by ICMP",
		Found: "the path to " + strings.Join(brief.Most(names, 3), ", ") + " drops large packets; " +
			"heartbeats and small TCP packets pass, so the ports are open, but no TLS handshake completes",
		Action: "lower the MTU of the machines to that of the path, clamp the TCP MSS at the tunnel or VPN, " +
			"or allow the ICMP messages \"fragmentation needed\" and \"packet too big\"; no data is lost",
		Since: s.Since, Affects: feature.OfRegion(slices.Compact(regions)...),
	}}
}
