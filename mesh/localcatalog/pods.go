package localcatalog

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
)

// pod is a Pod with what is derived from it.
type pod struct {
	Pod
	// inbound is nil without a sidecar.
	inbound *sidecar.Pod
}

// label is a label of the pods in a namespace.
type label struct{ namespace, key, value string }

// SetPod adds or replaces a pod.
func (c *Catalog) SetPod(next Pod) {
	c.update(func() {
		p := c.pods[next.PodName]
		switch {
		case p == nil:
			p = &pod{}
			c.pods[next.PodName] = p
		case reflect.DeepEqual(p.Pod, next):
			return
		default:
			c.linkPod(p, false)
		}
		p.Pod = next
		c.linkPod(p, true)
		c.stale.pods.add(p)
	})
}

// DeletePod removes a pod, if it exists.
func (c *Catalog) DeletePod(name sidecar.PodName) {
	c.update(func() {
		p := c.pods[name]
		if p == nil {
			return
		}
		c.linkPod(p, false)
		delete(c.pods, name)
		delete(c.stale.pods, p)
		if p.inbound != nil {
			c.changes.pods.add(name)
		}
	})
}

func (c *Catalog) linkPod(p *pod, present bool) {
	for _, address := range p.Addresses {
		c.podsAt.link(address, p, present)
		for s := range c.byEndpoint[address] {
			c.stale.endpoints.add(s.Name)
		}
		if !p.HostNetwork {
			c.ranges.count(address, false, present)
			c.changes.addresses.add(address)
		}
	}
	if p.Sidecar {
		for key, value := range p.Labels {
			c.podsByLabel.link(label{p.Namespace, key, value}, p, present)
		}
	}
}

// podAt returns the pod that has an address, or nil. A pod keeps reporting its address for a while after the
// address was given to a new pod.
func (c *Catalog) podAt(address netip.Addr) (owner *Pod) {
	for p := range c.podsAt[address] {
		if !p.HostNetwork && (owner == nil || p.succeeds(owner)) {
			owner = &p.Pod
		}
	}
	return owner
}

func (p *Pod) succeeds(other *Pod) bool {
	if p.Terminating != other.Terminating {
		return other.Terminating
	}
	return cmp.Or(p.Created.Compare(other.Created), strings.Compare(p.Namespace, other.Namespace), strings.Compare(p.Name, other.Name)) > 0
}

func (c *Catalog) reportsAddress(uid string, address netip.Addr) bool {
	for p := range c.podsAt[address] {
		if p.UID == uid {
			return true
		}
	}
	return false
}

func (s *service) selects(p *Pod) bool {
	for key, want := range s.Selector {
		if value, has := p.Labels[key]; !has || value != want {
			return false
		}
	}
	return len(s.Selector) > 0
}

// markSelectedPods marks the pods that a Service selects. It examines those with the rarest label of the selector.
func (c *Catalog) markSelectedPods(s *service) {
	var candidates set[*pod]
	for key, value := range s.Selector {
		pods := c.podsByLabel[label{s.Name.Namespace, key, value}]
		if len(pods) == 0 {
			return
		}
		if candidates == nil || len(pods) < len(candidates) {
			candidates = pods
		}
	}
	for p := range candidates {
		if s.selects(&p.Pod) {
			c.stale.pods.add(p)
		}
	}
}

func (c *Catalog) markListedPods(s *service) {
	for address := range s.listed {
		for p := range c.podsAt[address] {
			c.stale.pods.add(p)
		}
	}
}

func (c *Catalog) rebuildPod(p *pod) {
	var next *sidecar.Pod
	if p.Sidecar && !p.HostNetwork {
		next = &sidecar.Pod{PodName: p.PodName, Account: p.Account, Ports: c.portsOf(&p.Pod)}
	}
	if !reflect.DeepEqual(p.inbound, next) {
		p.inbound = next
		c.changes.pods.add(p.PodName)
	}
}

// portsOf returns the captured ports of a pod, with the services that govern them.
func (c *Catalog) portsOf(p *Pod) (ports []sidecar.PodPort) {
	uses := map[uint16][]serverport.Use{}
	for _, declared := range p.Ports {
		uses[declared.Number] = nil
	}
	c.eachServicePort(p, func(s *service, port Port, number uint16) {
		uses[number] = append(uses[number], serverport.Use{Service: s.Name, Port: port.inCatalog()})
		for _, route := range c.routes.To(s.Name) {
			if route.Port.Number == port.Number {
				uses[number] = append(uses[number], route.From)
			}
		}
	})
	for _, number := range slices.Sorted(maps.Keys(uses)) {
		if number != 0 && p.captures(number) {
			ports = append(ports, sidecar.PodPort{Number: number, Uses: serverport.SortUses(uses[number])})
		}
	}
	return ports
}

// eachServicePort visits the ports of the Services in a pod's namespace that select it or list its address. number
// is the port of the pod, or 0 if it has none. Selectors apply before the pod is an endpoint, so that no connection
// arrives before the policies do.
func (c *Catalog) eachServicePort(p *Pod, visit func(s *service, port Port, number uint16)) {
	for key, value := range p.Labels {
		for s := range c.bySelector[label{p.Namespace, key, value}] {
			if !s.selects(p) {
				continue
			}
			for _, port := range s.Ports {
				visit(s, port, p.targetOf(port))
			}
		}
	}
	for _, address := range p.Addresses {
		for s := range c.byEndpoint[address] {
			if s.Name.Namespace != p.Namespace {
				continue // see package serverport
			}
			for _, e := range s.listed[address] {
				for _, port := range s.Ports {
					visit(s, port, e.Ports[port.Name])
				}
			}
		}
	}
}

// targetOf returns the pod's port for a port of a Service, or 0 if it has none of that name.
func (p *Pod) targetOf(port Port) uint16 {
	if port.TargetName == "" {
		return cmp.Or(port.Target, port.Number)
	}
	for _, declared := range p.Ports {
		if declared.Name == port.TargetName {
			return declared.Number
		}
	}
	return 0
}

// Pod implements [sidecar.Directory].
func (c *Catalog) Pod(namespace, name string) *sidecar.Pod {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if p := c.pods[sidecar.PodName{Namespace: namespace, Name: name}]; p != nil {
		return p.inbound
	}
	return nil
}

// RunsAt implements [sidecar.Directory].
func (c *Catalog) RunsAt(name sidecar.PodName, address netip.Addr) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	p := c.pods[name]
	return p != nil && !p.Terminating && slices.Contains(p.Addresses, address)
}

// expirePeersEvery is how often the peers that have left are examined.
const expirePeersEvery = time.Minute

// followPeers reads the endpoints with a sidecar in the other clusters of this network, and on its machines. Pinned names
// and SRV records lead pods to their addresses.
func (c *Catalog) followPeers(changed catalog.Changes) {
	names := changed.Services
	if changed.All {
		names = slices.Concat(names, c.peers.Services())
	}
	isNoOwnPod := func(set *catalog.EndpointSet, p sidecar.Peer) bool {
		return p.OnMachine || set.Cluster != c.config.Cluster
	}
	for _, name := range names {
		s := c.config.Federation.Service(name)
		// The conditions are read after the service, so that they know the networks of its regions.
		c.peers.Set(name, sidecar.InNetwork(s, c.config.Federation.Conditions().Topology), isNoOwnPod, time.Now())
	}
}

// notePeer covers the address of a machine by itself, because its neighbours are outside.
func (c *Catalog) notePeer(p sidecar.Peer, present bool) {
	c.ranges.count(p.At.Addr(), p.OnMachine, present)
	c.changes.addresses.add(p.At.Addr())
}
