package dns_test

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns"
)

// A server in us-west answers for a service that runs in two regions. Its clients get the endpoint of their own region.
func Example() {
	checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	c := catalog.New("us-west", "us-west")
	for region, address := range map[string]string{"us-west": "10.1.0.1", "eu-central": "10.2.0.1"} {
		endpoints := []catalog.Endpoint{{ID: address, Address: netip.MustParseAddr(address), Weight: 1, Health: catalog.Healthy}}
		records := []catalog.Record{
			{Cluster: &catalog.Cluster{Name: region}},
			{Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region, Service: checkout}, Endpoints: endpoints}},
		}
		if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			log.Fatal(err)
		}
	}

	server, err := dns.New(dns.Config{Own: catalog.Locality{Region: "us-west"}, Listen: []string{"127.0.0.1:0"}}, c)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- server.Run(ctx) }()
	select {
	case <-server.Ready():
	case err := <-stopped:
		log.Fatal(err)
	}

	client := mdns.Client{Net: "tcp", Timeout: time.Minute}
	query := new(mdns.Msg).SetQuestion("checkout.shop.svc.clusterset.local.", mdns.TypeA)
	answer, _, err := client.Exchange(query, server.Addr()[0].String())
	if err != nil {
		log.Fatal(err)
	}
	for _, record := range answer.Answer {
		fmt.Println(record.(*mdns.A).A)
	}
	stop()
	<-stopped
	// Output: 10.1.0.1
}
