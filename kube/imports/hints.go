package imports

const (
	// hintShare is the share of a zone's traffic that must stay in the zone for hints to be
	// accurate. A hint cannot express a partial share.
	hintShare = unit / 100 * 99 // 99 %, in parts per million
	// overload is the maximum load on a zone's endpoints, in percent of an even share.
	// Kubernetes uses the same value for topology hints.
	overload = 120
)

// addHints sets the zone hints of an import's listed endpoints (members), with which kube-proxy keeps traffic in a zone.
// kube-proxy ignores partial hints, so addHints sets all or none. It sets them if all ready members are in this cluster's zones, the
// resolution keeps each zone's clients in that zone, and no zone's endpoints would exceed [overload].
func addHints(in *Input, class portClass, members []member) {
	if len(in.Zones) < 2 || !inZones(in, members) || !balancedZones(in.Zones, members) {
		return
	}
	for zone := range in.Zones {
		if !servedInZone(in, class, zone) {
			return
		}
	}
	for i := range members {
		if zone := members[i].Zone; members[i].region == in.Region && in.Zones[zone] > 0 {
			members[i].hints = []string{zone}
		}
	}
}

// inZones reports whether all ready members are in zones of the cluster. in.Zones has the number of nodes in each zone.
func inZones(in *Input, members []member) bool {
	for i := range members {
		if m := &members[i]; m.ready && (m.region != in.Region || in.Zones[m.Zone] == 0) {
			return false
		}
	}
	return true
}

// balancedZones reports whether every zone has enough endpoints for its nodes.
func balancedZones(zones map[string]int, members []member) bool {
	readyIn := map[string]int{} // by zone
	var ready, nodes int
	for i := range members {
		if members[i].ready {
			readyIn[members[i].Zone]++
			ready++
		}
	}
	for _, n := range zones {
		nodes += n
	}
	for zone, n := range zones {
		// A zone sends n/nodes of the traffic, and has readyIn[zone]/ready of the endpoints. The ratio must not exceed overload.
		if readyIn[zone]*nodes*overload < n*ready*100 || readyIn[zone] == 0 {
			return false
		}
	}
	return true
}

// servedInZone reports whether clients in a zone of this region are served there.
func servedInZone(in *Input, class portClass, zone string) bool {
	var share uint32
	for _, p := range in.resolve(class, zone).Priorities {
		for i := range p.Localities {
			if l := &p.Localities[i]; l.Region == in.Region && l.Zone == zone {
				share += l.Weight
			}
		}
	}
	return share >= hintShare
}
