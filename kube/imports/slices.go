package imports

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/locality"
)

// maxPerSlice bounds the endpoints of a slice, as Kubernetes' own controller does, because each change sends the whole slice
// to every node.
const maxPerSlice = 100

// group holds endpoints that can share slices, because they have the same cluster, address family and port numbers.
type group struct {
	cluster string
	network string // the cluster's network, if it is not the local one
	family  discoveryv1.AddressType
	ports   []discoveryv1.EndpointPort
	members map[netip.Addr]*member
	order   []netip.Addr // the members' addresses, in the order of selection
}

func familyOf(ipv4 bool) discoveryv1.AddressType {
	if ipv4 {
		return discoveryv1.AddressTypeIPv4
	}
	return discoveryv1.AddressTypeIPv6
}

// targetPorts knows under which numbers the slices list the ports of one class.
type targetPorts struct {
	in      *Input
	class   portClass
	exposes map[string][]exposed // the ports of the class that each cluster exposes
	// balancing has the numbers of the endpoints that are listed as balancing lanes.
	balancing map[*locality.Endpoint][]uint16
}

func newTargetPorts(in *Input, class portClass) *targetPorts {
	t := &targetPorts{in: in, class: class, exposes: map[string][]exposed{}, balancing: map[*locality.Endpoint][]uint16{}}
	for _, b := range locality.AllBackends(in.Service) {
		set := b.Set
		switch _, seen := t.exposes[set.Cluster]; {
		case seen: // the cluster also exports a backend of a split; keep its first set
		case class.split != 0: // a route divides the only port among versions, and each endpoint has its own number in Port
			t.exposes[set.Cluster] = []exposed{{index: class.ports[0]}}
		default:
			t.exposes[set.Cluster] = slices.DeleteFunc(exposedBy(set, in.Service.Ports), func(x exposed) bool {
				return !slices.Contains(class.ports, x.index)
			})
		}
	}
	return t
}

// of returns an endpoint's number for each port that its cluster exposes. It is 0 if no lane is open yet, or if a local pod
// lacks the port.
func (t *targetPorts) of(e *locality.Endpoint) []uint16 {
	if numbers := t.balancing[e]; numbers != nil {
		return numbers
	}
	exposes := t.exposes[e.Cluster]
	numbers := make([]uint16, len(exposes))
	for i, x := range exposes {
		if e.Remote != nil { // in another network: list the lane, the gateway port that forwards to it
			numbers[i] = t.in.laneOf(e, t.class, x.index)
		} else {
			numbers[i] = cmp.Or(e.Port, e.PortNumber(x.port)) // e.Port is set for the backend of a split
		}
	}
	return numbers
}

// grouped puts the chosen endpoints into groups, in the order in which they were selected. Their slices have only the ports
// of the class, the ports for which they were chosen. Endpoints of a cluster that exposes none of those ports are left out.
func grouped(in *Input, ipv4 bool, members []member, targets *targetPorts) []*group {
	var out []*group
	names := portNames(in.Service.Ports)
	byKey := map[string]*group{} // by the cluster, and the port numbers on which the endpoints listen
	var key []byte
	for i := range members {
		m := &members[i]
		numbers := targets.of(m.Endpoint)
		if !slices.ContainsFunc(numbers, func(n uint16) bool { return n != 0 }) && len(in.Service.Ports) > 0 {
			continue
		}
		key = append(append(key[:0], m.Cluster...), '/')
		for _, number := range numbers {
			key = append(key, byte(number>>8), byte(number))
		}
		g := byKey[string(key)]
		if g == nil {
			g = &group{
				cluster: m.Cluster, family: familyOf(ipv4), members: map[netip.Addr]*member{},
				ports: slicePorts(in, names, targets.exposes[m.Cluster], numbers),
			}
			if m.entrance != nil {
				g.network = in.topology().NetworkOf(m.region)
			}
			g.ports = slices.DeleteFunc(g.ports, func(p discoveryv1.EndpointPort) bool { return *p.Port == 0 })
			byKey[string(key)] = g
			out = append(out, g)
		}
		g.add(m)
	}
	return out
}

func (g *group) has(is func(*member) bool) bool {
	return slices.ContainsFunc(g.order, func(addr netip.Addr) bool { return is(g.members[addr]) })
}

func (g *group) add(m *member) {
	if addr := m.address(); g.members[addr] == nil {
		g.members[addr] = m
		g.order = append(g.order, addr)
	}
}

// layout is the desired content of one slice. have is the existing slice, or nil for a new one.
type layout struct {
	*group
	name    string
	have    *discoveryv1.EndpointSlice
	addrs   []netip.Addr
	changed bool // the existing slice loses endpoints, so it is written anyway
	isCopy  bool // see [Input.withMeshCopies]
}

