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

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
)

const gatewayTable = "gateways"

// The paths of the measurement, in the order of their turns.
const (
	throughGateways = iota
	throughMinimal
	directly
)

const minimalName = "two minimal Envoys"

// TestPerformanceGatewayTraffic compares a connection through two gateways with one through two minimal Envoys.
//
// A client connects to a TCP server through two gateways, and in turns through two Envoys that only forward TCP over mTLS. All
// run on one machine, so the times contain no network delay, and the Envoys share the cores with the client and the server. Each
// Envoy has two worker threads. A round trip is one short line of text. The throughput is that of an upload of 256 MiB.
func TestPerformanceGatewayTraffic(t *testing.T) {
	result.Require(t)
	n := newNetworks(t)
	n.flags = envoyprocess.GatewayFlags()
	west, east := n.pair()
	echo := echoSet(t, "shop/echo", "hello")
	sink := tcpService(t, "shop/sink", func(conn *net.TCPConn) { _, _ = io.Copy(io.Discard, conn) })
	n.export(sink, echo)
	lanes := n.openLanes(1, sink, echo)
	pathsTo := func(set *catalog.EndpointSet, lane uint16) []proxyPair {
		server := netip.MustParseAddrPort(set.Endpoints[0].ID)
		return []proxyPair{
			throughGateways: {at: west.port(lane), envoys: []*testenvoy.Process{west.Process, east.Process}},
			throughMinimal:  n.minimalPair(t, server),
			directly:        {at: server},
		}
	}
	toSink := pathsTo(sink, lanes[0])
	toEcho := pathsTo(echo, lanes[1])
	record := func(what string, gateways, minimal time.Duration) {
		result.Record(t, result.Row{
			Table: gatewayTable, What: what, Unit: result.Seconds, Value: gateways.Seconds(), Baseline: minimal.Seconds(), BaselineName: minimalName,
		})
	}

	sessions := map[netip.AddrPort]*session{}
	for _, path := range toEcho {
		sessions[path.at] = awaitSession(t, path.at, "")
	}
	times := medianTimes(result.Size(10_000, 100), toEcho, func(at netip.AddrPort) { must.OK(t, sessions[at].roundTrip()) })
	record("A round trip on an open connection through two gateways", times[throughGateways], times[throughMinimal])
	record("The latency that the two gateways add to it", times[throughGateways]-times[directly], times[throughMinimal]-times[directly])

	connect := func(at netip.AddrPort) error {
		s, err := openSession(t, at, "")
		if err != nil {
			return err
		}
		return s.Close()
	}
	connections := result.Size(1000, 20)
	gatewaysBefore := toEcho[throughGateways].cpuTime(t)
	minimalBefore := toEcho[throughMinimal].cpuTime(t)
	times = medianTimes(connections, toEcho, func(at netip.AddrPort) { must.OK(t, connect(at)) })
	record("A new connection and its first round trip", times[throughGateways], times[throughMinimal])
	record("The CPU time that the two gateways need for it",
		(toEcho[throughGateways].cpuTime(t)-gatewaysBefore)/time.Duration(connections),
		(toEcho[throughMinimal].cpuTime(t)-minimalBefore)/time.Duration(connections))

	// Each of these needs a handshake between the gateways, because there is only one spare connection.
	const burst = 50
	times = medianTimes(result.Size(20, 1), toEcho, func(at netip.AddrPort) {
		var clients errgroup.Group
		for range burst {
			clients.Go(func() error { return connect(at) })
		}
		must.OK(t, clients.Wait())
	})
	record(fmt.Sprintf("%d new connections at once, and their first round trips", burst), times[throughGateways], times[throughMinimal])

	mebibytes := result.Size(256, 8)
	times = medianTimes(result.Size(9, 1), toSink[:directly], func(at netip.AddrPort) { upload(t, at, mebibytes) })
	result.Record(t, result.Row{
		Table: gatewayTable, What: "Throughput of one connection", Unit: "MiB/s", Value: float64(mebibytes) / times[throughGateways].Seconds(),
		Baseline: float64(mebibytes) / times[throughMinimal].Seconds(), BaselineName: minimalName, MinRatio: 0.9,
	})
}

// medianTimes times an operation on some paths in turns.
func medianTimes(repeats int, paths []proxyPair, operation func(netip.AddrPort)) (medians []time.Duration) {
	times := make([][]time.Duration, len(paths))
	for range repeats {
		for i, path := range paths {
			began := time.Now()
			operation(path.at)
			times[i] = append(times[i], time.Since(began))
		}
	}
	for _, ofPath := range times {
		medians = append(medians, result.Median(ofPath))
	}
	return medians
}

// upload returns when the server has read everything and closed the connection.
func upload(t *testing.T, at netip.AddrPort, mebibytes int) {
	conn, err := net.Dial("tcp", at.String())
	must.OK(t, err)
	defer conn.Close()
	must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
	chunk := make([]byte, 1<<20)
	for range mebibytes {
		_, err := conn.Write(chunk)
		must.OK(t, err)
	}
	must.OK(t, conn.(*net.TCPConn).CloseWrite())
	_, err = io.Copy(io.Discard, conn)
	must.OK(t, err)
}

// TestPerformanceGatewayMemory measures the gateways on both sides of many services.
//
// Each service has one port and three endpoints, which takes four lanes with the spare one. The figures are VmRSS
// of the Envoys after one connection to each endpoint. Open connections need buffers in addition.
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
			must.OK(t, awaitSession(t, west.port(lane), "").Close())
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
