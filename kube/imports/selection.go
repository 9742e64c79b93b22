package imports

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// member is an endpoint that is listed in an EndpointSlice.
type member struct {
	*locality.Endpoint
	region string
	// entrance is the port of a local gateway that is listed in place of an endpoint in another network, or nil.
	entrance *entrance
	// ready members get traffic. The others are listed because they would get traffic if they
	// were healthy, or because they have had some.
	ready bool
	// hints are the zones whose clients should use the endpoint, or nil.
	hints []string
	// pod is the entry of Kubernetes for a local pod in the slices of a kept name, and otherwise nil. Other meshes find the pod's
	// identity by its reference.
	pod *discoveryv1.Endpoint
}

// address returns the address under which the member is listed.
func (m *member) address() netip.Addr {
	if m.entrance != nil {
		return m.entrance.at.Addr()
	}
	return m.Address
}

// zone returns the zone under which the member is listed. An entrance has none: the gateway is not
// in the endpoint's zone.
func (m *member) zone() string {
	if m.entrance != nil {
		return ""
	}
	return m.Zone
}

// Share is one locality's percentage of an import's traffic. The wanted share comes from the resolution, and the achieved
// share from the number of listed endpoints.
type Share struct {
	Locality string `json:"locality"`
	// Version is the backend of a split, if the port has one.
	Version string `json:"version,omitempty"`
	// Cluster is set if the share is that of one cluster in the locality.
	Cluster  string `json:"cluster,omitempty"`
	Wanted   int    `json:"wanted"`
	Achieved int    `json:"achieved"`
}

// selection holds the endpoints of one address family that are listed.
type selection struct {
	members []member
	shares  []Share
	// err is the part of the traffic that goes elsewhere than wanted, in parts per million.
	err uint64
}

// chooser picks which of a service's resolved endpoints the EndpointSlices of one address family list.
type chooser struct {
	res     *locality.Resolution
	ipv4    bool
	cluster string   // the importing cluster; each cluster chooses different subsets
	limit   int      // the maximum number of endpoints to list
	listed  listings // what the existing slices list
	// entrances has the remote endpoints that can be listed.
	entrances map[*locality.Endpoint]*entrance
	only      *onePort // nil unless the proxy supports only one target port
}

// part holds endpoints of one locality that share its traffic evenly, by descending rendezvous score. Each has a [bin].
type part struct {
	*locality.Locality
	ready []scored
	share uint64 // relative to those of the other parts
	held  int    // how many of them are listed as ready now
}

type scored struct {
	*locality.Endpoint
	score float64
}

// headless lists every endpoint that may serve, nearest first.
func (c *chooser) headless() selection {
	var s selection
	for loc := range c.localities {
		var order []scored
		for i := range loc.Endpoints {
			if e := &loc.Endpoints[i]; c.eligible(e) {
				order = append(order, scored{e, c.score(e)})
			}
		}
		// Endpoints that serve (with any weight above 0) come first.
		slices.SortFunc(order, func(a, b scored) int {
			return cmp.Or(cmp.Compare(min(1, b.Weight), min(1, a.Weight)), compareScored(a, b))
		})
		for _, e := range order[:min(len(order), c.limit-len(s.members))] {
			s.members = append(s.members, member{Endpoint: e.Endpoint, region: loc.Region, ready: e.Weight > 0})
		}
	}
	return s
}

// balanced lists a subset of every locality that serves, sized by its share, because kube-proxy has no weights.
// bins[i] holds the share of parts[i], in parts per million (unit), and receives how many of its endpoints to list.
func (c *chooser) balanced() selection {
	parts := c.parts()
	bins := make([]bin, len(parts))
	initBins(parts, bins)
	var s selection
	if c.splitsTraffic() {
		s.err = apportionVersions(c.byVersion(parts), bins, c.limit)
	} else {
		s.err = apportion(bins, c.limit)
	}
	total := 0
	for i := range bins {
		total += bins[i].count
	}
	for i := range parts {
		for _, e := range parts[i].ready[:bins[i].count] {
			s.members = append(s.members, member{Endpoint: e.Endpoint, region: parts[i].Region, entrance: c.entrances[e.Endpoint], ready: true})
		}
	}
	s.shares = c.sharesOf(parts, bins, total)
	c.addUnready(&s, parts, bins)
	return s
}

