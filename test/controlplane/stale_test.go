//go:build e2e && linux

package controlplane

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/test/support/must"
)

// replicaDNS answers every A query with its current address, and AAAA queries with no record.
type replicaDNS struct{ address atomic.Value }

func (r *replicaDNS) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	answer, q := new(dns.Msg).SetReply(query), query.Question[0]
	if q.Qtype == dns.TypeA {
		answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: 3600}, A: net.ParseIP(r.address.Load().(string))}}
	} else {
		answer.Ns = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: "clusterset.local.", Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: 3600}, Ns: "a.", Mbox: "a.", Minttl: 3600}}
	}
	_ = w.WriteMsg(answer)
}

// startCoreDNS runs CoreDNS with a forwarding rule, and returns its address.
func startCoreDNS(t *testing.T, to netip.Addr) string {
	program, err := BuildCoreDNS(t.Context(), os.Stderr)
	must.OK(t, err)
	free, err := net.ListenPacket("udp", "127.0.0.1:0")
	must.OK(t, err)
	must.OK(t, free.Close())
	port, file := strconv.Itoa(free.LocalAddr().(*net.UDPAddr).Port), filepath.Join(t.TempDir(), "Corefile")
	must.OK(t, os.WriteFile(file, []byte(clusterdns.Stub{Zone: "clusterset.local", Port: port, To: []netip.Addr{to}}.Block()), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-conf", file)
	must.OK(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return free.LocalAddr().String()
}

func TestCoreDNSAnswersWhileTheReplicasAreDownAndFollowsThemOtherwise(t *testing.T) {
	at := netip.AddrFrom4([4]byte{127, 53, byte(os.Getpid() >> 8), byte(os.Getpid()) | 1})
	replica := &replicaDNS{}
	start := func(address string) (stop func() error) {
		replica.address.Store(address)
		conn, err := net.ListenPacket("udp", netip.AddrPortFrom(at, 53).String())
		must.OK(t, err)
		started := make(chan struct{})
		server := &dns.Server{PacketConn: conn, Handler: replica, NotifyStartedFunc: func() { close(started) }}
		go func() { _ = server.ActivateAndServe() }()
		<-started
		return server.Shutdown
	}
	stop, coreDNS := start("192.0.2.1"), startCoreDNS(t, at)
	// ask returns the TTL of the answer, which is 0 if it is stale.
	ask := func(kind uint16, want string) (ttl uint32, err error) {
		answer, _, err := (&dns.Client{Timeout: 30 * time.Second}).Exchange(new(dns.Msg).SetQuestion("web.shop.svc.clusterset.local.", kind), coreDNS)
		if err != nil {
			return 0, err
		}
		found := ""
		for _, record := range answer.Answer {
			found = record.(*dns.A).A.String()
		}
		if answer.Rcode != dns.RcodeSuccess || found != want {
			return 0, fmt.Errorf("expected %q, found %q with %s", want, found, dns.RcodeToString[answer.Rcode])
		}
		return slices.Concat(answer.Answer, answer.Ns)[0].Header().Ttl, nil
	}
	await := func(want string) {
		must.OK(t, Until(t.Context(), time.Minute, want, func(context.Context) error {
			ttl, err := ask(dns.TypeA, want)
			if ttl > 1 {
				return final{fmt.Errorf("the answer is kept for %d s, which would delay a failover", ttl)}
			}
			return err
		}))
	}
	await("192.0.2.1")
	replica.address.Store("192.0.2.2")
	await("192.0.2.2")
	_, err := ask(dns.TypeAAAA, "")
	must.OK(t, err)

	must.OK(t, stop())
	for kind, want := range map[uint16]string{dns.TypeA: "192.0.2.2", dns.TypeAAAA: ""} {
		stale := 0
		must.OK(t, Until(t.Context(), time.Minute, "three stale answers", func(context.Context) error {
			ttl, err := ask(kind, want)
			if err != nil {
				return final{err}
			}
			if ttl == 0 {
				stale++
			}
			if stale < 3 {
				return fmt.Errorf("found %d", stale)
			}
			return nil
		}))
	}

	stop = start("192.0.2.3")
	_, err = ask(dns.TypeA, "192.0.2.3") // the very first query: a replica is asked before a stale answer is used
	must.OK(t, err)
	must.OK(t, stop())
}
