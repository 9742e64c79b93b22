package outside

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality"
)

// defaultProviderDelay is three failed checks at 30 s, and a TTL of 60 s.
const defaultProviderDelay = 150 * time.Second

// SettingsOf returns nil unless a service has opted in. The default policy cannot opt in for it.
func SettingsOf(c *catalog.Conditions, name catalog.ServiceName) *catalog.OutsideTraffic {
	return c.Policies.Get(name.String()).OutsideTraffic
}

// ProviderDelay returns how long the provider needs to move the users.
func ProviderDelay(settings *catalog.OutsideTraffic) time.Duration {
	if settings.ProviderDelay == nil {
		return defaultProviderDelay
	}
	return time.Duration(*settings.ProviderDelay)
}

// Regions returns the regions to which the provider can send users.
func Regions(c *catalog.Conditions, settings *catalog.OutsideTraffic) []string {
	return slices.DeleteFunc(c.Regions(), func(region string) bool {
		return len(settings.Regions) > 0 && !slices.Contains(settings.Regions, region)
	})
}

// Decision says whether the provider should take a service's users away from a region.
type Decision struct {
	Leave bool
	// Why is a clause about the region, such as "it is the last one that can serve". It is empty if the region serves as usual.
	Why string
}

// Decide returns the answer for a region, for a service that has opted in.
//
// A region leaves only for another one that is better off, so the best regions always serve. From best to worst, a region keeps its
// own clients' traffic, or has available endpoints although that traffic goes elsewhere, or has none. A region that still has
// endpoints also requires the other's replicas to be reachable: each side of a partition may have an evacuation that the other
// does not know of, and both would leave.
func Decide(s *catalog.Service, c *catalog.Conditions, region string) Decision {
	own := standingOf(s, c, region)
	switch {
	case own.keepsTraffic:
		return Decision{}
	case c.Isolated || c.CutOff != "":
		return Decision{Why: "this replica is isolated, and knows of no region that could take over"}
	case own.panics:
		return Decision{Why: "the service is in panic mode, so its health checks may be wrong"}
	}
	for _, other := range Regions(c, SettingsOf(c, s.Name)) {
		switch {
		case other == region || !hasAvailable(s, c, other):
		case !own.available:
			return Decision{Leave: true, Why: "it has no usable endpoint"}
		case c.Reach[other] == catalog.Reachable && standingOf(s, c, other).keepsTraffic:
			return Decision{Leave: true, Why: "its own clients are sent to other regions"}
		}
	}
	return Decision{Why: "no other region of the provider is known to be able to take over"}
}

// standing describes a service in one region.
type standing struct {
	available, keepsTraffic, panics bool
}

func standingOf(s *catalog.Service, c *catalog.Conditions, region string) standing {
	// Users reach every region directly, so the gateways between networks do not matter.
	flat := *c
	flat.Topology = nil
	res := resolve(s, &flat, region)
	share := shareOf(&res, region)
	st := standing{available: hasAvailable(s, c, region), panics: res.Panic && share > 0}
	if policy, _ := c.Policy(s.Name); share > 0 && !isHalf(share) && (len(policy.Weights) > 0 || policy.Capacity != nil) {
		// Weights and a capacity send traffic out of a sound region, which a yes or no cannot express. Following a capacity would
		// also oscillate, because the demand leaves with the users. So only the other causes count.
		policy.Weights = nil
		policy.Capacity = nil
		flat.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: policy})
		plain := *s
		if slices.ContainsFunc(res.Ignored, func(o locality.Omission) bool { return o.Cause == locality.Held }) {
			plain.Holds = nil // the capacity needs the held locality
		}
		res = resolve(&plain, &flat, region)
		share = shareOf(&res, region)
	}
	st.keepsTraffic = st.available && isHalf(share)
	return st
}

// isHalf reports whether a share is at least half of all traffic, give or take rounding.
func isHalf(share uint32) bool { return share >= locality.Unit/2-locality.Unit/1000 }

func resolve(s *catalog.Service, c *catalog.Conditions, region string) locality.Resolution {
	in := locality.Input{Service: s, Conditions: c, Client: catalog.Locality{Region: region}}
	if s.Traffic != nil && len(s.Traffic.Splits) > 0 {
		in.Port = s.Traffic.Splits[0].Port // without a port, the versions could be left out
	}
	return locality.Resolve(in)
}

// shareOf returns the part of a resolution's traffic that goes to a region, in parts per million.
func shareOf(res *locality.Resolution, region string) (share uint32) {
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			if l.Region == region {
				share += l.Weight
			}
		}
	}
	return share
}

// hasAvailable reports whether a region has an available endpoint that the policy lets serve.
func hasAvailable(s *catalog.Service, c *catalog.Conditions, region string) bool {
	policy, _ := c.Policy(s.Name)
	if c.Reach[region] == catalog.Out || !policy.Allows(region) {
		return false
	}
	return slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool {
		return b.Region == region && slices.ContainsFunc(b.Health, catalog.Health.Available)
	})
}
