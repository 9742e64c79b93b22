package whatif

import (
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Outage lists the regions, zones and clusters that are lost together. The services of its scopes are ignored.
type Outage []catalog.Scope

// Outages returns the loss of every region, followed by those of its zones and its clusters if it has several. A sole
// region with several zones is left out, because nothing could survive its loss.
func Outages(c *catalog.Conditions) (outages []Outage) {
	regions := c.Regions()
	allClusters := slices.Sorted(maps.Keys(c.ClusterRegion))
	for _, region := range regions {
		var zones, clusters []Outage
		for _, l := range c.Localities {
			if l.Region == region && l.Zone != "" {
				zones = append(zones, Outage{{Region: region, Zone: l.Zone}})
			}
		}
		for _, cluster := range allClusters {
			if c.ClusterRegion[cluster] == region {
				clusters = append(clusters, Outage{{Region: region, Cluster: cluster}})
			}
		}
		if len(regions) > 1 || len(zones) < 2 {
			outages = append(outages, Outage{{Region: region}})
		}
		if len(zones) > 1 {
			outages = append(outages, zones...)
		}
		if len(clusters) > 1 {
			outages = append(outages, clusters...)
		}
	}
	return outages
}

// String names the places, as in "us-west/a and cluster eu-1".
func (o Outage) String() string {
	var names []string
	for _, place := range o {
		place.Service = catalog.ServiceName{}
		if place.Cluster != "" && place.Zone == "" {
			names = append(names, "cluster "+place.Cluster)
		} else {
			names = append(names, place.String())
		}
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// covers reports whether something in a zone of a cluster is lost. An empty zone or cluster stands for all of them.
func (o Outage) covers(region, cluster, zone string) bool {
	return slices.ContainsFunc(o, func(place catalog.Scope) bool { return place.Contains(region, cluster, zone) })
}

func (o Outage) coversRegion(region string) bool { return o.covers(region, "", "") }

// touches reports whether any part of a region is lost.
func (o Outage) touches(region string) bool {
	for i := range o { // a scope is too large to copy for each endpoint
		if o[i].Region == region {
			return true
		}
	}
	return false
}

// splits reports whether only a part of a region is lost.
func (o Outage) splits(region string) bool { return o.touches(region) && !o.coversRegion(region) }

// clientsIn returns the localities that stand for a region's clients: its zones if a part of it is lost, and else the region.
func (o Outage) clientsIn(region string, c *catalog.Conditions) (clients []catalog.Locality) {
	if o.splits(region) {
		clients = slices.DeleteFunc(slices.Clone(c.Localities), func(l catalog.Locality) bool { return l.Region != region || l.Zone == "" })
	}
	if len(clients) == 0 {
		return []catalog.Locality{{Region: region}}
	}
	return clients
}

// hasZoneOf reports whether a zone of a region is lost.
func (o Outage) hasZoneOf(region string) bool {
	return slices.ContainsFunc(o, func(place catalog.Scope) bool { return place.Region == region && place.Zone != "" })
}

// conditions returns the conditions during the outage, in which its whole regions are out.
func (o Outage) conditions(c *catalog.Conditions) *catalog.Conditions {
	during := *c
	during.Reach = maps.Clone(c.Reach)
	for region := range during.Reach {
		if o.coversRegion(region) {
			during.Reach[region] = catalog.Out
		}
	}
	return &during
}

// service returns a copy of a service and its versions in which the lost endpoints are unhealthy. They stay listed, as in a
// real outage, because spill-over and panic mode depend on the healthy fraction. The demand of the lost clients remains too,
// because their users would arrive elsewhere.
func (o Outage) service(s *catalog.Service) *catalog.Service {
	during := *s
	during.Backends = slices.Clone(s.Backends)
	for i := range during.Backends {
		b := &during.Backends[i]
		if b.Set == nil || !o.touches(b.Region) {
			continue
		}
		health := make([]catalog.Health, len(b.Set.Endpoints))
		for j := range health {
			health[j] = b.HealthOf(j)
			if o.covers(b.Region, b.Set.Cluster, b.Set.Endpoints[j].Zone) {
				health[j] = catalog.Unhealthy
			}
		}
		if o.covers(b.Region, b.Set.Cluster, "") { // a lost cluster cannot report its pods as unready, so only probes find them
			*b = b.Probed(health)
		} else {
			*b = catalog.Backend{Region: b.Region, Set: b.Set, Health: health, Stale: b.Stale, Lanes: b.Lanes, Role: b.Role}
		}
	}
	if len(s.Versions) > 0 {
		during.Versions = map[traffic.Target]*catalog.Service{}
		for target, version := range s.Versions {
			during.Versions[target] = o.service(version)
		}
	}
	return &during
}
