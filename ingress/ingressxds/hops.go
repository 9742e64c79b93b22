package ingressxds

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// An access log and a tracer belong to a listener, and Envoy counts a rate limit separately for each route. The
// requests to a service with telemetry or rate limits therefore take one more hop inside Envoy, to an internal listener
// of that service. It has a table with one route for all rules that have the same policy, and applies that policy.

// hopHeader names the table of an internal listener.
const hopHeader = "x-federator-hop"

func (to *backend) needsHop() bool {
	return to.service != nil && (to.service.Telemetry != nil || len(to.service.Policy.ClientLimits()) > 0)
}

// hop is the internal listener of a backend.
type hop struct {
	cluster, listener item
	tables            map[string]*table
	// upgrades are the further protocols that the listener accepts.
	upgrades []string
}

func (b *build) newHop(to *backend) *hop {
	cluster := encodeCluster(envoy.HopCluster(&to.service.Config))
	cluster.HasListener = true
	manager := b.observer.HopManager(to.service)
	manager.RouteSpecifier = tablesBy(hopHeader)
	envoy.AddUpgrades(manager, b.gateway.Edge.Upgrades)
	listener := envoy.InternalListener(cluster.Name, translate.Chain(manager, nil))
	listener.StatPrefix = "observed"
	listener.TrafficDirection = corev3.TrafficDirection_OUTBOUND
	return &hop{
		cluster:  item{translate.CDS, cluster},
		listener: item{translate.LDS, translate.Encode(cluster.Name, listener)},
		tables:   map[string]*table{},
		upgrades: b.gateway.Edge.Upgrades,
	}
}

// viaHop returns a copy of a branch that leads to the internal listener of a backend.
func (r ruleBuild) viaHop(to *backend, branch ir.Branch) ir.Branch {
	if to.hop == nil {
		to.hop = r.newHop(to)
	}
	identity := []any{to.key.Port, r.grpc, r.policy.Settings, ir.HasMinimumBackoff(r.policy)}
	if len(r.policy.RateLimits) > 0 { // which count the requests of this policy's routes alone
		identity = append(identity, r.policy.Sources["rateLimits"].Origin)
	}
	name := to.hop.cluster.Name + "/" + ir.Digest(ir.AsJSON(identity))
	if to.hop.tables[name] == nil {
		to.hop.tables[name] = r.hopTable(to, name)
	}
	r.needs = slices.Concat(r.needs, []item{to.hop.cluster, to.hop.listener}, to.hop.tables[name].needs)
	r.tables = append(r.tables, name)
	branch.Weight = 1
	branch.Cluster = to.hop.cluster.Name
	branch.Filters.Policy = &traffic.Effective{}
	branch.ChangeHeaders(traffic.Filters{RequestHeaders: &traffic.HeaderChanges{Set: []traffic.Header{{Name: hopHeader, Value: name}}}})
	return branch
}

func (r ruleBuild) hopTable(to *backend, name string) *table {
	t := &table{name: name}
	r.part = &t.part
	config := r.observer.HopRoutes(to.service, name, &ir.Rule{GRPC: r.grpc, Branches: r.toVersions(to, ir.Branch{})})
	config.RequestHeadersToRemove = []string{hopHeader}
	if translate.ValidateHost(config.GetVirtualHosts()[0]) != nil {
		config = translate.ForAnyHost(name, failing(translate.AnyPath()))
	}
	t.needs = append(t.needs, item{translate.RDS, translate.EncodeRoutes(config)}, scopeOf(name))
	return t
}
