package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/grants"
)

// egressFixture is a feature snapshot with the egress gateway "exit", through which a sidecar in region west calls the external
// service shop/api.
type egressFixture struct {
	listed   []string        // the regions for which the gateway declares exit addresses
	working  []string        // the regions in which it has a healthy Envoy
	failover bool            // whether calls may leave through another region
	failure  *grants.Failure // why the cluster cannot publish who may use the gateway
}

func (s egressFixture) Gateways() map[string]*gateway.Gateway {
	g := &gateway.Gateway{Name: "exit", Service: catalog.ServiceName{Namespace: "edge", Name: "exit"}, Failover: s.failover}
	g.Exits = map[string][]netip.Prefix{}
	for _, region := range s.listed {
		g.Exits[region] = []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}
	}
	return map[string]*gateway.Gateway{g.Name: g}
}

func (egressFixture) ThroughGateways() []*external.Service {
	return []*external.Service{{Origin: traffic.Origin{Namespace: "shop", Name: "api"}, Spec: external.Spec{Via: "exit"}}}
}

// Examine adds the gateway's service and a caller to a copy of the facts, so that no other examination sees them.
func (s egressFixture) Examine(shared *feature.Facts) []feature.Problem {
	service := &catalog.Service{Name: s.Gateways()["exit"].Service, Ports: []catalog.Port{{Number: gateway.TunnelPort}}}
	for _, region := range s.working {
		service.Backends = append(service.Backends, catalog.Backend{Region: region, Health: []catalog.Health{catalog.Healthy}})
	}
	f := *shared
	f.Region = "west"
	f.Cluster = "west-1"
	f.Services = []*catalog.Service{service}
	f.XDSClients = []*pb.XDSClient{{Role: "sidecar", Identity: "spiffe://example/ns/shop/sa/web"}}
	return grants.Snapshot{Source: s, Failure: s.failure}.Examine(&f)
}

func (s egressFixture) add(v *View) { v.Features = append(v.Features, s) }

var _ = registerCases(
	problemCase{
		name:     "an egress gateway has no Envoy in a region",
		setup:    egressFixture{listed: []string{"west", "east"}, working: []string{"east"}}.add,
		want:     []finding{{Severity: "error", Code: "egress-gateway-down", Subject: "egressgateway/exit in region west"}},
		wantText: "calls to its external services fail",
	},
	problemCase{
		name:     "an egress gateway has failed over",
		setup:    egressFixture{listed: []string{"west", "east"}, working: []string{"east"}, failover: true}.add,
		want:     []finding{{Severity: "warning", Code: "egress-gateway-down", Subject: "egressgateway/exit in region west"}},
		wantText: "leave through east",
	},
	problemCase{
		name:     "only an unlisted region has the Envoys",
		setup:    egressFixture{listed: []string{"west"}, working: []string{"east"}, failover: true}.add,
		want:     []finding{{Severity: "error", Code: "egress-gateway-down", Subject: "egressgateway/exit in region west"}},
		wantText: "fail",
	},
	problemCase{
		name:     "an egress gateway does not list a region with callers",
		setup:    egressFixture{listed: []string{"east"}, working: []string{"east"}}.add,
		want:     []finding{{Severity: "error", Code: "egress-gateway-absent", Subject: "egressgateway/exit in region west"}},
		wantText: "namespace shop",
	},
	problemCase{
		name: "a cluster cannot publish its grants",
		setup: egressFixture{
			listed:  []string{"west"},
			working: []string{"west"},
			failure: &grants.Failure{Since: time.Unix(1, 0), Reason: "no leader"},
		}.add,
		want:     []finding{{Severity: "error", Code: "egress-grants-unpublished", Subject: "cluster west-1"}},
		wantText: "no leader",
	},
)