// localities calls yield with every locality of the resolution, nearest first.
func (c *chooser) localities(yield func(*locality.Locality) bool) {
	for i := range c.res.Priorities {
		for j := range c.res.Priorities[i].Localities {
			if !yield(&c.res.Priorities[i].Localities[j]) {
				return
			}
		}
	}
}

// eligible reports whether the endpoint is in the chooser's family and can be listed.
func (c *chooser) eligible(e *locality.Endpoint) bool {
	if e.Remote != nil {
		return c.entrances[e] != nil && c.only.admits(e)
	}
	return e.Address.Is4() == c.ipv4 && listable(e.Address) && c.only.admits(e)
}

// listable reports whether an EndpointSlice may contain the address. One invalid address makes
// the API server reject the whole slice, and a services file can contain such addresses.
func listable(a netip.Addr) bool {
	return !a.Is4In6() && a.Zone() == "" && !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !a.IsLinkLocalUnicast()
}

// parts divides the endpoints that serve into bins. Within a locality, degraded, drilled and evacuated endpoints get
// separate bins, because their shares differ.
func (c *chooser) parts() []part {
	var parts []part
	for loc := range c.localities {
		if loc.Weight == 0 {
			continue
		}
		first := len(parts)
		var totalWeight uint64
		kinds, kindWeights := make([]endpointKind, 0, 4), make([]uint64, 0, 4) // parallel to parts[first:]
		for i := range loc.Endpoints {
			e := &loc.Endpoints[i]
			if e.Weight == 0 || !c.eligible(e) {
				continue
			}
			k := slices.Index(kinds, kindOf(loc, e))
			if k < 0 {
				k = len(kinds)
				kinds = append(kinds, kindOf(loc, e))
				kindWeights = append(kindWeights, 0)
				parts = append(parts, part{Locality: loc})
			}
			p := &parts[first+k]
			p.ready = append(p.ready, scored{e, c.score(e)})
			if _, ready := c.wasListed(e); ready {
				p.held++
			}
			kindWeights[k] += uint64(e.Weight)
			totalWeight += uint64(e.Weight)
		}
		for k, sum := range kindWeights {
			parts[first+k].share = uint64(loc.Weight) * sum / totalWeight
		}
		for i := first; i < len(parts); i++ {
			slices.SortFunc(parts[i].ready, compareScored)
		}
	}
	return parts
}

// endpointKind tells apart the endpoints of one locality that have different shares.
type endpointKind struct {
	degraded bool
	leaving  uint32 // the part of its traffic that a partial exclusion moves, in parts per million
}

func kindOf(loc *locality.Locality, e *locality.Endpoint) endpointKind {
	// A locality that serves from all endpoints, whatever their health, does not treat degraded ones differently.
	degraded := e.Health == catalog.Degraded && loc.Serving&locality.ServeAll == 0
	return endpointKind{degraded: degraded, leaving: e.Leaving}
}

// initBins fills in one bin for each part. It scales the shares to a sum of unit, because localities without an endpoint of
// this family have no part.
func initBins(parts []part, bins []bin) {
	var sum uint64
	for i := range parts {
		sum += parts[i].share
	}
	left := uint64(unit)
	for i := range parts {
		bins[i] = bin{share: parts[i].share * unit / max(1, sum), size: len(parts[i].ready), held: parts[i].held}
		left -= bins[i].share
	}
	if len(bins) > 0 {
		bins[0].share += left // what rounding down has lost
	}
}

// sharesOf adds up the parts of each locality, which are adjacent. total is the sum of the bins' counts.
func (c *chooser) sharesOf(parts []part, bins []bin, total int) []Share {
	var out []Share
	var wanted, counted uint64
	for i := range parts {
		wanted += bins[i].share
		counted += uint64(bins[i].count)
		if i+1 < len(parts) && parts[i+1].Locality == parts[i].Locality {
			continue
		}
		share := Share{
			Locality: parts[i].Locality.Locality.String(),
			Wanted:   percent(wanted, unit), Achieved: percent(counted, uint64(max(1, total))),
		}
		if v := c.versionOf(&parts[i]); v >= 0 {
			share.Version, share.Cluster = c.res.Versions[v].Service.String(), c.res.Versions[v].Cluster
		}
		if parts[i].OwnCluster {
			share.Cluster = c.cluster
		}
		out = append(out, share)
		wanted, counted = 0, 0
	}
	return out
}

func percent(part, whole uint64) int { return int((100*part + whole/2) / whole) }

