package settings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/settingspb"
	"github.com/federator/federator/peering/membership"
)

// maxOtherRegions limits the regions that a resolver asks besides its own, because dnsmasq sends every query to all of them.
const maxOtherRegions = 2

// Forwarding implements [settingspb.SettingsServer].
func (s *Service) Forwarding(context.Context, *settingspb.ForwardingRequest) (*settingspb.NameServers, error) {
	out := nameServers(s.Members.Catalog.Conditions(), membership.Distinct(s.Members.All()))
	out.Zone = s.Zone
	out.Ttl = uint32(s.TTL / time.Second)
	out.InPod = s.InPod
	return out, nil
}

// nameServers chooses the replicas for the resolvers of the local region. A replica of another region gives their clients the
// same answers only if it is in the same network, and knows their addresses.
func nameServers(c *catalog.Conditions, replicas []catalog.Replica) *settingspb.NameServers {
	out := &settingspb.NameServers{Region: c.Region}
	for prefix, at := range c.Prefixes {
		if at.Region == c.Region {
			out.ClientNetworks = append(out.ClientNetworks, prefix.String())
		}
	}
	slices.Sort(out.ClientNetworks)
	distance := func(r catalog.Replica) time.Duration { return cmp.Or(c.RTT[r.Region], math.MaxInt64) }
	slices.SortFunc(replicas, func(a, b catalog.Replica) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name))
	})
	var regions []string
	for _, r := range replicas {
		switch {
		case r.DNSAddress == "":
		case r.Region == c.Region:
			out.Own = append(out.Own, r.DNSAddress)
		case len(out.ClientNetworks) == 0 || c.Topology.Remote(r.Region):
		case len(regions) < maxOtherRegions && !slices.Contains(regions, r.Region):
			regions = append(regions, r.Region)
			out.Others = append(out.Others, r.DNSAddress)
		}
	}
	return out
}
