//go:build e2e

package xds

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/xds/envoyprocess"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
)

const gatewayTable = "gateways"

// TestPerformanceGatewayTraffic compares a connection through two gateways with a direct one.
func TestPerformanceGatewayTraffic(t *testing.T) {
	result.Require(t)
	n := newNetworks(t)
	n.flags = envoyprocess.GatewayFlags()
	west, east := n.pair()
	echo := echoSet(t, "shop/echo", "hello")
	sink := tcpService(t, "shop/sink", func(conn *net.TCPConn) { _, _ = io.Copy(io.Discard, conn) })
	n.export(sink, echo)
	lanes := n.openLanes(1, sink, echo)
	toSink, toEcho := west.port(lanes[0]), west.port(lanes[1])
	direct := func(set *catalog.EndpointSet) netip.AddrPort { return netip.MustParseAddrPort(set.Endpoints[0].ID) }

	sessions := map[netip.AddrPort]*session{toEcho: awaitSession(t, toEcho, ""), direct(echo): awaitSession(t, direct(echo), "")}
	with, without := medianTimes(result.Size(20_000, 100), toEcho, direct(echo), func(at netip.AddrPort) { ok(t, sessions[at].roundTrip()) })
	recordTimes(t, "A round trip on an open connection through two gateways", with, without)
	result.Record(t, result.Row{Table: gatewayTable, What: "The latency that the two gateways add to it", Unit: result.Seconds, Value: (with - without).Seconds()})

	cpuTime := func() time.Duration {
		return performance.CPUTime(t, west.Cmd.Process.Pid) + performance.CPUTime(t, east.Cmd.Process.Pid)
	}
	connections, cpuBefore := result.Size(2000, 20), cpuTime()
	with, without = medianTimes(connections, toEcho, direct(echo), func(at netip.AddrPort) {
		s, err := openSession(t, at, "")
		ok(t, err)
		ok(t, s.Close())
	})
	recordTimes(t, "A new connection and its first round trip", with, without)
	result.Record(t, result.Row{
		Table: gatewayTable, What: "The CPU time that the two gateways need for it", Unit: result.Seconds,
		Value: (cpuTime() - cpuBefore).Seconds() / float64(connections),
	})

	// Each of these needs a handshake between the gateways, because there is only one spare connection.
	const burst = 50
	with, without = medianTimes(result.Size(20, 1), toEcho, direct(echo), func(at netip.AddrPort) {
		var clients errgroup.Group
		for range burst {
			clients.Go(func() error {
				s, err := openSession(t, at, "")
				if err != nil {
					return err
				}
				return s.Close()
			})
		}
		ok(t, clients.Wait())
	})
	recordTimes(t, fmt.Sprintf("%d new connections at once, and their first round trips", burst), with, without)

	mebibytes := result.Size(1024, 8)
	with, without = medianTimes(result.Size(5, 1), toSink, direct(sink), func(at netip.AddrPort) { upload(t, at, mebibytes) })
	result.Record(t, result.Row{
		Table: gatewayTable, What: "Throughput of one connection", Unit: "MiB/s",
		Value: float64(mebibytes) / with.Seconds(), Baseline: float64(mebibytes) / without.Seconds(), BaselineName: "direct",
	})
}

// medianTimes times an operation at two addresses in turns.
func medianTimes(repeats int, one, other netip.AddrPort, operation func(netip.AddrPort)) (time.Duration, time.Duration) {
	times := map[netip.AddrPort][]time.Duration{}
	for range repeats {
		for _, at := range []netip.AddrPort{one, other} {
			began := time.Now()
			operation(at)
			times[at] = append(times[at], time.Since(began))
		}
	}
	return result.Median(times[one]), result.Median(times[other])
}

func recordTimes(t *testing.T, what string, with, without time.Duration) {
	result.Record(t, result.Row{Table: gatewayTable, What: what, Unit: result.Seconds, Value: with.Seconds(), Baseline: without.Seconds(), BaselineName: "direct"})
}

// upload returns when the server has read everything and closed the connection.
func upload(t *testing.T, at netip.AddrPort, mebibytes int) {
	conn, err := net.Dial("tcp", at.String())
	ok(t, err)
	defer conn.Close()
	ok(t, conn.SetDeadline(time.Now().Add(patience)))
	chunk := make([]byte, 1<<20)
	for range mebibytes {
		_, err := conn.Write(chunk)
		ok(t, err)
	}
	ok(t, conn.(*net.TCPConn).CloseWrite())
	_, err = io.Copy(io.Discard, conn)
	ok(t, err)
}

// TestPerformanceGatewayMemory measures the gateways on both sides of many services.
func TestPerformanceGatewayMemory(t *testing.T) {
	result.Require(t)
	const endpoints = 3
	services := result.Size(1000, 50)
	n := newNetworks(t)
	n.flags = envoyprocess.GatewayFlags()
	west, east := n.pair()
	resident := func(g *gateway) float64 {
		bytes, _ := performance.Memory(t, g.Cmd.Process.Pid)
		return bytes
	}
	emptyWest, emptyEast := resident(west), resident(east)
	sets, template := make([]*catalog.EndpointSet, services), echoSet(t, "shop/echo", "one", "two", "three")
	for i := range sets {
		sets[i] = new(*template)
		sets[i].Service.Name = fmt.Sprint("service-", i)
	}
	n.export(sets...)
	began := time.Now()
	lanes := n.openLanes(endpoints+1, sets...)
	awaitSession(t, west.port(lanes[len(lanes)-2]), "") // Envoy adds them in order, and the last is a spare one
	opening := time.Since(began)
	for i, lane := range lanes {
		if i%(endpoints+1) < endpoints {
			ok(t, awaitSession(t, west.port(lane), "").Close())
		}
	}
	result.Record(t, result.Row{
		Table: gatewayTable, What: fmt.Sprintf("Resident memory of a gateway with %s remote services of %d endpoints each", result.Count.Format(float64(services)), endpoints),
		Unit: result.Bytes, Value: resident(west), Baseline: emptyWest, BaselineName: "no services",
	})
	result.Record(t, result.Row{
		Table: gatewayTable, What: "Resident memory of the gateway in the network that exports them",
		Unit: result.Bytes, Value: resident(east), Baseline: emptyEast, BaselineName: "no services",
	})
	result.Record(t, result.Row{Table: gatewayTable, What: "Time until a gateway has opened all their lanes", Unit: result.Seconds, Value: opening.Seconds()})
}