// arrange assigns the groups' endpoints to slices. Endpoints stay in their current slices, and as few slices as possible are
// created. rest lists the existing slices that are no longer needed.
func arrange(in *Input, groups []*group, have []*discoveryv1.EndpointSlice) (out []*layout, rest []*discoveryv1.EndpointSlice) {
	free := slices.Clone(have)
	// take assigns up to limit free slices to a group.
	take := func(g *group, fits func(*discoveryv1.EndpointSlice) bool, limit int) (taken []*layout) {
		kept := free[:0]
		for _, s := range free {
			sameSource := s.AddressType == g.family && s.Labels[mcsv1beta1.LabelSourceCluster] == labelValue(g.cluster)
			if len(taken) < limit && sameSource && fits(s) {
				taken = append(taken, &layout{group: g, name: s.Name, have: s})
			} else {
				kept = append(kept, s)
			}
		}
		free = kept
		return taken
	}
	byGroup := make([][]*layout, len(groups))
	for i, g := range groups {
		byGroup[i] = take(g, func(s *discoveryv1.EndpointSlice) bool { return samePorts(s.Ports, g.ports) }, len(have))
	}
	for i, g := range groups { // reuse the slices whose ports have changed
		if len(byGroup[i]) == 0 {
			byGroup[i] = take(g, func(*discoveryv1.EndpointSlice) bool { return true }, (len(g.order)+maxPerSlice-1)/maxPerSlice)
		}
	}
	names := map[string]bool{}
	for _, s := range have {
		names[s.Name] = true
	}
	maps.Copy(names, in.Facts.Taken) // new slices must avoid these names too
	for i, g := range groups {
		out = append(out, g.distribute(in, byGroup[i], names)...)
	}
	used := map[string]bool{}
	for _, l := range out {
		used[l.name] = true
	}
	rest = lists.Filter(have, func(s *discoveryv1.EndpointSlice) bool { return !used[s.Name] })
	return out, rest
}

// distribute distributes the group's endpoints over slices. Listed endpoints stay where they are. New endpoints go first to slices
// that change anyway, then to the fullest slices, and then to new slices.
func (g *group) distribute(in *Input, have []*layout, names map[string]bool) []*layout {
	placed := map[netip.Addr]bool{}
	for _, l := range have {
		for i := range l.have.Endpoints {
			addr := addressOf(&l.have.Endpoints[i])
			if g.members[addr] != nil && !placed[addr] && len(l.addrs) < maxPerSlice {
				l.addrs = append(l.addrs, addr)
				placed[addr] = true
			}
		}
		l.changed = len(l.addrs) != len(l.have.Endpoints)
	}
	have = g.compact(have, placed)
	slices.SortStableFunc(have, func(a, b *layout) int {
		return cmp.Or(cmp.Compare(btoi(b.changed), btoi(a.changed)), cmp.Compare(len(b.addrs), len(a.addrs)), strings.Compare(a.name, b.name))
	})
	at := 0
	for _, addr := range g.order {
		if placed[addr] {
			continue
		}
		for at < len(have) && len(have[at].addrs) >= maxPerSlice {
			at++
		}
		if at == len(have) {
			have = append(have, &layout{group: g, name: g.newName(in, names)})
		}
		have[at].addrs = append(have[at].addrs, addr)
	}
	return slices.DeleteFunc(have, func(l *layout) bool { return len(l.addrs) == 0 })
}

