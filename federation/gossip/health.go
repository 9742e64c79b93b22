package gossip

import (
	"github.com/federator/federator/catalog"
)

const (
	// With up to smallFederation peers, a new health change is sent directly to all of them.
	// With more, it is sent to originFanout peers, and gossip does the rest.
	smallFederation = 32
	originFanout    = 16
	// relayFanout is the number of peers to which a new change is forwarded.
	relayFanout = 3
)

// BroadcastHealth spreads health changes that are already in this replica's catalog, first
// directly to many peers and then by gossip. If too many changes of the cluster are queued, it
// spreads a resync request instead.
func (g *Gossip) BroadcastHealth(d catalog.HealthDelta) {
	fanout := originFanout
	if n := len(g.directory.all()); n <= smallFederation {
		fanout = n
	}
	g.spread(d, fanout)
}

// BroadcastResync tells every replica to ask for the pending changes of a
// cluster, beginning with this replica.
func (g *Gossip) BroadcastResync(cluster string, version catalog.HealthVersion) {
	m := resync{Cluster: cluster, Version: version, Origin: g.self}
	if catalog.ValidateCluster(cluster) != nil || !g.puller.announce(m) { // announce accepts only the cluster's newest request
		return
	}
	g.spreadResync(m, originFanout)
}

func (g *Gossip) spread(d catalog.HealthDelta, fanout int) {
	if len(d.Changes) == 0 {
		return
	}
	if g.outbox.full(d.Cluster, len(d.Changes)) {
		g.BroadcastResync(d.Cluster, newest(d.Changes))
		return
	}
	messages, refused := encodeDelta(d, maxPacketMessage)
	if refused > 0 {
		g.metrics.drop(dropUndecodable)
		g.log.Warn("health changes cannot be gossiped: expected DNS-label names and endpoint ids of 1 to 255 printable bytes",
			"cluster", d.Cluster, "count", refused)
	}
	for _, c := range d.Changes {
		g.outbox.change(d.Cluster, c)
	}
	g.sendNow(messages, fanout, "delta")
}

func (g *Gossip) spreadResync(m resync, fanout int) {
	g.outbox.resync(m)
	g.sendNow([][]byte{encodeResync(m)}, fanout, "resync")
}

// sendNow sends messages to some peers without waiting for gossip's next turn.
func (g *Gossip) sendNow(messages [][]byte, fanout int, kind string) {
	list := g.list.Load()
	if list == nil {
		return
	}
	for _, t := range g.choose(fanout) {
		for _, m := range messages {
			if err := list.SendToAddress(t.address(), m); err != nil {
				g.log.Debug("cannot send a gossip message", "peer", t.NodeName.String(), "error", err)
				break
			}
			g.metrics.message("out", kind)
		}
	}
}

// choose returns up to n different peers at random.
func (g *Gossip) choose(n int) (chosen []target) {
	all := g.directory.all()
	order := make([]int32, len(all)) // shuffled only as far as it is used
	for i := range order {
		order[i] = int32(i)
	}
	for i := 0; i < len(all) && len(chosen) < n; i++ {
		j := i + int(g.cfg.Rand()%uint64(len(all)-i))
		order[i], order[j] = order[j], order[i]
		if t := all[order[i]]; t.UDP.IsValid() && g.cfg.Allowed(t.Region, t.Name) == nil {
			chosen = append(chosen, t)
		}
	}
	return chosen
}

// apply merges received changes and forwards the new ones.
func (g *Gossip) apply(d catalog.HealthDelta) {
	if fresh := g.cfg.ApplyHealth(d); len(fresh) > 0 {
		g.spread(catalog.HealthDelta{Cluster: d.Cluster, Changes: fresh}, relayFanout)
	}
}

// receive handles a memberlist user message.
func (g *Gossip) receive(b []byte) {
	if len(b) < 2 || len(b) > maxMemberlistPacket {
		g.metrics.drop(dropUndecodable)
		return
	}
	switch b[1] { // the kind follows the version byte
	case kindDelta:
		d, err := decodeDelta(b)
		if err != nil {
			g.metrics.drop(dropUndecodable)
			return
		}
		g.metrics.message("in", "delta")
		g.apply(d)
	case kindResync:
		m, err := decodeResync(b)
		if err != nil {
			g.metrics.drop(dropUndecodable)
			return
		}
		g.metrics.message("in", "resync")
		if g.puller.announce(m) {
			g.puller.want(m.Origin, m.Cluster) // schedules a fetch of the cluster's pending changes
			g.spreadResync(m, relayFanout)
		}
	default:
		g.metrics.drop(dropUndecodable)
	}
}

func newest(changes []catalog.HealthChange) catalog.HealthVersion {
	var v catalog.HealthVersion
	for _, c := range changes {
		if c.Version.Compare(v) > 0 {
			v = c.Version
		}
	}
	return v
}
