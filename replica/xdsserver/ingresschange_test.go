package xdsserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// oneGateway is a directory, and its own watcher.
type oneGateway struct {
	ingress.Directory
	ingress.Watcher
	gateway *ingress.Gateway
}

func (*oneGateway) Ready() bool { return true }

func (d *oneGateway) Gateway(traffic.Name) *ingress.Gateway { return d.gateway }

func (d *oneGateway) Take() ingress.Changes {
	return ingress.Changes{Gateways: []traffic.Name{d.gateway.Name}}
}

const tcpFilter = "stream/9000/*"

// tcpGateway leads to one service. With closed, its policy allows no client.
func tcpGateway(service string, closed bool) *ingress.Gateway {
	to := traffic.Backend{Service: traffic.Name{Namespace: "n", Name: service}, Import: true, Port: 80, Weight: 1}
	listener := &ingress.Listener{Name: "tcp", Protocol: ingress.TCP, Streams: []*ingress.Stream{{Backends: []traffic.Backend{to}}}}
	g := &ingress.Gateway{
		Name:  traffic.Name{Namespace: "shop", Name: "edge"},
		Ports: []*ingress.Port{{Number: 9000, Listeners: []*ingress.Listener{listener}}},
	}
	if closed {
		g.Edge.Default = &edgepolicy.Effective{Failure: "closed"}
	}
	return g
}

// gatewayRig is a replica with one configured Envoy of a Gateway.
type gatewayRig struct {
	*replica
	directory *oneGateway
	follower  *follower
	envoy     *client
}

func newGatewayRig(t *testing.T, g *ingress.Gateway) *gatewayRig {
	r := &gatewayRig{replica: newReplica(t, 2, 1), directory: &oneGateway{gateway: g}}
	r.Ingress = r.directory
	r.gateways.Directory = r.directory
	r.follower = &follower{server: r.Server, catalog: r.watch, gateways: r.directory}
	r.follower.update(true)
	r.envoy = r.connect("edge-gateway", true)
	r.envoy.issuer = r.Self.Region
	t.Cleanup(r.envoy.close)
	node, _ := structpb.NewStruct(map[string]any{ingress.MetadataKey: map[string]any{
		"gateway": "edge", "listen": []any{"0.0.0.0"}, "address": "192.0.2.1", "statusPort": 1, "secrets": "/s", "cpu": ir.LongQueuesCPU,
	}})
	r.say(request{node: &corev3.Node{Metadata: node}, url: translate.CDS.URL()})
	r.say(request{url: translate.LDS.URL()})
	r.say(request{url: translate.ECDS.URL(), names: []string{tcpFilter, ingressxds.AddressListsFilter()}})
	r.rounds()
	return r
}

func (r *gatewayRig) say(req request) {
	if _, err := r.envoy.handle(req); err != nil {
		r.t.Fatal(err)
	}
}

// rounds replies to everything as Envoy would, and returns the filters of each response that had some.
func (r *gatewayRig) rounds() (filters []string) {
	for {
		responses, _ := r.envoy.due()
		if len(responses) == 0 {
			return filters
		}
		for _, response := range responses {
			var names []string
			for _, one := range response.resources {
				names = append(names, one.Name)
			}
			r.say(request{url: response.url(), nonce: response.nonce})
			if response.kind == translate.CDS {
				r.say(request{url: translate.EDS.URL(), names: names})
			}
			if response.kind == translate.ECDS {
				filters = append(filters, strings.Join(names, " "))
			}
		}
	}
}

func TestAnAddressListWaitsForTheRouteThatChangesWithIt(t *testing.T) {
	r := newGatewayRig(t, tcpGateway("s00000", true))
	r.directory.gateway = tcpGateway("s00001", false)
	r.follower.update(true)
	if found, want := r.rounds(), []string{ingressxds.AddressListsFilter() + " " + tcpFilter}; !slices.Equal(found, want) {
		t.Errorf("expected the filters in the responses %q, found %q", want, found)
	}
}

func TestAGatewayThatIsAheadOfTheViewIsNotServed(t *testing.T) {
	r := newGatewayRig(t, tcpGateway("s00000", false))
	created := r.set(0)
	created.Service.Name = "created"
	next := catalog.Delta{Region: "r", Version: r.Catalog.Version("r"), Upserts: []catalog.Record{{Set: created}}}
	next.Version.Seq++
	if err := r.Catalog.Apply(next, time.Now()); err != nil {
		t.Fatal(err)
	}
	r.directory.gateway = tcpGateway("created", false)
	r.envoy.ingress.Load().plan.fresh.Store(false) // as after any earlier change
	if filters := r.rounds(); len(filters) > 0 {
		t.Errorf("the route was sent before its service was known: %s", heldJSON(r.envoy, translate.ECDS, tcpFilter))
	}
	r.follower.update(true)
	r.rounds()
	if clusters := fmt.Sprint(r.envoy.subscriptions[translate.ECDS].held[tcpFilter].resource.Clusters); !strings.Contains(clusters, "created") {
		t.Errorf("expected a route to the new service, found %s", clusters)
	}
}
