package leases

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/federator/federator/machine/lease"
)

const (
	// writeTimeout limits one write, and maxQueued the reports that wait for a client that does not read.
	writeTimeout = 5 * time.Second
	maxQueued    = 64
	// renewalSlots is the number of moments in each period at which the clients renew. The process then wakes up for
	// many renewals at once, which costs far less than waking up for each.
	renewalSlots = 3
)

// session is the connection of one machine. It has a goroutine for writing only while there is something to write.
type session struct {
	conn   net.Conn
	tls    *tls.Conn
	frames lease.Reader
	// slot is one of the times at which the client should renew.
	slot time.Time

	mu      sync.Mutex
	queue   []lease.Report
	writing bool
	// done is true once nothing more may be queued.
	done   bool
	writer sync.WaitGroup
}

func newSession(conn net.Conn, secured *tls.Conn, started time.Time, n int) *session {
	slot := started.Add(-time.Duration(n%renewalSlots) * lease.RenewEvery / renewalSlots)
	return &session{conn: conn, tls: secured, frames: lease.Reader{From: secured}, slot: slot}
}

func (s *session) readHello(hello *lease.Hello) error {
	if err := s.conn.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if _, err := s.frames.Read(hello, lease.MaxHello); err != nil {
		return fmt.Errorf("read the machine's hello: %w", err)
	}
	return s.conn.SetReadDeadline(time.Time{}) // the sweep ends a connection without frames
}

// send queues a report. After one with a refusal, the connection is closed.
func (s *session) send(r lease.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return
	}
	if len(s.queue) >= maxQueued {
		s.done = true
		s.abort()
		return
	}
	s.queue = append(s.queue, r)
	s.done = r.Refusal != nil
	if !s.writing {
		s.writing = true
		s.writer.Go(s.write)
	}
}

func (s *session) write() {
	for {
		s.mu.Lock()
		reports := s.queue
		s.queue = nil
		s.writing = len(reports) > 0
		s.mu.Unlock()
		if len(reports) == 0 {
			return
		}
		for _, r := range reports {
			now := time.Now()
			if r.Seq == 0 && r.Refusal == nil {
				r.RenewIn = lease.RenewEvery - now.Sub(s.slot)%lease.RenewEvery
			}
			if s.conn.SetWriteDeadline(now.Add(writeTimeout)) != nil || lease.Write(s.tls, r) != nil || r.Refusal != nil {
				s.abort()
			}
		}
	}
}

// abort ends the connection without blocking. Its reader then fails.
func (s *session) abort() { _ = s.tls.NetConn().Close() }

// close waits for the queued reports, and releases the connection.
func (s *session) close() {
	s.mu.Lock()
	s.done = true
	s.mu.Unlock()
	s.writer.Wait()
	s.abort()
	_ = s.conn.Close()
}
