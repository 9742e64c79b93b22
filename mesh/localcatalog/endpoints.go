package localcatalog

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// kubernetesSource is the [catalog.EndpointSet.Source] of the sets that the users of a namespace write.
const kubernetesSource = "kube"

// familyPort is a port of a Service in one address family.
type familyPort struct {
	ipv6   bool
	number uint16
}

// target is where an endpoint serves one port.
type target struct {
	at    netip.AddrPort
	state State
	// pod is nil unless a sidecar receives the connections.
	pod *Pod
}

// reach describes the endpoints among which kube-proxy chooses. If there are none, it describes those that are
// not ready, because they are likely to be the next.
type reach struct {
	usable bool
	// servers are the sorted identities of the sidecars, and plaintext is true if an endpoint has none.
	servers   []string
	plaintext bool
	// foreign is true if a sidecar is in another namespace than the Service.
	foreign bool
}

// rebuildEndpoints chooses the endpoints of a Service, which need not exist.
func (c *Catalog) rebuildEndpoints(name catalog.ServiceName) {
	c.stale.traffic.add(name)
	s := c.services[name]
	if s == nil || s.Imports != "" {
		if s != nil {
			s.plain, s.reach = nil, nil
		}
		c.markParents(name)
		return
	}
	s.reach = map[familyPort]reach{}
	primary := make([][]target, len(s.Ports))
	for i, port := range s.Ports {
		for _, ipv6 := range []bool{false, true} {
			targets := c.preferredTargets(s, port, ipv6)
			if len(targets) == 0 {
				continue
			}
			described := reachOf(targets, name.Namespace)
			s.reach[familyPort{ipv6, port.Number}] = described
			if described.usable && ipv6 == s.prefersIPv6() {
				primary[i] = targets
			}
		}
	}
	if next := c.plainService(s, primary); !reflect.DeepEqual(s.plain, next) {
		s.plain = next
		c.markParents(name)
	}
}

// prefersIPv6 reports whether the primary family of the Service is IPv6.
func (s *service) prefersIPv6() bool {
	if len(s.Addresses) > 0 {
		return s.Addresses[0].Is6()
	}
	return !slices.ContainsFunc(s.Endpoints, func(e Endpoint) bool { return e.Address.Is4() })
}

// preferredTargets returns, in order, those endpoints of a port and a family that have the best state.
func (c *Catalog) preferredTargets(s *service, port Port, ipv6 bool) (targets []target) {
	best := NotReady
	for _, e := range s.Endpoints {
		number := e.Ports[port.Name]
		if number == 0 || e.Address.Is6() != ipv6 {
			continue
		}
		owner := c.podAt(e.Address)
		if e.Pod != "" && !c.reportsAddress(e.Pod, e.Address) {
			continue
		}
		t := target{at: netip.AddrPortFrom(e.Address, number), state: e.State}
		if owner.captures(number) {
			t.pod = owner
		}
		targets, best = append(targets, t), min(best, e.State)
	}
	targets = slices.DeleteFunc(targets, func(t target) bool { return t.state != best })
	slices.SortFunc(targets, func(a, b target) int { return a.at.Compare(b.at) })
	return slices.Compact(targets)
}

func reachOf(targets []target, namespace string) reach {
	r := reach{usable: targets[0].state != NotReady}
	for _, t := range targets {
		if t.pod == nil {
			r.plaintext = true
			continue
		}
		r.servers = append(r.servers, t.pod.identity())
		r.foreign = r.foreign || t.pod.Namespace != namespace
	}
	r.servers = sortedOnce(r.servers)
	return r
}

func sortedOnce[T cmp.Ordered](list []T) []T {
	slices.Sort(list)
	return slices.Clone(slices.Compact(list))
}

// member is an endpoint of a set, with the indexes of the ports that it serves.
type member struct {
	catalog.Endpoint
	ports []int
}

// membersOf combines the targets of all ports to endpoints. An address becomes several endpoints if a sidecar
// captures only some of its ports, or if it serves one port under several numbers.
func membersOf(s *service, targets [][]target) (members []*member) {
	byAddress := map[netip.Addr][]*member{}
	for i, port := range s.Ports {
		for _, t := range targets[i] {
			address := t.at.Addr()
			account := ""
			if t.pod != nil && t.pod.Namespace == s.Name.Namespace {
				account = t.pod.Account
			}
			known := byAddress[address]
			at := slices.IndexFunc(known, func(m *member) bool { return m.Sidecar == account && !slices.Contains(m.ports, i) })
			if at < 0 {
				at = len(known)
				e := catalog.Endpoint{ID: address.String(), Address: address, Weight: 1, Health: catalog.Healthy, Sidecar: account}
				if at > 0 {
					e.ID = fmt.Sprintf("%s-%d", address, at)
				}
				known = append(known, &member{Endpoint: e})
				byAddress[address], members = known, append(members, known[at])
			}
			known[at].serve(i, port, t.at.Port())
		}
	}
	slices.SortStableFunc(members, func(a, b *member) int { return a.Address.Compare(b.Address) })
	return members
}

func (m *member) serve(i int, port Port, number uint16) {
	m.ports = append(m.ports, i)
	if number == port.Number {
		return
	}
	if m.Ports == nil {
		m.Ports = map[string]uint16{}
	}
	m.Ports[port.Name] = number
}

// plainService returns a Service with the targets of each port. Every endpoint of a set serves all ports of
// that set, so there is one set for each combination of ports.
func (c *Catalog) plainService(s *service, targets [][]target) *catalog.Service {
	out := &catalog.Service{Name: s.Name, Headless: len(s.Addresses) == 0}
	out.Ports = lists.Map(s.Ports, Port.inCatalog)
	empty := catalog.EndpointSet{
		SetKey:     catalog.SetKey{Cluster: c.config.Cluster, Service: s.Name},
		Source:     kubernetesSource,
		Headless:   out.Headless,
		Identities: c.remote.exported[s.Name],
	}
	sets := map[string]*catalog.EndpointSet{}
	for _, m := range membersOf(s, targets) {
		key := fmt.Sprint(m.ports)
		if sets[key] == nil {
			sets[key] = new(empty)
			for _, i := range m.ports {
				sets[key].Ports = append(sets[key].Ports, out.Ports[i])
			}
		}
		sets[key].Endpoints = append(sets[key].Endpoints, m.Endpoint)
	}
	if len(sets) == 0 {
		empty.Ports = out.Ports
		sets[""] = &empty
	}
	for _, key := range slices.Sorted(maps.Keys(sets)) {
		endpoints := sets[key].Endpoints
		catalog.SharePorts(endpoints)
		health := slices.Repeat([]catalog.Health{catalog.Healthy}, len(endpoints))
		out.Backends = append(out.Backends, catalog.Backend{Region: c.config.Region, Set: sets[key], Health: health})
	}
	return out
}
