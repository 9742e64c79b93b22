package xdsserver

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/grpc"
)

const plainCluster = "s00000.n:80"

// identities replaces the identities of service 0, and returns the name of its gRPC cluster.
func (r *replica) identities(ids ...string) string {
	set := r.set(0)
	set.Identities = ids
	r.put(catalog.Record{Set: set})
	s := r.view.Service(set.Service)
	return s.GRPCClusterName(s.Ports[0])
}

// requireMTLS turns mTLS on for service 0, and returns the name of its gRPC cluster.
func (r *replica) requireMTLS(ids ...string) string {
	r.identities(ids...)
	r.require("n/s00000", "{}")
	return r.identities(ids...)
}

// short is a name as [replica.expect] writes it.
func short(name string) string { return strings.NewReplacer("s0000", "", ".n:80", "").Replace(name) }

func watch(k translate.Kind, names ...string) request { return request{url: k.URL(), names: names} }

// ack acknowledges the last response of a kind.
func ack(c *client, k translate.Kind) request {
	r := request{url: k.URL(), nonce: c.subscriptions[k].sent}
	for name := range c.subscriptions[k].watched {
		if !c.delta {
			r.names = append(r.names, name)
		}
	}
	return r
}

// routed expects the clusters of a gRPC listener, in the order of its routes.
func routed(t *testing.T, responses []response, want ...string) {
	t.Helper()
	var found []string
	grpc.EditRoutes(responses[len(responses)-1].resources[0], func(config *routev3.RouteConfiguration) {
		for _, field := range translate.ClusterFields(config) {
			found = append(found, *field)
		}
	})
	if fmt.Sprint(found) != fmt.Sprint(want) {
		t.Fatalf("expected routes to %v, found %v", want, found)
	}
}

// grpcClient is a client of service 0 that has acknowledged everything.
func (r *replica) grpcClient() *client {
	c := r.connect("a", false)
	r.expect(c, "CDS 0; EDS 0; LDS 0", ask(translate.LDS, 0), ask(translate.CDS, 0), ask(translate.EDS, 0))
	r.expect(c, "", ack(c, translate.CDS), ack(c, translate.EDS), ack(c, translate.LDS))
	r.t.Cleanup(c.close)
	return c
}

// inBubble runs a test on a fake clock, so that no wait times out by accident.
func inBubble(t *testing.T, test func(*testing.T, *replica)) {
	synctest.Test(t, func(t *testing.T) { test(t, newReplica(t, 1, 5)) })
}

func TestGRPCClusterNamesDependOnlyOnTheTLSSettings(t *testing.T) {
	r, other := newReplica(t, 1, 1), newReplica(t, 1, 2)
	if name := r.identities("n/a"); name != plainCluster {
		t.Errorf("expected the released name without mTLS, found %s", name)
	}
	intersectCallers := r.requireMTLS("n/a", "n/b")
	one := r.identities("n/a")
	if intersectCallers == plainCluster || one == intersectCallers || ir.BaseName(one) != plainCluster {
		t.Errorf("expected a name for each set of identities, found %s and %s", intersectCallers, one)
	}
	if name := other.requireMTLS("n/a"); name != one {
		t.Errorf("expected %s on a replica with another history, found %s", one, name)
	}
}

func TestGRPCIsRoutedToARenamedClusterAfterItAcknowledgesIt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		c := r.grpcClient()
		renamed := r.requireMTLS("n/a")
		sent := r.expect(c, "CDS 0; LDS 0")
		if !sent[0].resources[0].MTLS {
			t.Error("expected the old name to get the new TLS settings at once")
		}
		routed(t, sent, plainCluster, renamed)
		r.expect(c, "CDS 0 "+short(renamed), ack(c, translate.LDS), watch(translate.CDS, plainCluster, renamed))
		r.shrink(0)
		r.expect(c, "EDS 0")
		if state := c.describe().GetSubscriptions()[0].GetState(); state != "pending" {
			t.Errorf("expected the listener to be pending, found %s", state)
		}
		routed(t, r.expect(c, "LDS 0", ack(c, translate.CDS)), renamed)
		r.expect(c, "", ack(c, translate.LDS), watch(translate.CDS, renamed))
	})
}

func TestAClientThatDoesNotReplyDelaysAChangeOnlyUntilTheDeadline(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		c, began := r.grpcClient(), time.Now()
		r.requireMTLS("n/a", "n/b")
		r.expect(c, "CDS 0; LDS 0")
		time.Sleep(ackTimeout / 2)
		renamed := r.identities("n/a")
		r.shrink(0)
		r.expect(c, "CDS 0; EDS 0; LDS 0")
		<-c.inbox.ready // from the changes above
		<-c.inbox.ready
		if waited := time.Since(began); waited != ackTimeout {
			t.Errorf("expected the stream to wake after %s, found %s", ackTimeout, waited)
		}
		routed(t, r.expect(c, "LDS 0"), renamed)
	})
}

