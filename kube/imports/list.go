package imports

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// planSlices plans the writes to the EndpointSlices, and returns the import's state. It chooses endpoints separately
// for each IP family and port class, a group of ports that the same endpoints serve. A layout is the wanted content of a slice.
//
// The slices of one service cannot be written atomically, and kube-proxy acts on every intermediate state. Slices with ready
// endpoints are therefore written first, and obsolete ones are deleted last, so that clients are not left without endpoints.
// New slices precede existing ones, because a port may move between slices. A slice that was written from newer data is neither
// updated nor deleted. Otherwise a new Lease holder that lags behind would bring dead endpoints back; see [planner.fenced].
func (p *planner) planSlices(state importState) importState {
	p.listed = listingsOf(p.Facts.Slices)
	p.broken = p.isBroken()
	var groups []*group
	anyEligible := false
	classes := p.portClasses()
	for _, class := range classes {
		res := p.resolve(class, "")
		listed := p.listed
		if len(classes) > 1 {
			listed = listingsOf(slicesWith(p.Facts.Slices, p.Service.Ports, class.ports))
		}
		targets := newTargetPorts(p.Input, class)
		only := &onePort{targets: targets}
		var ofClass []*group
		for _, ipv4 := range p.families() {
			c := chooser{res: &res, ipv4: ipv4, cluster: p.Cluster, limit: max(1, maxEndpoints/len(classes)), listed: listed}
			s := c.choose(p.Input, class, only)
			if p.forKeptName {
				s.members = p.keptMembers(s.members)
			}
			ofClass = append(ofClass, grouped(p.Input, ipv4, s.members, targets)...)
			p.choices = append(p.choices, s)
			anyEligible = anyEligible || c.hasEligible()
		}
		if !p.Service.Headless { // no proxy reads the slices of a headless service
			ofClass = withoutStrayPorts(ofClass)
		}
		groups = append(groups, ofClass...)
	}
	if !anyEligible && p.hasEndpoints() { // endpoints exist, but none has an address that the slices can list
		state = stateNoUsableFamily
	}
	layouts, obsolete := arrange(p.Input, groups, p.Facts.Slices)
	slices.SortFunc(layouts, func(a, b *layout) int { return cmp.Or(a.writeRank()-b.writeRank(), strings.Compare(a.name, b.name)) })
	p.layouts = layouts
	layouts, obsoleteCopies := p.withMeshCopies(layouts)
	obsolete = append(obsolete, obsoleteCopies...)
	firstSliceWrite := len(p.Writes)
	for _, l := range layouts {
		p.planSlice(l)
	}
	for _, s := range obsolete {
		if !p.fenced(s.Labels[mcsv1beta1.LabelSourceCluster], s.Annotations) && s.DeletionTimestamp == nil {
			p.write(Delete, s)
		}
	}
	if p.Behind != "" && !p.broken && !leavesReady(p.Facts.Slices, p.Writes[firstSliceWrite:]) {
		p.Writes = p.Writes[:firstSliceWrite] // the slices that should take the traffic are fenced, so the others keep it
	}
	p.setUrgency(firstSliceWrite)
	return state
}

// leavesReady reports whether any slice lists a ready endpoint after these writes to slices.
func leavesReady(have []*discoveryv1.EndpointSlice, writes []Write) bool {
	ready := map[string]bool{}
	for _, s := range have {
		ready[s.Name] = listsReady(s)
	}
	for _, w := range writes {
		ready[w.Object.GetName()] = w.Verb != Delete && listsReady(w.Object.(*discoveryv1.EndpointSlice))
	}
	return slices.Contains(slices.Collect(maps.Values(ready)), true)
}

// resolve resolves a class of ports for the clients in a zone of this cluster, or in any zone if zone is "".
func (in *Input) resolve(class portClass, zone string) locality.Resolution {
	return locality.Resolve(locality.Input{
		Service: class.service, Conditions: in.Conditions, Ramp: in.Ramp, Port: class.split, DirectOnly: class.directOnly,
		Client: catalog.Locality{Region: in.Region, Zone: zone}, Cluster: in.Cluster, Divisions: in.divisions,
	})
}

// choose selects the endpoints of the chooser's family, for the class that it has resolved.
func (c *chooser) choose(in *Input, class portClass, only *onePort) selection {
	if class.service.Headless {
		return c.headless()
	}
	c.assignEntrances(in, class) // an endpoint in another network is listed as a port of a local gateway
	c.useBalancingLanes(in, only.targets)
	var s selection
	if in.onePort {
		s = c.balancedOnOnePort(only)
	} else {
		s = c.balanced() // a subset of each locality's endpoints, sized by its share of the traffic
	}
	c.keepListed(&s, in, class.service)
	if !c.splitsTraffic() { // a split gets no zone hints, which would give its backends different shares in each zone
		addHints(in, class, s.members)
	}
	return s
}

