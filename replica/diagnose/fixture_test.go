package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

const domain = "acme.example"

// replicaOf returns the record of a replica in zone a that runs build v1.
func replicaOf(region, name, cluster string) catalog.Replica {
	return catalog.Replica{
		Name: name, Region: region, Cluster: cluster, Zone: "a", DiskID: "disk" + name, PeerAddress: name + "." + region + ":7443",
		GossipAddress: "127.0.0.1:7946", DNSAddress: "127.0.0.1:53", Recipient: "age1" + name, PublicKey: []byte("key-" + name),
		MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol, Build: "v1",
	}
}

// goodRenewal returns the state of a 24-hour certificate that was issued an hour ago.
func goodRenewal(now time.Time) identity.RenewerState {
	return identity.RenewerState{
		NotBefore: now.Add(-time.Hour),
		NotAfter:  now.Add(23 * time.Hour),
		Life:      24 * time.Hour,
		RenewAt:   now.Add(11 * time.Hour),
	}
}

// shopSet returns an endpoint set of the service shop/NAME, with port 80 and a healthy endpoint at each address.
func shopSet(cluster, source, name string, addresses ...string) catalog.EndpointSet {
	s := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster, Service: catalog.ServiceName{Namespace: "shop", Name: name}}, Source: source,
		Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}, CreatedAt: time.Unix(1000, 0).UTC(),
	}
	for _, a := range addresses {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{
			ID:      a,
			Address: netip.MustParseAddr(a),
			Zone:    "a",
			Weight:  1,
			Health:  catalog.Healthy,
		})
	}
	return s
}