func TestAClientThatRejectsAClusterDoesNotKeepItsOldRoutes(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		c := r.grpcClient()
		renamed := r.requireMTLS("n/a")
		r.expect(c, "CDS 0; LDS 0")
		r.expect(c, "CDS 0 "+short(renamed), watch(translate.CDS, plainCluster, renamed))
		rejection := ack(c, translate.CDS)
		rejection.reason = "no certificate provider"
		routed(t, r.expect(c, "LDS 0", rejection), renamed)
	})
}

func TestGRPCThatReconnectsWithAnOldClusterNameMovesInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		renamed, listeners := r.requireMTLS("n/a"), ask(translate.LDS, 0)
		listeners.version = "7"
		c := r.connect("a", false)
		r.expect(c, "", listeners)
		routed(t, r.expect(c, "CDS 0; EDS 0; LDS 0", ask(translate.CDS, 0), ask(translate.EDS, 0)), plainCluster, renamed)
		r.expect(c, "CDS 0 "+short(renamed), ack(c, translate.EDS), watch(translate.CDS, plainCluster, renamed))
		routed(t, r.expect(c, "LDS 0", ack(c, translate.CDS)), renamed)

		idle := r.connect("a", false)
		r.expect(idle, "", listeners)
		time.Sleep(resumeTimeout)
		routed(t, r.expect(idle, "LDS 0"), renamed)
	})
}

// movePort changes the port of service 0 from 80 to 81.
func (r *replica) movePort() {
	set := r.set(0)
	set.Ports = []catalog.Port{{Name: set.Ports[0].Name, Protocol: catalog.TCP, Number: 81}}
	r.put(catalog.Record{Set: set})
}

func TestEnvoyGetsAClusterBeforeItsRoutesAndLosesOneAfterThem(t *testing.T) {
	const metadata = `{"listen":"127.0.0.1:1","forward":{"127.0.0.1:2":"s00000.n"},"secrets":"/s"}`
	connect := func(r *replica) *client {
		c := r.connect("a", true)
		r.expect(c, "CDS 0; EDS 0; LDS forward/127.0.0.1:2 services; RDS services",
			request{node: envoyNode(metadata), url: translate.CDS.URL()}, ask(translate.EDS, 0), ask(translate.LDS), watch(translate.RDS, envoy.HTTPName))
		r.expect(c, "", ack(c, translate.CDS), ack(c, translate.EDS), ack(c, translate.LDS), ack(c, translate.RDS))
		r.movePort()
		r.expect(c, "CDS 0.n:81")
		return c
	}
	inBubble(t, func(t *testing.T, r *replica) {
		c := connect(r)
		r.expect(c, "EDS 0.n:81", watch(translate.EDS, "s00000.n:81"), ack(c, translate.CDS))
		r.expect(c, "LDS forward/127.0.0.1:2; RDS services", ack(c, translate.EDS))
		r.expect(c, "", ack(c, translate.LDS))
		r.expect(c, "CDS -0; EDS 0", ack(c, translate.RDS))
	})
	inBubble(t, func(t *testing.T, r *replica) {
		silent := connect(r)
		time.Sleep(ackTimeout)
		r.expect(silent, "LDS forward/127.0.0.1:2; RDS services")
		time.Sleep(ir.RemovalTimeout - ackTimeout)
		r.expect(silent, "CDS -0; EDS 0")
	})
}

func TestGRPCKeepsAReplacedClusterUntilItUnsubscribes(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		const moved = "s00000.n:81"
		c := r.connect("a", false)
		r.expect(c, "CDS 0; EDS 0; LDS 0.n", watch(translate.LDS, "s00000.n"), ask(translate.CDS, 0), ask(translate.EDS, 0))
		r.movePort()
		routed(t, r.expect(c, "LDS 0.n"), plainCluster, moved)
		r.expect(c, "CDS 0 0.n:81; EDS 0.n:81", watch(translate.CDS, plainCluster, moved), watch(translate.EDS, plainCluster, moved))
		routed(t, r.expect(c, "LDS 0.n", ack(c, translate.CDS), ack(c, translate.EDS)), moved)
		r.expect(c, "", ack(c, translate.LDS))
		if r.expect(c, "", watch(translate.CDS, moved), watch(translate.EDS, moved)); c.timer != nil {
			t.Error("expected nothing to be delayed")
		}
	})
}

func TestGRPCLosesTheListenerOfADeletedServiceFirst(t *testing.T) {
	inBubble(t, func(t *testing.T, r *replica) {
		c := r.grpcClient()
		r.apply(catalog.Delta{Deletes: []catalog.RecordKey{(&catalog.Record{Set: r.set(0)}).Key()}})
		r.expect(c, "LDS")
		r.expect(c, "CDS; EDS 0", ack(c, translate.LDS))
	})
}