func (c *chooser) hasEligible() bool {
	for at := range c.localities {
		for i := range at.Endpoints {
			if c.eligible(&at.Endpoints[i]) {
				return true
			}
		}
	}
	return false
}

// hasEndpoints reports whether the service has any endpoints. It ignores clusters in other networks that cannot be fully
// reached, because the condition Reachable reports those.
func (in *Input) hasEndpoints() bool {
	return slices.ContainsFunc(in.Service.Backends, func(b catalog.Backend) bool {
		return len(b.Set.Endpoints) > 0 && (!in.topology().Remote(b.Region) || len(in.obstacles(&b)) == 0)
	})
}

// families returns the IP families to list, with true for IPv4. These are the derived Service's
// families, or both for a headless service, whose clients get addresses from DNS.
func (p *planner) families() []bool {
	if p.Service.Headless {
		return []bool{true, false}
	}
	s := p.Facts.Service
	out := lists.Map(s.Spec.IPFamilies, func(f corev1.IPFamily) bool { return f == corev1.IPv4Protocol })
	if len(out) == 0 {
		for _, ip := range clusterIPs(s) {
			addr, _ := netip.ParseAddr(ip)
			out = append(out, addr.Is4())
		}
	}
	return out
}

func (p *planner) planSlice(l *layout) {
	var annotations map[string]string
	if l.have != nil {
		annotations = l.have.Annotations
	}
	if p.fenced(labelValue(l.cluster), annotations) {
		return
	}
	switch {
	case l.have == nil:
		p.write(Create, p.newSlice(l))
	case l.have.DeletionTimestamp != nil:
		p.Again = true // recreate the slice once it is gone
	case !l.same(p.Service.Headless) || !p.sameLabels(l.have, sliceLabels(p.Input, l)) || !p.ownsSlice(l.have):
		p.write(Update, p.fill(l.have.DeepCopy(), l))
	}
}

// fenced reports whether a source cluster's slice must be left alone, because another replica may have written it from newer
// data. The slice's annotations hold the versions of that data. So do those of the ServiceImport, which keeps this replica from
// recreating a slice that was deleted. source is the cluster's label value. A true result also sets [Plan.Behind].
func (p *planner) fenced(source string, annotations map[string]string) bool {
	if p.broken && source == labelValue(p.Cluster) {
		return false // the local pods come from the API server, and a region without a leader may not catch up for long
	}
	if cluster := p.Knowledge.behind(originOf(annotations)); cluster != "" {
		p.Behind = cmp.Or(p.Behind, cluster)
		return true
	}
	importOrigin := p.importOrigin
	if importOrigin.Federation != p.Knowledge.Federation {
		return false // versions from an earlier installation are not comparable
	}
	for cluster, point := range importOrigin.Points { // the versions of each cluster's data that the import was written from
		if labelValue(cluster) == source && p.Knowledge.lacks(cluster, point) {
			p.Behind = cmp.Or(p.Behind, cluster)
			return true
		}
	}
	return false
}

// setUrgency sets the plan's urgency and Events from the slice writes, which start at index first.
// A target is what a slice lists: an endpoint's address, or a local gateway's address and port.
func (p *planner) setUrgency(first int) {
	if first == len(p.Writes) {
		return
	}
	wanted := map[netip.AddrPort]bool{}
	for _, l := range p.layouts {
		l.workingTargets(wanted)
	}
	readyBefore, readyAfter := 0, len(wanted) // numbers of ready targets
	var someStillWork, someFailed bool        // of the targets that were ready
	for target, wasReady := range p.listed.targets {
		if wasReady {
			readyBefore++
			someStillWork = someStillWork || wanted[target]
			someFailed = someFailed || !wanted[target]
		}
	}
	notes := &p.Writes[first].Notes
	importExisted := p.forKeptName || len(p.listed.targets) > 0 || len(p.Facts.Import.Spec.IPs) > 0
	// If no listed target works any more and the writes add one that does, they end an outage and get the highest urgency, Dead. A new
	// import has no clients yet, so it gets only Flipped, as does the removal of a failed target. Lower values are more urgent.
	addsFirstWorking := readyAfter > 0 && !someStillWork
	switch {
	case addsFirstWorking && importExisted:
		p.Urgency = Dead
	case someFailed || addsFirstWorking:
		p.Urgency = min(p.Urgency, Flipped)
	}
	switch {
	case p.forKeptName: // the import has these Events
	case readyBefore > 0 && readyAfter == 0:
		*notes = append(*notes, Note{Warning: true, Reason: "NoEndpoints", Message: "no cluster has an endpoint that can serve this cluster"})
	case readyBefore == 0 && readyAfter > 0 && importExisted:
		*notes = append(*notes, Note{Reason: "Endpoints", Message: "endpoints are available again"})
	}
}
