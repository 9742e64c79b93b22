package grants

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
)

var (
	codeEgressGatewayDown = problem.Networks.Declare("egress-gateway-down", problem.Error|problem.Warning, "Egress gateway is down",
		problem.See("../mesh/egress-gateways.md"))
	codeEgressGatewayAbsent = problem.Networks.Declare("egress-gateway-absent", problem.Error, "Region has no egress gateway",
		problem.See("../mesh/egress-gateways.md"))
	codeEgressGrantsUnpublished = problem.Policies.Declare("egress-grants-unpublished", problem.Error,
		"Egress permissions are not published",
		problem.See("../mesh/egress-gateways.md#what-a-gateway-checks"), problem.Follows(problem.NoLeader),
		problem.ShowsAfter(15*time.Second))
)

// Source has the gateways and their services; see [external.Directory].
type Source interface {
	Gateways() map[string]*gateway.Gateway
	ThroughGateways() []*external.Service
}

// Snapshot reads its source only when it is examined, because the status does not need it.
type Snapshot struct {
	Source Source
	// Failure is nil unless this replica cannot write its cluster's record.
	Failure *Failure
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(f *feature.Facts) (out []feature.Problem) {
	gateways := s.Source.Gateways()
	if len(gateways) == 0 {
		return out
	}
	all := Published(f.Objects, f.Conditions)
	own := s.Source.ThroughGateways()
	for _, service := range own {
		all = append(all, Grant{Gateway: service.Via, Namespace: service.Namespace, Service: service.Name})
	}
	for _, name := range slices.Sorted(maps.Keys(gateways)) {
		users := slices.DeleteFunc(slices.Clone(all), func(g Grant) bool { return g.Gateway != name })
		if g := gateways[name]; g.Invalid == "" { // otherwise its services are rejected
			out = append(out, examine(f, g, users, own)...)
		}
	}
	if s.Failure != nil {
		out = append(out, feature.Problem{
			Code:     codeEgressGrantsUnpublished,
			Affects:  feature.OfCluster(f.Cluster),
			Expected: "the gateways of other clusters know what its pods may call",
			Found:    "they keep their last rules: " + s.Failure.Reason,
			Action:   "restore the region's quorum; if the record is too large, replace host names by wildcards",
			Since:    s.Failure.Since,
		})
	}
	return out
}

// examine checks one gateway. own are the services that the sidecars of this replica get.
func examine(f *feature.Facts, g *gateway.Gateway, users []Grant, own []*external.Service) (problems []feature.Problem) {
	var service *catalog.Service
	if i := slices.IndexFunc(f.Services, func(s *catalog.Service) bool { return s.Name == g.Service }); i >= 0 {
		service = f.Services[i]
	}
	working := g.Working(service)
	var affected feature.Scope
	for _, user := range users {
		affected.Objects = append(affected.Objects, feature.ExternalName(catalog.ServiceName{Namespace: user.Namespace, Name: user.Service}))
	}
	affected.Objects = slices.Compact(slices.Sorted(slices.Values(affected.Objects)))
	for _, region := range slices.Sorted(maps.Keys(g.Exits)) {
		if working[region] > 0 {
			continue
		}
		p := feature.Problem{
			Severity: feature.Warning,
			Code:     codeEgressGatewayDown,
			Subject:  fmt.Sprintf("egressgateway/%s in region %s", g.Name, region),
			Affects:  affected,
			Expected: fmt.Sprintf("a healthy endpoint of service %s at port %d", g.Service, gateway.TunnelPort),
			Action: "start the gateway's Envoys with \"federator install --context CLUSTER --egress-gateway\" or " +
				"\"federator egress bootstrap --ip IP\"; inspect those that run: federator get service " + g.Service.String(),
		}
		switch {
		case len(users) == 0:
			p.Found = "the gateway has no working Envoy; no ExternalService names the gateway yet"
		case g.Failover && len(working) > 0:
			p.Found = "the gateway has no working Envoy, so the region's calls leave through " +
				strings.Join(slices.Sorted(maps.Keys(working)), " or ")
		default:
			p.Severity = feature.Error
			p.Found = "the gateway has no working Envoy, so the region's calls to its external services fail: " +
				brief.List(affected.Objects, feature.MaxListed)
		}
		problems = append(problems, p)
	}
	if namespace := namespaceWithSidecars(f, g, own); namespace != "" && !g.Failover && g.Exits[f.Region] == nil {
		problems = append(problems, feature.Problem{
			Code:     codeEgressGatewayAbsent,
			Subject:  fmt.Sprintf("egressgateway/%s in region %s", g.Name, f.Region),
			Affects:  affected,
			Expected: "the gateway lists the region, or has failover",
			Found:    fmt.Sprintf("neither, so the calls of namespace %s to its external services fail in this region", namespace),
			Action: "run the gateway in this region and add it to regions, or set failover: true; " +
				"then apply the object again, with kubectl or with: federator apply -f FILE",
		})
	}
	return problems
}

// namespaceWithSidecars returns a namespace that needs the gateway and has a sidecar at this replica, or "".
func namespaceWithSidecars(f *feature.Facts, g *gateway.Gateway, own []*external.Service) string {
	for _, s := range own {
		isCaller := func(c *pb.XDSClient) bool {
			return c.GetRole() == "sidecar" && strings.Contains(c.GetIdentity(), "/ns/"+s.Namespace+"/sa/")
		}
		if s.Via == g.Name && slices.ContainsFunc(f.XDSClients, isCaller) {
			return s.Namespace
		}
	}
	return ""
}
