package dns

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
)

func TestLookupsAreCountedByServiceClientAndResult(t *testing.T) {
	checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	known := counter.Key{Service: checkout, Client: catalog.Locality{Region: "us-west", Zone: "a"}}
	type counts = map[counter.Key]counter.Counts
	for name, c := range map[string]struct {
		name, from string
		qtype      uint16
		want       counts
	}{
		"a known client": {svc, westClient, mdns.TypeA, counts{known: {counter.Answered: 2}}},
		"a port":         {"_http._tcp." + svc, westClient, mdns.TypeSRV, counts{known: {counter.Answered: 2}}},
		"a client of no known network": {svc, "172.31.9.9", mdns.TypeA,
			counts{{Service: checkout, Client: catalog.Locality{Region: config().Own.Region}}: {counter.Answered: 2}}},
		"a region without endpoints": {"catalog.shop.svc.asia-east.region.clusterset.local.", westClient, mdns.TypeA,
			counts{{Service: europeOnlyService, Client: known.Client}: {counter.Empty: 2}}},
		"an unknown service": {"Chekout.shop.svc.clusterset.local.", westClient, mdns.TypeA,
			counts{{Name: "chekout.shop.svc.clusterset.local"}: {counter.NotFound: 2}}},
		"a service in another zone": {"checkout.shop.svc.cluster.local.", westClient, mdns.TypeA,
			counts{{Name: "checkout.shop.svc.cluster.local"}: {counter.NotFound: 2}}},
		"any other name outside the zone": {"www.example.com.", westClient, mdns.TypeA, counts{}},
		"the configuration of gRPC":       {"_grpc_config." + svc, westClient, mdns.TypeTXT, counts{}},
		"a type that no service has":      {svc, westClient, mdns.TypeMX, counts{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t).server()
			packet, _ := new(mdns.Msg).SetQuestion(c.name, c.qtype).Pack()
			askRaw(s, packet, c.from, overUDP)
			askRaw(s, packet, c.from, overUDP)
			s.cfg.Lookups.Advance(epoch)
			got := counts{}
			for _, row := range s.cfg.Lookups.Rows(epoch) {
				got[row.Key] = row.Counts
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
