package acme

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/internal/wait"
)

const (
	// updateTimeout limits how long an update waits for the region's leader.
	updateTimeout = 8 * time.Second
	// A key may send a burst for an order of 100 names, with its deletions.
	updatesPerSecond, updateBurst = 5, 400
	// messagesPerSecond limits all senders together, before a signature is checked.
	messagesPerSecond = 500
	maxConnections    = 256
	// fudge is the difference of the clocks that a signed response allows, in seconds.
	fudge = 300
)

// keepServing serves an address until ctx ends. One that cannot be opened does not stop the replica.
func (s *Service) keepServing(ctx context.Context, address string) error {
	for {
		err := s.serve(ctx, address)
		if ctx.Err() != nil {
			return nil
		}
		s.noteObstacle(address, err)
		if !wait.For(ctx, 2*time.Second) {
			return nil
		}
	}
}

func (s *Service) serve(ctx context.Context, address string) error {
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	defer packets.Close()
	connections, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer connections.Close()
	s.noteObstacle(address, nil)
	return s.serveOn(ctx, packets, connections)
}

// serveOn returns when ctx ends or a socket fails.
func (s *Service) serveOn(ctx context.Context, packets net.PacketConn, connections net.Listener) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	limit := rate.NewLimiter(messagesPerSecond, messagesPerSecond)
	var running sync.WaitGroup
	for _, server := range []*dns.Server{{PacketConn: packets}, {Listener: netutil.LimitListener(connections, maxConnections)}} {
		server.UDPSize = dns.DefaultMsgSize
		server.TsigProvider = signer(s.secretOf)
		server.MsgAcceptFunc = func(h dns.Header) dns.MsgAcceptAction { return accept(h, limit) }
		server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, m *dns.Msg) { _ = send(w, s.respond(ctx, w, m)) })
		server.NotifyStartedFunc = func() {
			running.Go(func() {
				<-ctx.Done()
				_ = server.Shutdown()
			})
		}
		running.Go(func() { stop(server.ActivateAndServe()) })
	}
	running.Wait()
	return context.Cause(ctx)
}

func accept(h dns.Header, limit *rate.Limiter) dns.MsgAcceptAction {
	const isResponse = 1 << 15
	switch opcode := int(h.Bits>>11) & 0xf; {
	case h.Bits&isResponse != 0, !limit.Allow():
		return dns.MsgIgnore
	case opcode != dns.OpcodeUpdate && opcode != dns.OpcodeQuery:
		return dns.MsgRejectNotImplemented
	case h.Qdcount != 1 || h.Ancount > zonerecords.MaxChallenges || h.Nscount > 2*zonerecords.MaxChallenges || h.Arcount > 2:
		return dns.MsgReject
	}
	return dns.MsgAccept
}

// send keeps the time in a TSIG record that cannot be signed. WriteMsg would clear it, and nsupdate would then blame the clocks.
func send(w dns.ResponseWriter, reply *dns.Msg) error {
	if t := reply.IsTsig(); t == nil || t.Error != dns.RcodeBadKey && t.Error != dns.RcodeBadSig {
		return w.WriteMsg(reply)
	}
	packed, err := reply.Pack()
	if err != nil {
		return err
	}
	_, err = w.Write(packed)
	return err
}

func (s *Service) respond(ctx context.Context, w dns.ResponseWriter, m *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(m)
	if len(m.Question) != 1 { // the header has promised one
		return reply.SetRcode(m, dns.RcodeFormatError)
	}
	signature := m.IsTsig()
	var key zonerecords.KeyName
	if signature != nil {
		key = zonerecords.ParseKeyName(publiczone.Canonical(signature.Hdr.Name))
		reply.SetTsig(signature.Hdr.Name, signature.Algorithm, fudge, time.Now().Unix())
	}
	switch {
	case signature != nil && w.TsigStatus() != nil:
		code, reason := tsigFailure(w.TsigStatus())
		reply.Rcode = dns.RcodeNotAuth
		reply.IsTsig().Error = code
		if code == dns.RcodeBadTime {
			reportClock(reply.IsTsig(), signature)
		}
		if s.secretOf(key.String()) != nil {
			s.noteUpdate(key, errors.New(reason))
		} else {
			s.noteUnknownKey(key, w.RemoteAddr())
		}
	case m.Opcode == dns.OpcodeQuery:
		s.answerQuery(reply)
	case signature == nil:
		reply.Rcode = dns.RcodeRefused
	default:
		err := s.update(ctx, key, w.RemoteAddr().String(), m)
		s.noteUpdate(key, err)
		reply.Rcode = rcodeOf(err)
	}
	return reply
}

func rcodeOf(err error) int {
	if err == nil {
		return dns.RcodeSuccess
	}
	if own, ok := errors.AsType[rcodeError](err); ok {
		return own.rcode
	}
	return dns.RcodeRefused
}

// answerQuery only tells clients the zone of a name, for which they ask for its SOA record.
func (s *Service) answerQuery(reply *dns.Msg) {
	q := reply.Question[0]
	relative, inZone := publiczone.Relative(publiczone.Canonical(q.Name), s.Zone.Zone)
	if !inZone || q.Qtype != dns.TypeSOA {
		reply.Rcode = dns.RcodeRefused
		return
	}
	zone := dns.Fqdn(s.Zone.Zone)
	soa := &dns.SOA{Hdr: dns.RR_Header{Name: zone, Rrtype: dns.TypeSOA, Class: dns.ClassINET}, Ns: zone, Mbox: "hostmaster." + zone, Serial: 1}
	reply.Authoritative = true
	if relative == "" {
		reply.Answer = []dns.RR{soa}
	} else {
		reply.Ns = []dns.RR{soa}
	}
}

// update applies all records of a signed message, or none.
func (s *Service) update(ctx context.Context, key zonerecords.KeyName, from string, m *dns.Msg) error {
	if !s.limitOf(key).Allow() {
		return fmt.Errorf("the key has sent more than %d updates a second", updatesPerSecond)
	}
	edits, err := readUpdate(m, s.Zone.Zone)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	signing := s.find(key.String())
	refusal := s.Provenance.CheckACMEKey(signing.credential(), signing.Created) // first, because it may wait for another region
	if err := s.Raft.CatchUp(ctx); err != nil {
		return rcodeError{dns.RcodeServerFailure, err}
	}
	if signing.Secret == nil || !bytes.Equal(signing.Secret, s.secretOf(key.String())) {
		return errors.New("the key has been deleted")
	}
	if refusal != nil {
		return refusal
	}
	var added *zonerecords.Challenge
	for _, e := range edits {
		if e.deletes { // which reaches only the key's own values
			continue
		}
		if err := s.mayAdd(key, e.Challenge); err != nil {
			return err
		}
		added = &e.Challenge
	}
	change := func(values []zonerecords.Challenge) []zonerecords.Challenge {
		return applyEdits(values, edits, time.Now())
	}
	if err := s.changeChallenges(ctx, state.Meta{Actor: "acme-key:" + key.String(), From: from}, key, change); err != nil {
		return rcodeError{dns.RcodeServerFailure, err}
	}
	if added != nil {
		s.awaitReplicas(ctx, *added)
	}
	return nil
}

func (s *Service) limitOf(key zonerecords.KeyName) *rate.Limiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limits[key] == nil {
		s.limits[key] = rate.NewLimiter(updatesPerSecond, updateBurst)
	}
	return s.limits[key]
}
