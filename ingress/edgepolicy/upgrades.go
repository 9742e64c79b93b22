package edgepolicy

import (
	"slices"

	"github.com/federator/federator/internal/lazyregexp"
)

// maxUpgrades limits the further protocols of a Gateway. Its listeners repeat their filters for each.
const maxUpgrades = 4

var (
	upgradeName = lazyregexp.New(`^[a-z][-a-z0-9./]{0,39}$`)
	// carriesRequests matches the protocols in which a client could send requests that no route or policy sees.
	carriesRequests = lazyregexp.New(`^(h[23]|http|tls|connect|spdy)`)
)

func (c *checker) upgrade(at, protocol string) {
	c.text(at, protocol, upgradeName, "the name of a protocol, in lower case and of at most 40 characters")
	switch {
	case protocol == "websocket" || protocol == "spdy/3.1" || protocol == "tcp":
		c.add(at, "every route allows %s already; remove it", protocol)
	case carriesRequests.MatchString(protocol):
		c.add(at, "requests inside %.40s would get around routes and policies; remove it", protocol)
	}
}

// upgradesOf returns the protocols that the listeners of a Gateway accept. Beyond the limit, the older policies win.
func upgradesOf(ofGateway []*Resolved) (all []string) {
	for _, p := range slices.SortedFunc(slices.Values(ofGateway), byPrecedence) {
		if p.Invalid != "" || p.Spec.RoutesMay == nil {
			continue
		}
		for _, protocol := range p.Spec.RoutesMay.Upgrades {
			if len(all) < maxUpgrades && !slices.Contains(all, protocol) {
				all = append(all, protocol)
			}
		}
	}
	slices.Sort(all)
	return all
}

func (m *merger) upgrades(ofGateway []*Resolved) {
	policies := m.with(sectionUpgrades)
	for _, p := range policies {
		removes := func(other attached) bool { return other.level >= p.level && len(other.Spec.Upgrades) == 0 }
		if slices.ContainsFunc(policies, removes) {
			continue
		}
		for _, protocol := range p.Spec.Upgrades {
			if slices.Contains(upgradesOf(ofGateway), protocol) {
				m.Upgrades = append(m.Upgrades, protocol)
			} else {
				m.note(p, "the upgrade to %s has no effect, because it is not among the first %d in routesMay.upgrades of the Gateway",
					protocol, maxUpgrades)
			}
		}
	}
}