// compact drops the smallest slices of a service that has shrunk, as long as the remaining slices would be at most three
// quarters full. It removes their endpoints from placed, so that the caller assigns them again.
func (g *group) compact(have []*layout, placed map[netip.Addr]bool) []*layout {
	for len(have) > 1 && len(g.order) <= (len(have)-1)*maxPerSlice*3/4 {
		least := slices.MinFunc(have, func(a, b *layout) int {
			return cmp.Or(cmp.Compare(len(a.addrs), len(b.addrs)), strings.Compare(b.name, a.name))
		})
		for _, addr := range least.addrs {
			delete(placed, addr)
		}
		have = slices.DeleteFunc(have, func(l *layout) bool { return l == least })
	}
	return have
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// newName returns the first free name for a slice of the group, and reserves it.
func (g *group) newName(in *Input, names map[string]bool) string {
	prefix := DerivedName(in.Name)
	if in.forKeptName {
		prefix = in.Name.Name + "-federator" // ingress-nginx finds a Service's slices by the beginning of their names
	}
	base := prefix + "-" + hashed(partHashLen, g.cluster, string(g.family)) + "-"
	for n := 0; ; n++ {
		if name := fmt.Sprint(base, n); !names[name] {
			names[name] = true
			return name
		}
	}
}

func addressOf(e *discoveryv1.Endpoint) netip.Addr {
	if len(e.Addresses) == 0 {
		return netip.Addr{}
	}
	addr, _ := netip.ParseAddr(e.Addresses[0])
	return addr
}

func samePorts(a, b []discoveryv1.EndpointPort) bool {
	return slices.EqualFunc(a, b, func(p, q discoveryv1.EndpointPort) bool {
		return value(p.Name) == value(q.Name) && value(p.Protocol) == value(q.Protocol) && value(p.Port) == value(q.Port) &&
			value(p.AppProtocol) == value(q.AppProtocol)
	})
}

// value dereferences a pointer. It returns the zero value for nil.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// writeRank orders the writes of slices: new slices with a ready endpoint, existing ones with a ready endpoint, and the rest.
func (l *layout) writeRank() int {
	if slices.ContainsFunc(l.addrs, func(addr netip.Addr) bool { return l.members[addr].ready }) {
		return btoi(l.have != nil)
	}
	return 2
}

// same reports whether the existing slice already has the desired endpoints.
func (l *layout) same(headless bool) bool {
	return len(l.addrs) == len(l.have.Endpoints) && samePorts(l.have.Ports, l.ports) &&
		slices.EqualFunc(l.addrs, l.have.Endpoints, func(addr netip.Addr, e discoveryv1.Endpoint) bool {
			return len(e.Addresses) == 1 && addressOf(&e) == addr && sameEndpoint(l.members[addr], &e, headless)
		})
}

func sameEndpoint(m *member, e *discoveryv1.Endpoint, headless bool) bool {
	serving, terminating := m.state()
	hostname := ""
	if headless {
		hostname = m.Hostname
	}
	return value(e.Conditions.Ready) == m.ready && value(e.Conditions.Serving) == serving &&
		value(e.Conditions.Terminating) == terminating && value(e.Hostname) == hostname && value(e.Zone) == m.zone() &&
		sameHints(e.Hints, m.hints) && m.samePod(e)
}

// samePod reports whether an entry names the member's pod and node, or none if the member has none.
func (m *member) samePod(e *discoveryv1.Endpoint) bool {
	if m.pod == nil {
		return e.NodeName == nil && e.TargetRef == nil
	}
	return value(e.NodeName) == value(m.pod.NodeName) && value(e.TargetRef) == value(m.pod.TargetRef)
}

func sameHints(have *discoveryv1.EndpointHints, want []string) bool {
	if have == nil {
		return len(want) == 0
	}
	return len(have.ForNodes) == 0 && len(want) > 0 &&
		slices.EqualFunc(have.ForZones, want, func(z discoveryv1.ForZone, w string) bool { return z.Name == w })
}

// state returns the endpoint's Serving and Terminating conditions. A healthy endpoint that must get no traffic does not
// count as serving, because Cilium and Envoy Gateway use every endpoint that serves and does not terminate.
func (m *member) state() (serving, terminating bool) {
	return m.ready || m.isTerminating(), m.isTerminating()
}

func (m *member) isReady() bool { return m.ready }

// isTerminating reports whether proxies may use the endpoint only if no other is ready.
func (m *member) isTerminating() bool { return !m.ready && m.Health == catalog.Draining }

func (l *layout) endpoints(headless bool) []discoveryv1.Endpoint {
	out := make([]discoveryv1.Endpoint, len(l.addrs))
	for i, addr := range l.addrs {
		m := l.members[addr]
		serving, terminating := m.state()
		out[i] = discoveryv1.Endpoint{
			Addresses:  []string{addr.String()},
			Conditions: discoveryv1.EndpointConditions{Ready: new(m.ready), Serving: &serving, Terminating: &terminating},
			Zone:       optional(m.zone()),
		}
		if m.pod != nil {
			out[i].NodeName, out[i].TargetRef = m.pod.NodeName, m.pod.TargetRef
		}
		if headless {
			out[i].Hostname = optional(m.Hostname)
		}
		if len(m.hints) > 0 {
			out[i].Hints = &discoveryv1.EndpointHints{}
			for _, zone := range m.hints {
				out[i].Hints.ForZones = append(out[i].Hints.ForZones, discoveryv1.ForZone{Name: zone})
			}
		}
	}
	return out
}

func sliceLabels(in *Input, l *layout) map[string]string {
	labels := map[string]string{
		LabelImport:                   in.Name.Name,
		discoveryv1.LabelServiceName:  DerivedName(in.Name),
		discoveryv1.LabelManagedBy:    ManagedBy,
		mcsv1beta1.LabelServiceName:   in.Name.Name,
		mcsv1beta1.LabelSourceCluster: labelValue(l.cluster),
	}
	switch {
	case in.forKeptName:
		labels[discoveryv1.LabelServiceName], labels[keptname.Label] = in.Name.Name, "true"
		delete(labels, mcsv1beta1.LabelServiceName) // the slice is no part of the import, and Istio would ignore it
	case l.isCopy:
		labels[labelMeshCopy] = "istio"
		delete(labels, mcsv1beta1.LabelServiceName)
	}
	if l.network != "" {
		labels[LabelSourceNetwork] = labelValue(l.network)
	}
	if in.Service.Headless {
		labels[corev1.IsHeadlessService] = ""
	}
	return labels
}
