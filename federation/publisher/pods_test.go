package publisher

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// podStates are the letters of a [podStep], with the health that kube/exports reports for each.
var podStates = map[rune]catalog.Health{
	'R': catalog.Healthy,   // ready
	'n': catalog.Unhealthy, // not ready
	't': catalog.Draining,  // terminating, and still serving
	'x': catalog.Unknown,   // terminating, and no longer serving
}

// podStep is one state of a Service's pods, and where the clients of its region must then be sent.
type podStep struct {
	after time.Duration // the time since the previous step
	// pods has a letter of podStates for each pod, or a space if it does not exist. A pod keeps its position.
	pods string
	// newOwner replaces the publisher with one that remembers nothing.
	newOwner bool
	// abroad is the percentage of the traffic that leaves the region.
	abroad uint32
}

func podSet(pods string) catalog.EndpointSet {
	set := setOf("kube", "a")
	for i, state := range pods {
		if health, exists := podStates[state]; exists {
			address := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
			set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: address, Weight: 1, Health: health})
		}
	}
	return set
}

func TestOnlyLostPodsSendTrafficAbroad(t *testing.T) {
	for name, steps := range map[string][]podStep{
		"scale up":       {{pods: "R"}, {pods: "Rnnn"}, {pods: "RRnn"}, {pods: "RRRR"}},
		"scale down":     {{pods: "RRRRRR"}, {pods: "Rttttt"}, {pods: "Rttxxx"}, {pods: "R    x"}},
		"new pods crash": {{pods: "R"}, {pods: "Rnnn"}, {after: time.Hour, pods: "Rnnnn", newOwner: true}},
		"scale down, and later up": {
			{pods: "RRRR"}, {pods: "Rttt"}, {after: 2 * replacementTime, pods: "Rxxx"}, {pods: "R   nnn"},
		},
		"scale down, and roll at once": {{pods: "RRRR"}, {pods: "Rxxx"}, {pods: "Rxxxn"}, {pods: "t   R"}},
		"roll one pod":                 {{pods: "R"}, {pods: "Rn"}, {pods: "RR"}, {pods: "tR"}, {pods: "xR"}},
		"roll two pods":                {{pods: "RR"}, {pods: "RRn"}, {pods: "RRR"}, {pods: "tRRn"}, {pods: "xRRR"}, {pods: " tRR"}},
		"roll four pods": {
			{pods: "RRRR"}, {pods: "tRRRnn"}, {pods: "xRRRRR"}, {pods: " ttRRRnn", newOwner: true}, {pods: " xxtRRRn"}, {pods: "    RRRR"},
		},
		"drain one of two nodes": {{pods: "RR"}, {pods: "tR"}, {pods: "xRn"}, {pods: " RR"}},
		"one of two pods fails":  {{pods: "RR"}, {pods: "nR", abroad: 30}, {pods: "nRnnnn", abroad: 30}, {pods: "RRnnnn"}},
		"nine of ten pods crash": {
			{pods: "RRRRRRRRRR"}, {pods: "Rnnnnnnnnn", abroad: 86}, {after: 2 * time.Hour, pods: "Rnnnnnnnnn", newOwner: true, abroad: 86},
		},
		"nine of ten pods are evicted": {
			{pods: "RRRRRRRRRR"},
			{pods: "Rttttttttt"},
			{after: 2 * time.Second, pods: "Rxxxxxxxxxnnn", abroad: 65},
			{after: time.Minute, pods: "R         nnnnnnnnn", abroad: 86},
			{pods: "R         RRRRnnnnn", newOwner: true, abroad: 30},
			{pods: "R         RRRRRRRRR"},
		},
		"nine of ten pods vanish": {{pods: "RRRRRRRRRR"}, {pods: "R"}, {after: 2 * time.Second, pods: "R         nnnnnnnnn", abroad: 86}},
		"a node dies": {
			{pods: "RRRR"},
			{pods: "Rnnn", abroad: 65},
			{after: 5 * time.Minute, pods: "Rxxx", abroad: 65},
			{after: 5 * time.Minute, pods: "Rxxxnnn", abroad: 65},
			{pods: "RxxxRnn", abroad: 30},
			{pods: "RxxxRRR"},
		},
		"recreate": {
			{pods: "RRRR"},
			{pods: "xxxx", abroad: 100},
			{after: time.Minute, pods: "    nnnn", abroad: 100},
			{pods: "    Rnnn", abroad: 65},
			{pods: "    RRRR"},
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runPodSteps(t, steps) }) })
	}
}

func runPodSteps(t *testing.T, steps []podStep) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	remote := podSet("RR")
	for _, step := range steps {
		time.Sleep(step.after)
		if step.newOwner {
			p = newOwner(p.Catalog, ledger, gossip, []*Feed{{Origin: "kube"}})
		}
		p.handleUpdate(p.Feeds[0], updateWith(podSet(step.pods)))
		p.reconcile(t.Context())
		p.emitKnownHealth(everything()) // as after every write

		alone := p.Catalog.Service(serviceName("a"))
		both := *alone
		both.Backends = []catalog.Backend{alone.Backends[0], {Region: "s", Set: &remote}}
		client := catalog.Locality{Region: "r"}
		if got := locality.Resolve(locality.Input{Service: &both, Client: client}).Priorities[1].Load; got != step.abroad {
			t.Errorf("with the pods %q, %d %% of the traffic goes abroad, want %d %%", step.pods, got, step.abroad)
		}
		var serving strings.Builder
		for _, e := range locality.Resolve(locality.Input{Service: alone, Client: client}).Priorities[0].Localities[0].Endpoints {
			if e.Weight > 0 {
				serving.WriteByte(step.pods[e.Address.As4()[3]])
			}
		}
		// Like kube-proxy, use the ready pods, or else those that are terminating and still serve.
		want := strings.Repeat("R", strings.Count(step.pods, "R"))
		if want == "" {
			want = strings.Repeat("t", strings.Count(step.pods, "t"))
		}
		if serving.String() != want {
			t.Errorf("with the pods %q and no other region, %q get traffic, want %q", step.pods, serving.String(), want)
		}
	}
}

func TestTerminatingPodsServeUntilTheirSuccessorsAreReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runPodSteps(t, []podStep{{pods: "RR"}, {pods: "txn", abroad: 100}, {pods: "txR"}})
	})
}
