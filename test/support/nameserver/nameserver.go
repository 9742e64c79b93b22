// Package nameserver is a DNS server whose records a test sets.
package nameserver

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/miekg/dns"
)

// Server answers as a recursive resolver does.
type Server struct {
	t        testing.TB
	udp, tcp string

	mu      sync.Mutex
	records []dns.RR
	failing []uint16
}

// New starts a server on loopback. It stops when the test ends.
func New(t testing.TB) *Server {
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	streams, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := On(t, packets)
	s.tcp = streams.Addr().String()
	s.serve(&dns.Server{Listener: streams})
	return s
}

// On starts a server that uses only UDP.
func On(t testing.TB, packets net.PacketConn) *Server {
	s := &Server{t: t, udp: packets.LocalAddr().String()}
	s.serve(&dns.Server{PacketConn: packets})
	return s
}

func (s *Server) serve(server *dns.Server) {
	started := make(chan struct{})
	server.Handler, server.NotifyStartedFunc = dns.HandlerFunc(s.answer), func() { close(started) }
	var running sync.WaitGroup
	running.Go(func() { _ = server.ActivateAndServe() })
	<-started
	s.t.Cleanup(func() {
		_ = server.Shutdown()
		running.Wait()
	})
}

// Dial connects to the server, whichever address it is given.
func (s *Server) Dial(ctx context.Context, network, _ string) (net.Conn, error) {
	address := s.udp
	if network == "tcp" {
		address = s.tcp
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Set replaces all records by lines of a zone file, such as "db.example. 1 A 127.0.0.2".
func (s *Server) Set(lines ...string) {
	var records []dns.RR
	for _, line := range lines {
		record, err := dns.NewRR(line)
		if err != nil {
			s.t.Fatal(err)
		}
		records = append(records, record)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = records
}

// Fail answers the queries of exactly these types with SERVFAIL.
func (s *Server) Fail(types ...uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing = types
}

func (s *Server) answer(w dns.ResponseWriter, query *dns.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	question, reply := query.Question[0], new(dns.Msg).SetReply(query)
	reply.RecursionAvailable, reply.Rcode = true, dns.RcodeNameError
	name := dns.CanonicalName(question.Name)
	for _, record := range s.records { // an alias comes before its target
		if record.Header().Name != name {
			continue
		}
		reply.Rcode = dns.RcodeSuccess
		alias, isAlias := record.(*dns.CNAME)
		if isAlias {
			name = alias.Target
		}
		if isAlias || record.Header().Rrtype == question.Qtype {
			reply.Answer = append(reply.Answer, record)
		}
	}
	if slices.Contains(s.failing, question.Qtype) {
		reply.Rcode, reply.Answer = dns.RcodeServerFailure, nil
	}
	if w.LocalAddr().Network() == "udp" {
		reply.Truncate(dns.MinMsgSize)
	}
	_ = w.WriteMsg(reply)
}

// Disconnect makes every DNS query of the process fail without being sent. The hosts file still works. Call it in TestMain.
func Disconnect() {
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests do not use the machine's name servers")
	}
}
