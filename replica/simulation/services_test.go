package simulation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

const (
	sourceName          = "kube"
	endpointsPerService = 10
)

// services stands in for the Kubernetes source of a simulated region. It exports one service, which is named after the region.
type services struct {
	set     *catalog.EndpointSet
	updates chan *catalog.EndpointSet
}

func newServices(self catalog.Replica) *services {
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: self.Cluster, Service: catalog.ServiceName{Namespace: "shop", Name: self.Region}},
		Source: sourceName, Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}},
	}
	for i := range endpointsPerService {
		set.Endpoints = append(set.Endpoints, endpoint(i))
	}
	s := &services{set: set, updates: make(chan *catalog.EndpointSet, 1)}
	s.updates <- set
	return s
}

func endpoint(i int) catalog.Endpoint {
	return catalog.Endpoint{
		ID:      fmt.Sprintf("pod-%02d", i),
		Address: netip.AddrFrom4([4]byte{198, 51, 100, byte(i)}),
		Weight:  1,
		Health:  catalog.Healthy,
	}
}

// Run implements source.Source.
func (s *services) Run(ctx context.Context, out func(source.Update)) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case set := <-s.updates:
			out(source.Update{Sets: []*catalog.EndpointSet{set}})
		}
	}
}

// edit reports a changed copy of the service.
func (s *services) edit(change func(*catalog.EndpointSet)) {
	next := *s.set
	next.Endpoints = slices.Clone(next.Endpoints)
	change(&next)
	s.set = &next
	s.updates <- &next
}
