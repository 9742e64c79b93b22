package connprobe

import (
	"errors"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/test/support/must"
)

func TestResolverReportAdvisesByTheCause(t *testing.T) {
	down := Findings{&connprobepb.Report{Gaps: []string{nothingTried + " from west"}}}
	up := Findings{&connprobepb.Report{}}
	for name, c := range map[string]struct {
		replicas Findings
		report   ResolverReport
		code     *problem.Kind
		action   string
	}{
		"slow":                     {up, ResolverReport{Uncached: timedOut}, codeResolver, "dns config"},
		"slow without replicas":    {down, ResolverReport{Uncached: timedOut}, codeDNSUnreachable, "repair those replicas"},
		"silent without replicas":  {down, ResolverReport{Forwarding: timedOut}, codeDNSUnreachable, "repair those replicas"},
		"a TTL without replicas":   {down, ResolverReport{AnsweredTTL: 30}, codeResolver, "min-cache-ttl"},
		"listens only on loopback": {up, ResolverReport{Forwarding: refused}, codeDNSUnreachable, "set interface"},
		"denies this machine":      {up, ResolverReport{Forwarding: answeredRefused}, codeDNSUnreachable, "access-control"},
	} {
		c.report.MayLackReplicas = c.replicas.LacksNameServers()
		found := c.report.Examine(nil)
		if len(found) != 1 || found[0].Code != c.code || !strings.Contains(found[0].Action, c.action) {
			t.Errorf("%s: found %+v", name, found)
		}
	}
}

func TestFindingsBlameTheZoneForREFUSED(t *testing.T) {
	for failure, want := range map[string]string{answeredRefused: "set the same zone", timedOut: "open that port"} {
		query := &connprobepb.Query{From: "b", By: "b0", Region: "a", Replica: "a0", Failure: failure}
		found := Findings{&connprobepb.Report{Queries: []*connprobepb.Query{query}}}.Examine(nil)
		if len(found) != 1 || !strings.HasPrefix(found[0].Action, want) {
			t.Errorf("%s: found %+v", failure, found)
		}
	}
}

// With a minimum TTL, dnsmasq passes the first answer on unchanged, and stretches only those from its cache.
func TestResolverTryFindsTheTTLOfTheCache(t *testing.T) {
	var cached sync.Map
	handler := mdns.HandlerFunc(func(w mdns.ResponseWriter, query *mdns.Msg) {
		q, answer := query.Question[0], new(mdns.Msg).SetReply(query)
		header := mdns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: mdns.ClassINET, Ttl: 1}
		if _, isCached := cached.LoadOrStore(q, true); isCached {
			header.Ttl = 600
		}
		switch {
		case strings.Contains(q.Name, ".svc."):
			answer.Rcode = mdns.RcodeNameError
		case q.Qtype == mdns.TypeTXT:
			answer.Answer = []mdns.RR{&mdns.TXT{Hdr: header, Txt: []string{"1.0.0"}}}
		case q.Qtype == mdns.TypeA:
			answer.Answer = []mdns.RR{&mdns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(answer)
	})
	found := Resolver{Address: serveDNS(t, handler), Zone: "clusterset.local", TTL: 1}.Try(t.Context()).Examine(nil)
	if len(found) != 1 || !strings.Contains(found[0].Found, "600 s") {
		t.Errorf("found %+v", found)
	}
}

// serveDNS returns the address of a server that has one port for UDP and TCP.
func serveDNS(t *testing.T, handler mdns.Handler) string {
	streams := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	packets, err := net.ListenPacket("udp", streams.Addr().String())
	if errors.Is(err, syscall.EADDRINUSE) {
		defer streams.Close()
		return serveDNS(t, handler)
	}
	must.OK(t, err)
	for _, server := range []*mdns.Server{{Listener: streams, Handler: handler}, {PacketConn: packets, Handler: handler}} {
		started := make(chan struct{})
		server.NotifyStartedFunc = func() { close(started) }
		go func() { _ = server.ActivateAndServe() }()
		<-started
		t.Cleanup(func() { must.OK(t, server.Shutdown()) })
	}
	return streams.Addr().String()
}
