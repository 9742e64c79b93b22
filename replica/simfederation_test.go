package replica

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/replay"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/virtualnet"
)

// simFederation is a federation in virtual time, with endpoints, faults and invariants. Its replicas serve no DNS and no xDS,
// so the tests read the catalog from which those answer.
//
// Region rN has the addresses 127.77.N.0/24: its replicas from .1, and the endpoints of shop/web from .201, .211 and so on for
// each of its clusters. Machines that register themselves begin at .240. A [simGrid] has addresses from 127.128.N.0.
type simFederation struct {
	t           *testbed
	dir         string
	began       time.Time
	healed      time.Time // when the faults have ended
	recoveryKey *identity.SealKey
	regions     []*simRegion
	filters     []func(virtualnet.Packet) bool
	ledger      simLedger
	deletions   simDeletions
	machines    []*simMachine
	grid        *simGrid // nil unless a cluster is large
	rolloutEnds []rolloutEnd
	reached     sync.Map // the keys are the rareStates of this run
	// maxClockError is the most that any clock has been wrong.
	maxClockError time.Duration
	// alarmCredentials is that setting of all replicas.
	alarmCredentials string
}

type simRegion struct {
	name   string
	number byte
	// nodes are the region's current machines. created also counts those that were discarded.
	nodes   []*simNode
	created byte
	// clusters also has those that were deleted.
	clusters []*simCluster
	// failed has the addresses of the endpoints that were closed.
	failed   map[netip.Addr]bool
	backup   *simCopy
	diskCopy *simCopy
	// rewinds counts how often the region's data was replaced with older data.
	rewinds int
	// moved is set once it was restored at a new address.
	moved bool
	// lost is set once all its machines are destroyed, and lostQuorum while most of them are.
	lost, lostQuorum bool
	// hasTaintedBackup is set if the CA in its backup was tainted, so that the other regions reject a region from it.
	hasTaintedBackup bool
}

type simCluster struct {
	name string
	// listeners are the endpoints of shop/web, whose addresses begin at first.
	listeners []net.Listener
	first     netip.Addr
	// deletions counts how often an operator has deleted the cluster, with its services.
	deletions int
}

// simLayout is the size of a region. Its replicas join its clusters in turn.
type simLayout struct{ Replicas, Clusters int }

// simNode is one machine.
type simNode struct {
	*Replica // nil while it is stopped
	home     *simRegion
	cluster  *simCluster
	place    Place
	addr     netip.Addr
	host     *virtualnet.Host
	stop     func()
	disk     simDisk
	// isolated is set while the machine is separated from its region.
	isolated bool
	// blackHoled is set while it loses large packets to its region. Raft's heartbeats still pass, so it may remain the leader.
	blackHoled bool
	// rewinds counts how often the machine's disk was replaced with an older copy.
	rewinds atomic.Int32
	// resumes makes the next process believe that it has run since the federation began, as after a snapshot with memory.
	resumes bool
	// clockError is how far the machine's wall clock is ahead.
	clockError atomic.Int64
	// servesClients is set from the moment at which the process would open its DNS and xDS ports.
	servesClients atomic.Bool
	// seenFailed has the failed endpoints that this process has stopped serving.
	seenFailed map[netip.Addr]bool
	// seenMachines has the machines that this process has served.
	seenMachines map[*simMachine]bool
}

func (n *simNode) String() string { return n.place.Region + "/" + n.place.Name }

func (n *simNode) now() time.Time {
	return time.Now().Add(time.Duration(n.clockError.Load()) - replay.ClockError())
}

// simDisk delays the writes of Raft.
type simDisk struct {
	latency atomic.Int64
	hung    atomic.Pointer[chan struct{}]
}

func (d *simDisk) beforeWrite() {
	if hung := d.hung.Load(); hung != nil {
		<-*hung
	}
	time.Sleep(time.Duration(d.latency.Load()))
}

func (d *simDisk) repair() {
	d.latency.Store(0)
	if hung := d.hung.Swap(nil); hung != nil {
		close(*hung)
	}
}

// simulate runs a scenario on a settled federation whose regions r1, r2, … have the given numbers of replicas. r1 is the
// authority region. Afterwards it heals all faults, and requires the invariants.
func simulate(t *testing.T, replicas []int, scenario func(*simFederation)) {
	var layouts []simLayout
	for _, count := range replicas {
		layouts = append(layouts, simLayout{Replicas: count, Clusters: 1})
	}
	simulateClusters(t, layouts, scenario)
}

// simulateClusters is like simulate, for regions that may have several clusters.
func simulateClusters(t *testing.T, layouts []simLayout, scenario func(*simFederation)) {
	inVirtualTime(t, func(t *testbed) {
		f := &simFederation{t: t, dir: t.TempDir(), began: time.Now()}
		f.deletions.since = map[int]time.Time{}
		f.deletions.settled = map[int]settledDeletion{}
		f.ledger.leftOut = map[string][]string{}
		replay.Begin(t.T, f.t.network)
		defer f.close()
		f.create(layouts)
		scenario(f)
		f.heal()
		f.awaitAgreement()
	})
}

