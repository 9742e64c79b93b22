//go:build unix

package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/virtualnet"
)

// Each service has two endpoints in each zone of each region. The clients of the busy region ask for more than their zones can serve.
// Three regions are just enough for all clients while one is drilled.
const (
	sizingEndpointsPerZone = 2
	sizingCapacity         = 100 // requests per second of an endpoint
	usualRate, busyRate    = 40, 250

	busyRegion, drilledRegion = "r1", "r2"

	// sizingWindow is how long each state is measured.
	sizingWindow = 30 * time.Second
)

var sizingZones = []string{"a", "b", "c"}

// sizingLayout is the size of a federation.
type sizingLayout struct{ regions, replicasPerRegion, services int }

// TestPerformanceSizing records what a replica needs in federations with capacities, xDS clients, load reports and a drill.
//
// Whole replicas run in one process and in virtual time, on a network that loses nothing and delays packets by 10 to 100 ms. The
// figures are those of the process, divided by the replicas, so they include the clients. A run takes up to ten minutes and 3
// GiB. Bytes include the headers of IP, TLS and gRPC.
//
// Each client follows all services through the real xDS server, without TLS. It reports the requests that it would have sent,
// with the noise of random arrivals. One region's clients ask for 125 % of its capacity. The test fails if the clients' weights
// overload a zone by more than 5 %, if the drilled region keeps traffic or does not get it back, or if check finds a new problem.
//
// Each region has one replica or three. Every region exports 100 services with a capacity, with two endpoints in each of three
// zones. Each zone has one xDS client, which reports its load on all services. A drill then evacuates one region.
func TestPerformanceSizing(t *testing.T) {
	result.Require(t)
	defer debug.SetGCPercent(debug.SetGCPercent(defaultGCPercent)) // as in a real replica, unlike the setting of TestMain
	const services = limits.TestedCapacities / limits.TestedRegions
	full := []sizingLayout{{3, 3, services}, {3, 1, services}, {10, 1, services}, {limits.TestedRegions, 1, services}}
	table := result.Table{Name: "sizing", Header: []string{"for each replica"}}
	for _, layout := range result.Size(full, []sizingLayout{{3, 1, 5}}) {
		name := fmt.Sprintf("%d regions of %d", layout.regions, layout.replicasPerRegion)
		t.Run(name, func(t *testing.T) {
			table.Header = append(table.Header, name)
			inVirtualTime(t, func(t *testbed) {
				for i, row := range measureSizing(t, layout) {
					if i == len(table.Rows) {
						table.Rows = append(table.Rows, []string{row.What})
					}
					table.Rows[i] = append(table.Rows[i], row.Unit.Format(row.Value))
				}
			})
		})
	}
	if !t.Failed() {
		result.RecordTable(t, table)
	}
}

// sizedFederation adds services, clients and meters to a simFederation.
type sizedFederation struct {
	*simFederation
	services []catalog.ServiceName
	clients  []*zoneClient
	// sent counts the bytes between regions.
	sent atomic.Int64
}

func measureSizing(t *testbed, layout sizingLayout) []result.Row {
	memoryBefore := liveMemory()
	f := &sizedFederation{simFederation: &simFederation{t: t, dir: t.TempDir(), began: time.Now()}}
	t.delay = ringDelay(layout.regions)
	f.t.network.Observe(f.countPacket)
	defer f.close()
	f.create(slices.Repeat([]simLayout{{Replicas: layout.replicasPerRegion, Clusters: 1}}, layout.regions))
	f.publishServices(layout.services)
	time.Sleep(5 * time.Second)
	rest := f.costOf(func() { time.Sleep(sizingWindow / 3) })

	defer f.startClients()()
	time.Sleep(sizingWindow) // the demand becomes known
	must.OK(t, f.wrongLoad(""))
	load := f.costOf(func() { time.Sleep(sizingWindow) })
	must.OK(t, f.wrongLoad(""))

	var leftAfter time.Duration
	drill := f.costOf(func() { leftAfter = f.runDrill() })
	check, whatIf := f.runAnalyses()

	f.t.logs.mu.Lock()
	f.t.logs.buffer = bytes.Buffer{}
	f.t.logs.mu.Unlock()
	const bytesPerSecond, millicores = result.Unit("KiB/s"), result.Unit("millicores")
	return []result.Row{
		{What: "CPU without clients", Unit: millicores, Value: rest.millicores},
		{What: "CPU with clients", Unit: millicores, Value: load.millicores},
		{What: "CPU during the drill", Unit: millicores, Value: drill.millicores},
		{What: "CPU for one `check`", Unit: result.Seconds, Value: check.Seconds()},
		{What: "CPU for one `what-if`", Unit: result.Seconds, Value: whatIf.Seconds()},
		{What: "sent to other regions without clients", Unit: bytesPerSecond, Value: rest.bytesPerSecond / 1024},
		{What: "sent to other regions with clients", Unit: bytesPerSecond, Value: load.bytesPerSecond / 1024},
		{What: "sent to other regions during the drill", Unit: bytesPerSecond, Value: drill.bytesPerSecond / 1024},
		{What: "live heap and stacks", Unit: result.Bytes, Value: (liveMemory() - memoryBefore) / float64(len(f.running()))},
		{What: "data directory", Unit: result.Bytes, Value: sizeOfFiles(t, f.dir) / float64(len(f.running()))},
		{What: "from `drill start` until all clients have left the region", Unit: result.Seconds, Value: leftAfter.Seconds()},
	}
}

