package gossip

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip/verdict"
)

// maxSafePayload is the largest UDP payload that fits the minimum MTU of IPv6.
const maxSafePayload = 1280 - 40 - 8

// Where ICMP is filtered, packets that exceed the path MTU are dropped without notice. The test fills heartbeats with many
// regions, and memberlist's packets with many health changes. No packet may exceed maxSafePayload, or be dropped for its size.
func TestPacketsFitMinimumMTU(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us eu", replicasEach(2))
	w.until("all replicas to see each other", w.converged)
	sink, err := net.ListenPacket("udp", "127.0.0.1:0") // discards what it receives
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	w.mu.Lock()
	for i := range maxSummaries { // replies within a region carry a summary of every other region
		region := fmt.Sprintf("a-region-with-a-long-name-%d", i)
		w.others = append(w.others, catalog.Replica{Name: "r0", Region: region, GossipAddress: sink.LocalAddr().String()})
	}
	w.mu.Unlock()
	w.noDigests.Store(true) // disables push/pull, so that changes can arrive only in packets
	var names []string
	for i := range uint64(400) { // below the threshold for a resync
		// Endpoint names of many lengths make some packets nearly full.
		names = append(names, fmt.Sprintf("%s%d", strings.Repeat("e", int(i%200)), i))
		w.get("us", 0).emit(healthDelta(names[i], i+1))
	}
	largest := func(kind byte) int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.largest[kind]
	}
	w.until("packets that are full", func() bool {
		return largest(kindHeartbeat) > maxSafePayload-50 && largest(kindMemberlist) > maxSafePayload-50
	})
	w.until("the average change to reach more than 3 of the 4 replicas", func() bool { return w.deliveries(names...) > len(names)*3 })
	for _, kind := range []byte{kindHeartbeat, kindMemberlist} {
		if size := largest(kind); size > maxSafePayload {
			t.Errorf("expected packets of at most %d bytes, found one of %d that begins with %d", maxSafePayload, size, kind)
		}
	}
	for _, n := range w.all() {
		registry := prometheus.NewRegistry()
		registry.MustRegister(n.metrics.dropped)
		n.metrics.dropped.WithLabelValues(dropOversize) // create the metric
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range families[0].GetMetric() {
			if m.GetLabel()[0].GetValue() == dropOversize && m.GetCounter().GetValue() > 0 {
				t.Errorf("%s made %v packets that were too large to be sent", n.name, m.GetCounter().GetValue())
			}
		}
	}
}

// A request is as long as its reply, so that it amplifies nothing.
func TestRequestIsPaddedToItsReply(t *testing.T) {
	want := len(encodeReply(heartbeatReply{From: someNode}, maxHeartbeat))
	o := newObserver(NodeName{"us", "r0"}, verdict.Standard(), randomNonce)
	o.setPeers(0, []target{{NodeName: someNode}})
	d, _ := o.beat(0, 0, someNode.Region)
	if got := len(encodeRequest(d.request)); got != want {
		t.Errorf("the request has %d bytes, want %d", got, want)
	}
}