func regionNumber(addr netip.Addr) byte { return addr.As4()[2] }

func (f *simFederation) regionOf(addr netip.Addr) *simRegion { return f.regions[regionNumber(addr)-1] }

// simDelay puts the regions on a line, 20 ms apart.
func simDelay(from, to netip.Addr) time.Duration {
	return (time.Duration(regionNumber(from)) - time.Duration(regionNumber(to))).Abs() * 20 * time.Millisecond
}

func (f *simFederation) logf(format string, args ...any) {
	f.t.Helper()
	line := fmt.Sprintf("%7.1fs ", time.Since(f.began).Seconds()) + fmt.Sprintf(format, args...)
	f.t.Log(line)
	fmt.Fprintln(&f.t.logs, "======", line)
}

// violation fails the test, and lets it go on.
func (f *simFederation) violation(format string, args ...any) {
	f.t.Helper()
	f.logf("VIOLATION: "+format, args...)
	f.t.Fail()
}

// found starts the replicas of a federation without services.
func (f *simFederation) found(layouts []simLayout) {
	f.recoveryKey = must.Get(identity.NewSealKey())
	first := f.newNode(f.newRegion(layouts[0].Clusters))
	must.Get(Init(InitOptions{Place: first.place, TrustDomain: "test.example", RecoveryRecipient: f.recoveryKey.Recipient()}))
	first.home.nodes = []*simNode{first}
	f.start(first)
	for i, layout := range layouts {
		if i > 0 {
			f.newRegion(layout.Clusters)
		}
		for region := f.regions[i]; len(region.nodes) < layout.Replicas; {
			must.OK(f.t, f.retry(func() error { return f.join(first, region) }))
		}
	}
}

func (f *simFederation) create(layouts []simLayout) {
	f.found(layouts)
	for _, region := range f.regions {
		for _, n := range region.nodes[:len(region.clusters)] {
			must.OK(f.t, f.retry(func() error { return f.publishWeb(n) }))
		}
	}
	must.OK(f.t, f.retry(func() error {
		for _, n := range f.running() {
			if n.certs.Plan().Spare.Active() == nil || voters(&agent{Replica: n.Replica}) != len(n.home.nodes) {
				return fmt.Errorf("%s has no spare root yet, or its region lacks voters", n)
			}
		}
		return f.disagreement()
	}))
	f.logf("the federation has settled, with %+v", layouts)
}

// retry repeats a step for a minute, until it succeeds.
func (f *simFederation) retry(step func() error) (err error) {
	for range 120 {
		if err = step(); err == nil {
			return nil
		}
		time.Sleep(500 * time.Millisecond)
	}
	return err
}

func (f *simFederation) newRegion(clusters int) *simRegion {
	number := byte(len(f.regions) + 1)
	region := &simRegion{name: fmt.Sprint("r", number), number: number, failed: map[netip.Addr]bool{}}
	for i := range byte(clusters) {
		cluster := &simCluster{name: fmt.Sprint(region.name, "-", i+1), first: region.address(firstEndpointHost + 10*i)}
		region.clusters = append(region.clusters, cluster)
	}
	f.regions = append(f.regions, region)
	return region
}

func (r *simRegion) address(host byte) netip.Addr {
	return netip.AddrFrom4([4]byte{127, 77, r.number, host})
}

func (f *simFederation) newNode(region *simRegion) *simNode {
	region.created++
	addr, name := region.address(region.created), fmt.Sprint("n", region.created)
	cluster := region.clusters[len(region.nodes)%len(region.clusters)]
	return &simNode{home: region, cluster: cluster, addr: addr, place: Place{
		DataDir: filepath.Join(f.dir, region.name+name), Region: region.name, Cluster: cluster.name, Zone: "a", Name: name,
		PeerAddress: addr.String() + ":7000", GossipAddress: addr.String() + ":7946", Build: "test",
	}}
}

// join admits a new machine to a region with a token of another replica, and starts it.
func (f *simFederation) join(through *simNode, region *simRegion) error {
	ctx, cancel := commandContext()
	defer cancel()
	created, err := through.operatorServer().CreateToken(ctx, &pb.CreateTokenRequest{})
	if err != nil {
		return err
	}
	n := f.newNode(region)
	host := f.t.network.Host(n.addr)
	defer host.Kill()
	if _, err := Join(sockets.With(ctx, host), JoinOptions{Place: n.place, Token: must.Get(token.Parse(created.GetToken()))}); err != nil {
		return err
	}
	region.nodes = append(region.nodes, n)
	f.start(n)
	return nil
}

// webEndpoints is how many endpoints shop/web has in each cluster.
const webEndpoints = 4

// firstEndpointHost is the last byte of the address of a region's first endpoint.
const firstEndpointHost = 201

var webService = catalog.ServiceName{Namespace: "shop", Name: "web"}