// ringDelay puts the regions on a ring, on which a packet takes between 10 and 100 ms.
func ringDelay(regions int) func(from, to netip.Addr) time.Duration {
	return func(from, to netip.Addr) time.Duration {
		apart := (time.Duration(regionNumber(from)) - time.Duration(regionNumber(to))).Abs()
		if apart == 0 {
			return 0
		}
		return 10*time.Millisecond + 180*time.Millisecond*min(apart, time.Duration(regions)-apart)/time.Duration(regions)
	}
}

// countPacket adds the headers of IPv4, and of UDP or TCP with timestamps.
func (f *sizedFederation) countPacket(p virtualnet.Packet, _ []byte) {
	const udpHeaders, tcpHeaders, segment = 28, 52, 1448
	switch {
	case regionNumber(p.From) == regionNumber(p.To):
	case p.UDP:
		f.sent.Add(int64(p.Size + udpHeaders))
	default:
		f.sent.Add(int64(p.Size + tcpHeaders*((p.Size+segment-1)/segment)))
	}
}

// publishServices exports the services from every region, and gives each a policy with a capacity.
func (f *sizedFederation) publishServices(count int) {
	for i := range count {
		f.services = append(f.services, catalog.ServiceName{Namespace: "load", Name: fmt.Sprint("service-", i)})
	}
	for _, region := range f.regions {
		var document strings.Builder
		document.WriteString("services:\n")
		for i, name := range f.services {
			fmt.Fprintf(&document, "- name: %s\n  ports: [{name: grpc, port: 80}]\n  endpoints:\n", name)
			for j, zone := range slices.Repeat(sizingZones, sizingEndpointsPerZone) {
				fmt.Fprintf(&document, "  - {address: 127.%d.%d.%d, zone: %s}\n", 100+i, region.number, 1+j, zone)
			}
		}
		ctx, cancel := commandContext()
		_, err := region.leader().objects().Apply(ctx, requests.Services(document.String()))
		cancel()
		must.OK(f.t, err)
	}
	policy := must.Get(json.Marshal(catalog.Policy{Capacity: &catalog.Capacity{RequestsPerEndpoint: sizingCapacity}}))
	for _, name := range f.services {
		ctx, cancel := commandContext()
		_, err := f.regions[0].leader().objects().Apply(ctx, requests.Policy(name.String(), string(policy)))
		cancel()
		must.OK(f.t, err)
	}
}

