package imports

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// This file makes EndpointSlices follow a split, a route that divides a port's traffic by weight among versions (its backend
// Services). kube-proxy gives every listed endpoint the same share, so the numbers of endpoints set the versions' shares.
// A part is a group of one locality's endpoints. Its bin has its share, in parts per million (unit), and how many to list.

// portClasses groups the service's ports. Each port with a split has a class of its own, because
// its backends can expose it under any number. Those classes come first.
func (in *Input) portClasses() []portClass {
	classes := in.splitByProtocol(in.classesByExposure())
	if len(in.Service.Versions) == 0 || in.Service.Headless {
		return classes
	}
	var split, unsplit []portClass
	for _, class := range classes {
		withoutVersions := *class.service
		withoutVersions.Versions = nil
		plain := portClass{service: &withoutVersions, directOnly: class.directOnly}
		for _, i := range class.ports {
			if p := in.Service.Ports[i]; p.Protocol == catalog.TCP && len(locality.SplitsOf(class.service, p.Number, in.Region)) > 0 {
				split = append(split, portClass{ports: []int{i}, service: class.service, split: p.Number})
			} else {
				plain.ports = append(plain.ports, i)
			}
		}
		if len(plain.ports) > 0 || len(class.ports) == 0 { // a service without ports keeps its one class
			unsplit = append(unsplit, plain)
		}
	}
	return append(split, unsplit...)
}

// isMinor reports whether backend v is not the main backend of its split, which is the first one with the most traffic.
func (c *chooser) isMinor(v int) bool {
	version := c.res.Versions[v]
	for i, other := range c.res.Versions {
		outranks := other.Achieved > version.Achieved || (other.Achieved == version.Achieved && i < v)
		if other.Cluster == version.Cluster && outranks { // each cluster can have its own split
			return true
		}
	}
	return false
}

// splitsTraffic reports whether a split sends traffic to more than one backend.
func (c *chooser) splitsTraffic() bool {
	for v := range c.res.Versions {
		if c.res.Versions[v].Share > 0 && c.isMinor(v) {
			return true
		}
	}
	return false
}

// versionOf returns the index of a part's backend in the resolution's versions, or -1.
func (c *chooser) versionOf(p *part) int {
	name := c.res.Service
	if p.Version != nil {
		name = catalog.ServiceName(p.Version.Service)
	}
	return slices.IndexFunc(c.res.Versions, func(v locality.Version) bool {
		return v.Achieved > 0 && v.Service == name && (v.Cluster == "" || v.Cluster == p.ready[0].Cluster)
	})
}

// byVersion groups the indexes of the parts. The main backends share the first group, and each minor backend has its own.
func (c *chooser) byVersion(parts []part) [][]int {
	groups := make([][]int, 1+len(c.res.Versions))
	for i := range parts {
		group := 0
		if v := c.versionOf(&parts[i]); v >= 0 && c.isMinor(v) {
			group = 1 + v
		}
		groups[group] = append(groups[group], i)
	}
	return slices.DeleteFunc(groups, func(g []int) bool { return len(g) == 0 })
}

// versionBins are the bins of one group of [chooser.byVersion], with shares relative to the group.
type versionBins struct {
	bins     []bin
	share    uint64 // of all traffic
	maxCount int    // endpoints that the group would list if it were alone
}

// apportionVersions is [apportion] for a split. No group but the first gets more than its share:
// a canary that is meant to get 10 % gets nothing rather than 25 %. The result does not depend on
// the endpoints that are listed now.
func apportionVersions(groups [][]int, bins []bin, limit int) uint64 {
	if len(groups) == 0 {
		return 0
	}
	versions := make([]versionBins, len(groups))
	for g, indexes := range groups {
		v := &versions[g]
		for _, i := range indexes {
			v.share += bins[i].share
		}
		for _, i := range indexes {
			v.bins = append(v.bins, bin{share: bins[i].share * unit / max(1, v.share), size: bins[i].size, optional: g > 0})
		}
		apportion(v.bins, limit)
		v.maxCount = sum(v.bins, (*bin).counted)
	}
	for g, count := range countsFor(versions, bestTotal(versions, limit)) {
		if count < versions[g].maxCount {
			fill(versions[g].bins, count)
		}
		for k, i := range groups[g] {
			bins[i].count = versions[g].bins[k].count
		}
	}
	return deviation(bins, max(1, sum(bins, (*bin).counted)), (*bin).counted)
}

// countsFor divides a total among the versions. It rounds all but the first down, and gives the first the rest, at least one.
// For example, 15 endpoints at 90 % and 10 % become 14 and 1.
func countsFor(versions []versionBins, total int) []int {
	const slack = 20 // parts per million that the rounding of shares may have lost
	counts := make([]int, len(versions))
	counts[0] = total
	for g := 1; g < len(versions); g++ {
		counts[g] = min(versions[g].maxCount, int(uint64(total)*(versions[g].share+slack)/unit), counts[0]-1)
		counts[0] -= counts[g]
	}
	return counts
}

// bestTotal returns how many endpoints to list. Rounding favours the first version, so it is the largest total at which that
// version exceeds its share by at most the tolerance, or else the total at which the excess is smallest.
func bestTotal(versions []versionBins, limit int) int {
	maxTotal := 0
	for _, v := range versions {
		maxTotal += v.maxCount
	}
	best, bestShare := 1, uint64(2*unit) // above any real share
	for total := min(maxTotal, limit); total > 0 && bestShare > versions[0].share+tolerance; total-- {
		firstCount := countsFor(versions, total)[0]
		if share := uint64(firstCount) * unit / uint64(total); firstCount <= versions[0].maxCount && share < bestShare {
			best, bestShare = total, share
		}
	}
	return best
}
