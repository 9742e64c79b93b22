package testrequests

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals"
)

// CanReach reports whether a service has a test request, and a plain client in this region could call it under the given conditions.
func (s *Sender) CanReach(service *catalog.Service, c *catalog.Conditions) bool {
	if policy, _ := c.Policy(service.Name); policy.TestRequest == nil {
		return false
	}
	res := locality.Resolve(locality.Input{Service: service, Conditions: c, DirectOnly: true})
	return len(res.Priorities) > 0 || len(s.clustersetIPs(service.Name)) > 0
}

// call sends one request. counts is false if the result says nothing about the service.
func (s *Sender) call(ctx context.Context, name catalog.ServiceName) (sample calljudge.Sample, counts bool) {
	service, c := s.catalog.Service(name), s.catalog.Conditions()
	policy, _ := c.Policy(name)
	if service == nil || policy.TestRequest == nil {
		return sample, false
	}
	sample = calljudge.Sample{Target: calljudge.Target{Service: name, Kind: signals.Federated}, Caller: calljudge.TestCaller, Calls: 1}
	address, place, err := s.choose(service, c, uint16(policy.TestRequest.Port))
	sample.Place = place
	if err == nil {
		err = send(ctx, address, name, policy.TestRequest)
	}
	if err != nil {
		sample.Failed = 1
		sample.Detail = describe(err)
	}
	return sample, !interfaces.IsLocalError(err)
}

// choose returns the address that a plain client in a random zone of this region would dial. The place is unknown behind kube-proxy.
func (s *Sender) choose(service *catalog.Service, c *catalog.Conditions, port uint16) (netip.AddrPort, calljudge.Place, error) {
	isPort := func(p catalog.Port) bool { return p.Number == port && p.Protocol == catalog.TCP }
	if !slices.ContainsFunc(service.Ports, isPort) {
		return netip.AddrPort{}, calljudge.Place{}, failure(fmt.Sprintf("the service has no TCP port %d; correct testRequest.port", port))
	}
	if ips := s.clustersetIPs(service.Name); len(ips) > 0 && !service.Headless {
		return netip.AddrPortFrom(ips[0], port), calljudge.Place{}, nil
	}
	return chooseEndpoint(service, c, port)
}

func chooseEndpoint(service *catalog.Service, c *catalog.Conditions, port uint16) (netip.AddrPort, calljudge.Place, error) {
	in := locality.Input{Service: service, Conditions: c, Client: randomZone(c), Port: port, DirectOnly: true}
	region, e := pick(locality.Resolve(in))
	if e == nil {
		return netip.AddrPort{}, calljudge.Place{}, failure(signals.NoEndpoint.Meaning())
	}
	place := calljudge.Place{Region: region, Cluster: e.Cluster}
	// Such an address means something else on the replica's machine, for example a cloud's metadata service.
	isOwnMachine := e.Address.IsLoopback() && isPod(service, e)
	if isOwnMachine || !e.Address.IsLoopback() && !e.Address.IsGlobalUnicast() {
		return netip.AddrPort{}, place, failure("the endpoint's address is valid only on its own machine, so no request was sent")
	}
	return netip.AddrPortFrom(e.Address, cmp.Or(e.Port, port)), place, nil
}

func randomZone(c *catalog.Conditions) catalog.Locality {
	zones := slices.DeleteFunc(slices.Clone(c.Localities), func(l catalog.Locality) bool { return l.Region != c.Region })
	if len(zones) == 0 {
		return catalog.Locality{Region: c.Region}
	}
	return zones[rand.IntN(len(zones))]
}

// pick returns a random endpoint by the shares of a resolution, or nil.
func pick(res locality.Resolution) (region string, chosen *locality.Endpoint) {
	var seen float64
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			var total float64
			for _, e := range l.Endpoints {
				total += float64(e.Weight)
			}
			for i, e := range l.Endpoints {
				share := float64(l.Weight) * float64(e.Weight) / max(1, total)
				seen += share
				if share > 0 && rand.Float64()*seen < share { // each endpoint so far is the chosen one in proportion to its share
					region = l.Region
					chosen = &l.Endpoints[i]
				}
			}
		}
	}
	return region, chosen
}

func isPod(s *catalog.Service, e *locality.Endpoint) bool {
	return e.Origin == "kube" || slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool {
		return b.Set != nil && b.Set.Cluster == e.Cluster && b.Set.Source == "kube"
	})
}
