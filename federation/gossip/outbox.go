package gossip

import (
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/federator/federator/catalog"
)

// maxQueued limits the queued changes of one cluster. Above it, gossip carries a resync
// request instead.
const maxQueued = 500

// outbox queues messages for memberlist's gossip. A newer change of an endpoint replaces an
// older one.
type outbox struct {
	queue memberlist.TransmitLimitedQueue

	mu     sync.Mutex
	queued map[string]int // changes by cluster
}

func newOutbox(members func() int) *outbox {
	return &outbox{
		queue:  memberlist.TransmitLimitedQueue{NumNodes: members, RetransmitMult: 3},
		queued: map[string]int{},
	}
}

// full reports whether n more changes would exceed the cluster's limit.
func (o *outbox) full(cluster string, n int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queued[cluster]+n > maxQueued
}

func (o *outbox) pending() float64 { return float64(o.queue.NumQueued()) }

func (o *outbox) change(cluster string, c catalog.HealthChange) {
	messages, _ := encodeDelta(catalog.HealthDelta{Cluster: cluster, Changes: []catalog.HealthChange{c}}, maxPacketMessage)
	if len(messages) != 1 {
		return // the change cannot be encoded, which the caller has logged
	}
	o.adjustCount(cluster, 1)
	o.queue.QueueBroadcast(&broadcast{
		name:     "change/" + cluster + "/" + c.Service.String() + "/" + c.Endpoint,
		message:  messages[0],
		finished: func() { o.adjustCount(cluster, -1) },
	})
}

// resync queues a request that peers fetch a cluster's pending changes.
func (o *outbox) resync(m resync) {
	o.queue.QueueBroadcast(&broadcast{name: "resync/" + m.Cluster, message: encodeResync(m), finished: func() {}})
}

func (o *outbox) adjustCount(cluster string, n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queued[cluster] += n
	if o.queued[cluster] <= 0 {
		delete(o.queued, cluster)
	}
}

// broadcast is a memberlist.NamedBroadcast: a later one of the same name
// replaces it.
type broadcast struct {
	name     string
	message  []byte
	finished func()
}

var _ memberlist.NamedBroadcast = (*broadcast)(nil)

func (b *broadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(*broadcast)
	return ok && o.name == b.name
}

func (b *broadcast) Name() string { return b.name }

func (b *broadcast) Message() []byte { return b.message }

func (b *broadcast) Finished() { b.finished() }
