//go:build e2e

package overload

import (
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"

	"github.com/federator/federator/test/support/fleet"
)

// dnsClient sends one query again and again, and counts the answers. A goroutine for each query could not offer enough of them.
type dnsClient struct {
	*regions
	conn    *ipv4.PacketConn
	batch   []ipv4.Message
	answers atomic.Int64
}

func newDNSClient(r *regions, name string) *dnsClient {
	query, err := new(dns.Msg).SetQuestion(name, dns.TypeA).Pack()
	r.Must(err)
	conn, err := net.Dial("udp", r.west.DNS)
	r.Must(err)
	r.Cleanup(func() { _ = conn.Close() })
	udp := conn.(*net.UDPConn)
	r.Must(udp.SetReadBuffer(4 << 20))
	c := &dnsClient{regions: r, conn: ipv4.NewPacketConn(udp), batch: slices.Repeat([]ipv4.Message{{Buffers: [][]byte{query}}}, 64)}
	go func() {
		for response := make([]byte, 512); ; {
			n, err := conn.Read(response)
			if err != nil {
				return
			}
			if n > len(query) && response[3]&0xf == dns.RcodeSuccess {
				c.answers.Add(1)
			}
		}
	}()
	return c
}

// run sends queries for some time, whenever isDue says so. It returns how many were sent and answered in a second.
func (c *dnsClient) run(length time.Duration, isDue func(sent, answered float64, elapsed time.Duration) bool) (sent, answered float64) {
	before := c.answers.Load()
	for began := time.Now(); time.Since(began) < length; {
		answered = float64(c.answers.Load() - before)
		if !isDue(sent, answered, time.Since(began)) {
			time.Sleep(100 * time.Microsecond)
			continue
		}
		n, err := c.conn.WriteBatch(c.batch, 0)
		c.Must(err)
		sent += float64(n)
	}
	return sent / length.Seconds(), answered / length.Seconds()
}

// offer is [dnsClient.run] with a fixed number of queries a second.
func (c *dnsClient) offer(rate float64) (sent, answered float64) {
	return c.run(floodLength, func(sent, _ float64, elapsed time.Duration) bool { return sent < rate*elapsed.Seconds() })
}

// UDP has no refusal that is cheaper than an answer, so the kernel drops the excess.
func TestAReplicaKeepsAnsweringDNSQueries(t *testing.T) {
	r := startRegions(t)
	name := fleet.ServiceName("shop/s1")
	c := newDNSClient(r, name)
	limitCPU(t, r.west.PID(), replicaCPU/2) // sending a query costs about as much as answering it
	_, lossless := c.run(floodLength/2, func(sent, answered float64, _ time.Duration) bool { return sent-answered < 256 })
	r.Must(reports(r.west, "replica-overloaded", ""))

	_, saturated := c.offer(3 * lossless) // a reader that never waits answers more
	peak := max(lossless, saturated)
	offered, useful := c.offer(10 * peak)
	ended := time.Now()
	r.expectOverloadReported()
	t.Logf("%.0f queries a second are answered at the peak, and %.0f (%.0f %%) of %.0f", peak, useful, 100*useful/peak, offered)
	if useful == 0 || offered < 9*peak {
		t.Error("expected answers, at ten times the peak load")
	}

	time.Sleep(time.Until(ended.Add(replicaRecovery - time.Second)))
	r.Must(r.west.Answers(name, clientAddress(1).String()))
	r.expectUnharmed()
}