// publishWeb starts the endpoints of a replica's cluster. It applies them as shop/web with a TCP health check, and without one as
// shop/unchecked and as both versions of shop/api. It can be retried.
func (f *simFederation) publishWeb(n *simNode) error {
	endpoints := "  ports: [{name: http, port: 80}]\n  endpoints:\n"
	for i := range webEndpoints {
		addr := n.cluster.endpoint(i)
		endpoints += fmt.Sprintf("  - {address: %s}\n", addr)
		if len(n.cluster.listeners) < webEndpoints {
			l := must.Get(f.t.network.Host(addr).Listen("tcp", addr.String()+":80"))
			n.cluster.listeners = append(n.cluster.listeners, l)
			serve(l)
		}
	}
	document := "services:\n- name: shop/web\n  check: {tcp: {port: http}}\n" + endpoints
	for _, name := range []string{"unchecked", "api", "api-v2"} {
		document += "- name: shop/" + name + "\n" + endpoints
	}
	ctx, cancel := commandContext()
	defer cancel()
	_, err := n.objects().Apply(ctx, requests.Services(document))
	return err
}

// serve accepts connections until the listener is closed.
func serve(l net.Listener) {
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
}

func (c *simCluster) endpoint(i int) netip.Addr {
	addr := c.first.As4()
	addr[3] += byte(i)
	return netip.AddrFrom4(addr)
}

// commandContext returns a context in which the operator API treats a call as coming from the replica's Unix socket.
func commandContext() (context.Context, context.CancelFunc) {
	ctx := peer.NewContext(context.Background(), &peer.Peer{AuthInfo: rpc.Peer{Local: &rpc.Local{}}})
	return context.WithTimeout(ctx, 12*time.Second)
}

func (f *simFederation) start(n *simNode) {
	defer replay.UseClock(&n.clockError)()
	cfg := Config{DataDir: n.place.DataDir, AlarmCredentials: f.alarmCredentials}
	cfg.Listen.Peer = n.place.PeerAddress
	cfg.Listen.Gossip = n.place.GossipAddress
	cfg.Advertise.Peer = n.place.PeerAddress
	n.servesClients.Store(false)
	a, run := f.t.open(n.addr, cfg, func(l *launch) {
		l.wallClock = n.now
		l.beforeWrite = n.disk.beforeWrite
		l.beforeServing = func() { n.servesClients.Store(true) }
	})
	if n.resumes {
		a.follower.rollback.Started = f.began
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { f.watchDeletions(ctx, n, a.catalog) })
	run(func(err error) {
		if !a.departure.isRemoved() {
			f.t.Errorf("%s has stopped by itself: %v", n, err)
		}
	})
	n.Replica, n.host = a.Replica, a.host
	n.seenFailed, n.seenMachines = map[netip.Addr]bool{}, map[*simMachine]bool{}
	n.stop = func() {
		n.host.Kill()
		n.disk.repair()
		cancel()
		_ = a.stop()
		watching.Wait()
		n.Replica = nil
	}
}

// copyDisk returns a copy of a machine's data directory at one instant, like a snapshot of a virtual machine.
func (f *simFederation) copyDisk(n *simNode) string {
	synctest.Wait()
	dir := must.Get(os.MkdirTemp(f.dir, "copy"))
	must.OK(f.t, copyTree(n.place.DataDir, dir))
	return dir
}

func (f *simFederation) replaceDisk(n *simNode, from string) {
	must.OK(f.t, os.RemoveAll(n.place.DataDir))
	must.OK(f.t, copyTree(from, n.place.DataDir))
}

// copyTree is like os.CopyFS, but keeps the permissions, which a replica checks for its keys.
func copyTree(from, to string) error {
	return filepath.Walk(from, func(path string, info os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		target := to + path[len(from):]
		if info.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, content, info.Mode())
	})
}

// kill ends a replica as a crash does: it says goodbye to no peer, and its disk keeps only what was written.
func (f *simFederation) kill(n *simNode) {
	if n.Replica == nil {
		return
	}
	disk := f.copyDisk(n)
	n.stop()
	f.replaceDisk(n, disk)
	must.OK(f.t, os.RemoveAll(disk))
}

func (f *simFederation) running() (nodes []*simNode) {
	for _, region := range f.regions {
		nodes = append(nodes, region.running()...)
	}
	return nodes
}

func (r *simRegion) running() []*simNode {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(n *simNode) bool { return n.Replica == nil })
}

// leader returns nil if the region has none.
func (r *simRegion) leader() *simNode {
	for _, n := range r.running() {
		if n.region.IsLeader() {
			return n
		}
	}
	return nil
}

// node returns a machine of region rN. Both numbers begin at 1.
func (f *simFederation) node(region, number int) *simNode { return f.regions[region-1].nodes[number-1] }

func (f *simFederation) close() {
	for _, m := range f.machines {
		if m.stop != nil {
			m.stop()
		}
	}
	for _, n := range f.running() {
		n.stop()
	}
	for _, region := range f.regions {
		for _, cluster := range region.clusters {
			for _, l := range cluster.listeners {
				_ = l.Close()
			}
		}
	}
	if f.grid != nil {
		for _, l := range f.grid.listeners {
			_ = l.Close()
		}
	}
}