// addUnready lists unhealthy endpoints as not ready, so that their recovery changes only a
// condition. In a serving locality it adds the endpoints that rendezvous hashing would choose.
// In a locality that lost its share, it adds those that are already listed. If nothing serves, it adds the cluster's own
// terminating pods, to which the Service's own name then leads too.
func (c *chooser) addUnready(s *selection, parts []part, bins []bin) {
	for loc := range c.localities {
		lowest, serves := c.lowest(loc, parts, bins)
		for i := range loc.Endpoints {
			e := &loc.Endpoints[i]
			if e.Weight > 0 || !c.eligible(e) {
				continue
			}
			listed, _ := c.wasListed(e)
			lastResort := len(parts) == 0 && e.Cluster == c.cluster && e.Health == catalog.Draining
			if len(s.members) < c.limit && (listed || lastResort || (serves && c.score(e) >= lowest)) {
				s.members = append(s.members, member{Endpoint: e, region: loc.Region, entrance: c.entrances[e]})
			}
		}
	}
}

// keepListed adds the working endpoints that a ramp, a drill or an evacuation is taking the traffic from, as not ready, because Cilium resets
// the connections of an endpoint that leaves the slices. A standby leaves with its share, or each detour would leave a trace. A lane cannot
// stay; see [withoutStrayPorts].
func (c *chooser) keepListed(s *selection, in *Input, service *catalog.Service) {
	isMember := make(map[netip.Addr]bool, len(s.members))
	for i := range s.members {
		isMember[s.members[i].address()] = true
	}
	stays := map[string]bool{} // by region
	for loc := range c.localities {
		stays[loc.Region] = stays[loc.Region] || loc.Weight > 0
	}
	for _, o := range c.res.Omitted {
		stays[o.Region] = stays[o.Region] || o.Cause == locality.Drilled || o.Cause == locality.Evacuated
	}
	for i := range service.Backends {
		b := &service.Backends[i]
		if !stays[b.Region] || in.topology().Remote(b.Region) {
			continue
		}
		for j := range b.Set.Endpoints {
			address := b.Set.Endpoints[j].Address
			if _, isListed := c.listed.targets[netip.AddrPortFrom(address, 0)]; !isListed || isMember[address] {
				continue
			}
			e := &locality.Endpoint{Endpoint: &b.Set.Endpoints[j], Cluster: b.Set.Cluster, Health: b.HealthOf(j)}
			if e.Health.Available() && c.eligible(e) && len(s.members) < c.limit {
				s.members = append(s.members, member{Endpoint: e, region: b.Region})
				isMember[address] = true
			}
		}
	}
}

// lowest returns the score that an endpoint of the locality needs to be chosen, and whether any endpoint there was chosen.
func (c *chooser) lowest(loc *locality.Locality, parts []part, bins []bin) (float64, bool) {
	lowest, serves := math.Inf(1), false
	for i := range parts {
		if parts[i].Locality != loc || bins[i].count == 0 {
			continue
		}
		serves = true
		if bins[i].count == bins[i].size {
			return math.Inf(-1), true // all endpoints were chosen, so any score is enough
		}
		lowest = min(lowest, parts[i].ready[bins[i].count-1].score)
	}
	return lowest, serves
}

// score returns an endpoint's score for weighted rendezvous hashing: -w/ln(u), with u uniform in (0,1). The k endpoints with
// the highest scores are listed, so a change of k or of the endpoints replaces as few of them as possible.
func (c *chooser) score(e *locality.Endpoint) float64 {
	h := uint64(14695981039346656037) // FNV-1a, 64 bits
	for _, s := range [...]string{c.cluster, c.res.Service.Namespace, c.res.Service.Name, e.Cluster, e.ID} {
		for i := range len(s) {
			h = (h ^ uint64(s[i])) * 1099511628211
		}
		h = (h ^ 0xff) * 1099511628211
	}
	u := (float64(mix(h)>>11) + 0.5) / (1 << 53) // the 53 bits that a float64 holds; adding 0.5 excludes zero
	// This is the configured weight. The resolved one, e.Weight, is 0 for an endpoint without traffic.
	return -float64(max(1, e.Endpoint.Weight)) / math.Log(u)
}

// mix is the finalizer of SplitMix64: FNV alone leaves ids that differ in their
// last letters close together.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func compareScored(a, b scored) int {
	return cmp.Or(cmp.Compare(b.score, a.score), strings.Compare(a.Cluster, b.Cluster), strings.Compare(a.ID, b.ID))
}
