//go:build e2e

package sidecars

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic/access"
	"github.com/federator/federator/internal/xds/translate/eastwest"
)

// startGateway runs an east-west gateway in a pod without a sidecar, and returns it as its replica registers it.
func (w *site) startGateway() catalog.Gateway {
	p := w.pod("federator-system/" + w.Self.Region)
	p.spec.Account = catalog.GatewayAccount
	gateway := eastwest.Gateway{Name: "g", Address: p.IP(), Advertise: []string{p.port(catalog.GatewayTunnelPort).String()}}
	p.relayToReplica()
	p.startEnvoy(p.writeIdentity().Gateway(gateway, p.dir, netip.MustParseAddrPort("127.0.0.1:7448")))
	w.Await("the gateway to accept its configuration", func() error {
		if len(w.Gateways()) == 0 {
			return errors.New("its replica lists none")
		}
		return nil
	})
	return w.Gateways()[0]
}

func TestSidecarsUseMTLSFromEndToEndThroughGateways(t *testing.T) {
	t.Parallel()
	west := newSite(t, "east")
	east := west.clusterIn("east")
	publish := func(region string, record catalog.Record) {
		west.Publish(region, record)
		east.Publish(region, record)
	}
	object := func(region string, key catalog.ObjectKey, spec any) {
		text, err := json.Marshal(spec)
		west.Must(err)
		publish(region, catalog.Record{Object: &catalog.Object{ObjectKey: key, Spec: text, Version: catalog.ObjectVersion{Generation: 1, Region: region}}})
	}
	for _, w := range []*site{west, east} {
		in := w.Self.Region
		publish(region, catalog.Record{Region: &catalog.Region{Name: in, Epoch: 1, Clusters: []string{in + "-1"}}})
		publish(in, catalog.Record{Replica: &catalog.Replica{Name: "a", Region: in, Network: in}})
		publish(in, catalog.Record{Cluster: &catalog.Cluster{Name: in + "-1"}})
		object(in, catalog.GatewayKey(in, "g"), w.startGateway())
	}
	west.Catalog.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady, Reaches: map[string]bool{"east": true}}})

	client, stranger, server := west.meshed("team/client"), west.meshed("team/stranger"), east.meshed("shop/web")
	client.CutFrom(server.Machine)
	server.serveHTTP(80)
	east.service("shop/web", "http", 80, server)
	east.federate(server)
	web := west.federate(server)
	set := catalog.SetKey{Cluster: "east-1", Service: catalog.ServiceName{Namespace: "shop", Name: "web"}}
	lane := catalog.Lane{Number: catalog.FirstLanePort, LaneTarget: catalog.LaneTarget{SetKey: set, Port: 80, Slot: 1}, State: catalog.LaneOpen}
	object(region, catalog.LanePageKey(region, lane.Page()), catalog.LanePage{Lanes: []catalog.Lane{lane}})
	client.gets(web, "/", "200 web")

	// The server sees the identity of the caller, not that of a gateway.
	east.Object(catalog.KindAccessPolicy, "shop/web", access.Policy{Allow: []access.Rule{{Callers: []access.Caller{"team/client"}, Methods: []string{"GET"}}}})
	stranger.gets(web, "/", "403")
	client.gets(web, "/", "200 web")
	if n := server.accepted("plaintext"); n != 0 {
		t.Errorf("expected no plaintext, found %d connections", n)
	}
	west.Await("the golden signals", func() error {
		return expect(strings.Join(west.Received.Lines("shop/web"), "\n"), "team/client in west: federated shop/web in east-1 encrypted: 2xx=")
	})
}
