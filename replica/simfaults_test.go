package replica

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/test/support/virtualnet"
)

// This file has the faults that tests inject into a simFederation: broken networks, crashes, bad disks and wrong clocks.

// packetLoss is what a broken path drops.
type packetLoss string

const (
	allPackets   packetLoss = "all packets"
	onlyTCP      packetLoss = "TCP"
	onlyUDP      packetLoss = "UDP"
	largePackets packetLoss = "large packets"
)

func (l packetLoss) drops(p virtualnet.Packet) bool {
	switch l {
	case onlyTCP:
		return !p.UDP
	case onlyUDP:
		return p.UDP
	case largePackets:
		return p.Size > 1200
	}
	return l == allPackets
}

// addFilter breaks the paths that selected accepts, until the next heal.
func (f *simFederation) addFilter(loss packetLoss, selected func(from, to netip.Addr) bool) {
	f.filters = append(slices.Clip(f.filters), func(p virtualnet.Packet) bool { return selected(p.From, p.To) && loss.drops(p) })
	filters := f.filters
	f.t.network.SetFilter(func(p virtualnet.Packet) bool {
		return slices.ContainsFunc(filters, func(drops func(virtualnet.Packet) bool) bool { return drops(p) })
	})
}

// split separates the regions with the given numbers from all others.
func (f *simFederation) split(loss packetLoss, side ...byte) {
	f.logf("fault: %s are lost between the regions %v and the others", loss, side)
	f.addFilter(loss, func(from, to netip.Addr) bool {
		return slices.Contains(side, regionNumber(from)) != slices.Contains(side, regionNumber(to))
	})
}

// cut breaks the path from one region to another, in that direction only.
func (f *simFederation) cut(loss packetLoss, a, b byte) {
	f.logf("fault: %s are lost from r%d to r%d", loss, a, b)
	f.addFilter(loss, func(from, to netip.Addr) bool { return regionNumber(from) == a && regionNumber(to) == b })
}

// isolate separates a machine from the other replicas of its region, and optionally from the other regions too.
func (f *simFederation) isolate(loss packetLoss, n *simNode, fromAll bool) {
	f.logf("fault: %s are lost between %s and its region's replicas; also to other regions: %t", loss, n, fromAll)
	n.isolated = true
	n.blackHoled = n.blackHoled || loss == largePackets
	f.addFilter(loss, func(from, to netip.Addr) bool {
		isHealthCheck := from.As4()[3] >= firstEndpointHost || to.As4()[3] >= firstEndpointHost
		entersOrLeaves := (from == n.addr) != (to == n.addr)
		return entersOrLeaves && !isHealthCheck && (fromAll || regionNumber(from) == regionNumber(to))
	})
}

func (f *simFederation) crash(n *simNode) {
	f.logf("fault: %s crashes", n)
	f.kill(n)
}

func (f *simFederation) restart(n *simNode) {
	f.logf("fault: %s crashes, and starts again", n)
	f.kill(n)
	f.start(n)
}

func (f *simFederation) slowDisk(n *simNode, latency time.Duration) {
	f.logf("fault: the disk of %s takes %s for a write", n, latency)
	n.disk.latency.Store(int64(latency))
}

// hangDisk stops a machine's disk. If the rest of its region is intact, the region must accept a write within ten seconds.
func (f *simFederation) hangDisk(n *simNode) {
	f.logf("fault: the disk of %s hangs", n)
	intact := f.othersAreIntact(n)
	n.disk.hung.CompareAndSwap(nil, new(make(chan struct{})))
	if !intact {
		return
	}
	began := time.Now()
	other := n.home.nodes[(slices.Index(n.home.nodes, n)+1)%3]
	if err := f.addService(other); err != nil || time.Since(began) > 10*time.Second {
		f.t.Errorf("with a hung disk under %s, a write at %s took %s: %v", n, other, time.Since(began), err)
	}
}

// othersAreIntact reports whether a machine's region has two more voters without a fault.
func (f *simFederation) othersAreIntact(n *simNode) bool {
	others := slices.DeleteFunc(n.home.running(), func(other *simNode) bool {
		return other == n || other.disk.hung.Load() != nil || other.disk.latency.Load() > 0 || other.clockError.Load() != 0
	})
	return len(others) == 2 && len(f.filters) == 0 && voters(&agent{Replica: others[0].Replica}) == 3 && !f.ledger.keysChanged
}

func (f *simFederation) setClock(n *simNode, ahead time.Duration) {
	f.logf("fault: the clock of %s jumps to %s from the true time", n, ahead)
	n.clockError.Store(int64(ahead))
	f.maxClockError = max(f.maxClockError, ahead.Abs())
}

// failEndpoint permanently stops one endpoint of shop/web in a region's first cluster, unless it is the cluster's last.
func (f *simFederation) failEndpoint(region *simRegion) {
	cluster := region.clusters[0]
	for i := range len(cluster.listeners) - 1 {
		if !region.failed[cluster.endpoint(i)] {
			f.closeEndpoint(region, cluster, i)
			return
		}
	}
}

func (f *simFederation) closeEndpoint(region *simRegion, cluster *simCluster, i int) {
	f.logf("fault: the endpoint %s fails", cluster.endpoint(i))
	_ = cluster.listeners[i].Close()
	region.failed[cluster.endpoint(i)] = true
}

// simCopy is a backup or a copy of a data directory.
type simCopy struct {
	path string
	of   *simNode
	// replicas is how many the region had at the time.
	replicas int
}

// takeDiskCopy copies a replica's data directory.
func (f *simFederation) takeDiskCopy(n *simNode) {
	if f.canBeRestored(n) {
		f.logf("the data directory of %s is copied", n)
		n.home.diskCopy = &simCopy{path: f.copyDisk(n), of: n, replicas: len(n.home.nodes)}
	}
}

// putBackDiskCopy replaces a replica's data directory with its earlier copy. It does nothing unless the runbook allows that:
// the replica is still a member, the region has the same size, and any other replicas are intact.
func (f *simFederation) putBackDiskCopy(region *simRegion) {
	saved := region.diskCopy
	if saved == nil || !slices.Contains(region.nodes, saved.of) || saved.replicas != len(region.nodes) {
		return
	}
	if saved.replicas > 1 && !f.othersAreIntact(saved.of) {
		return
	}
	f.logf("fault: the data directory of %s is put back from its copy", saved.of)
	f.kill(saved.of)
	f.replaceDisk(saved.of, saved.path)
	saved.of.rewinds.Add(1)
	f.start(saved.of)
	if saved.replicas == 1 {
		f.ledger.copyPutBack = true
		f.noteRewind(region)
	} else {
		f.wait(5 * time.Second)
	}
}

// heal ends all faults, and starts the replicas that have crashed.
func (f *simFederation) heal() {
	f.logf("all faults end")
	f.filters = nil
	f.t.network.SetFilter(func(virtualnet.Packet) bool { return false })
	for _, region := range f.regions {
		for _, n := range region.nodes {
			n.disk.repair()
			n.clockError.Store(0)
			n.isolated, n.blackHoled = false, false
			if n.Replica == nil {
				f.start(n)
			}
		}
	}
}
