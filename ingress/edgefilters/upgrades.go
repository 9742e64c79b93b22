package edgefilters

import (
	"slices"

	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

func upgradeFilter(protocol string) string { return "edge_upgrade_" + protocol }

// Upgrades makes a manager accept the further protocols of a Gateway. The manager must have all its filters.
//
// Envoy decides on an upgrade at the first route of a request, which may only lead to another table. So each protocol gets
// a copy of the filters, with one more that refuses the request unless its last route turns that filter off.
func Upgrades(g *ingress.Gateway, m *hcmv3.HttpConnectionManager) {
	filters := m.GetHttpFilters()
	first := slices.IndexFunc(filters, func(f *hcmv3.HttpFilter) bool { return f.GetName() == headersFilter })
	for _, upgrade := range envoy.AddUpgrades(m, g.Edge.Upgrades) {
		name := upgradeFilter(upgrade.GetUpgradeType())
		refusal := &rbacfilterv3.RBAC{Matcher: xdsmatch.Always(deny(name, nil).GetOnMatch())}
		upgrade.Filters = slices.Insert(slices.Clone(filters), first, translate.HTTPFilter(name, refusal))
	}
}