// startClients starts the xDS server of each replica, and a client in each zone.
func (f *sizedFederation) startClients() (stop func()) {
	var targets []string
	for _, name := range f.services {
		targets = append(targets, name.Name+"."+name.Namespace+":80")
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	start := func(what string, run func() error) {
		running.Go(func() {
			if err := run(); ctx.Err() == nil {
				f.t.Errorf("%s has stopped: %v", what, err)
			}
		})
	}
	xdsAddress := func(n *simNode) string { return n.addr.String() + ":7444" }
	for _, n := range f.running() {
		listener := workloadListener{must.Get(n.host.Listen("tcp", xdsAddress(n)))}
		start("the xDS server of "+n.String(), func() error { return n.xds.Server.Serve(n.running.In(ctx), listener) })
	}
	for _, region := range f.regions {
		for i, zone := range sizingZones {
			c := &zoneClient{
				at:      catalog.Locality{Region: region.name, Zone: zone},
				targets: targets,
				rate:    usualRate,
				random:  rand.New(rand.NewPCG(uint64(region.number), uint64(i))),
				shares:  map[string][]localityShare{},
			}
			if region.name == busyRegion {
				c.rate = busyRate
			}
			f.clients = append(f.clients, c)
			host, replica := f.t.network.Host(region.address(byte(100+i))), region.nodes[i%len(region.nodes)]
			start("the client in "+c.at.String(), func() error { return c.run(ctx, host, xdsAddress(replica)) })
		}
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// wrongLoad judges the weights that the clients have received. No zone may be overloaded, and the avoided region, if there is one,
// must get nothing. Every other zone must get requests, because it has clients of its own.
func (f *sizedFederation) wrongLoad(avoided string) error {
	const limit = 1.05 * sizingCapacity * sizingEndpointsPerZone // the demand is estimated from noisy reports
	for _, target := range f.clients[0].targets {
		requests := map[catalog.Locality]float64{}
		for _, c := range f.clients {
			shares := c.sharesOf(target)
			if len(shares) == 0 {
				return fmt.Errorf("the client in %s has no endpoints of %s", c.at, target)
			}
			for _, to := range shares {
				requests[catalog.Locality{Region: to.locality.GetRegion(), Zone: to.locality.GetZone()}] += c.rate * to.share
			}
		}
		for _, c := range f.clients {
			if got := requests[c.at]; got > limit || (got == 0) != (c.at.Region == avoided) {
				return fmt.Errorf("%s gets %.0f requests a second in %s", target, got, c.at)
			}
		}
	}
	return nil
}

// runDrill takes the traffic from a region and returns it. It returns how long the clients took to leave.
func (f *sizedFederation) runDrill() (leftAfter time.Duration) {
	const hold = sizingWindow / 2
	n := f.regions[0].leader()
	drill := drillFor(&agent{Replica: n.Replica}, "sizing", drilledRegion, hold)
	ctx, cancel := commandContext()
	defer cancel()
	began := time.Now()
	_, err := n.operatorServer().StartDrill(ctx, &pb.StartDrillRequest{Spec: must.Get(json.Marshal(drill))})
	must.OK(f.t, err)
	await.Until(f.t, hold/3, "the clients to leave "+drilledRegion, func() error { return f.wrongLoad(drilledRegion) })
	leftAfter = time.Since(began)
	time.Sleep(hold / 2)
	must.OK(f.t, f.wrongLoad(drilledRegion))
	time.Sleep(time.Until(began.Add(sizingWindow)))
	must.OK(f.t, f.wrongLoad(""))
	for _, n := range f.running() {
		if view, _ := n.catalog.Drill(drill.ID); view.Outcome != catalog.OutcomeSucceeded {
			f.t.Errorf("at %s, the drill is %s with the outcome %q", n, view.State, view.Outcome)
		}
	}
	return leftAfter
}

// runAnalyses returns the CPU time of one replica's own checks, and of its analysis of all losses. No virtual time passes meanwhile.
func (f *sizedFederation) runAnalyses() (check, whatIf time.Duration) {
	n := f.regions[0].leader()
	synctest.Wait()
	runtime.GC() // a collection of the heap of all replicas must not fall into these times
	began := processCPU()
	problems := n.operatorServer().CheckLocal().GetProblems()
	check = processCPU() - began
	for _, p := range problems {
		if p.GetCode() != "few-replicas" {
			f.t.Errorf("check reports %s for %s: %s", p.GetCode(), p.GetSubject(), p.GetFound())
		}
	}
	world := whatif.World{Services: n.catalog.Services(), Conditions: n.catalog.Conditions()}
	began = processCPU()
	analysis := whatif.Analyze(world, whatif.Outages(world.Conditions), catalog.ServiceName{})
	whatIf = processCPU() - began
	if int(analysis.GetServicesWithCapacity()) != len(f.services) {
		f.t.Errorf("what-if finds %d services with a capacity, want %d", analysis.GetServicesWithCapacity(), len(f.services))
	}
	return check, whatIf
}

// replicaCost is the mean of all replicas, per second of virtual time.
type replicaCost struct{ millicores, bytesPerSecond float64 }

func (f *sizedFederation) costOf(step func()) replicaCost {
	runtime.GC() // each step pays for its own garbage
	began, cpu, sent := time.Now(), processCPU(), f.sent.Load()
	step()
	replicaSeconds := time.Since(began).Seconds() * float64(len(f.running()))
	return replicaCost{
		millicores:     1000 * (processCPU() - cpu).Seconds() / replicaSeconds,
		bytesPerSecond: float64(f.sent.Load()-sent) / replicaSeconds,
	}
}

func processCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func liveMemory() float64 {
	runtime.GC()
	runtime.GC() // also empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc + stats.StackInuse)
}

func sizeOfFiles(t *testbed, dir string) (size float64) {
	must.OK(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += float64(info.Size())
		}
		return err
	}))
	return size
}
