package exports

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/podzones"
)

// managedByUs is the value of the managed-by label on the EndpointSlices that federator writes.
const managedByUs = "federator.dev"

// sliceEndpoint is one address of a service, merged from one or more slices.
type sliceEndpoint struct {
	endpoint catalog.Endpoint
	pod      string       // the pod's UID, or "" if the endpoint is not a pod
	listens  *portNumbers // the ports on which the address listens
}

// portNumbers holds the port numbers of a slice. Its endpoints share one value.
type portNumbers struct {
	numbers map[string]uint16 // by port name
	// overrides are the numbers that differ from those of the service.
	overrides map[string]uint16
}

// mergeEndpoints merges the slices of a service. An address that is in several slices becomes one endpoint, because an
// endpoint that moves is briefly in two slices (KEP-752).
func mergeEndpoints(in serviceObjects, set *catalog.EndpointSet, omitted *omissions) []catalog.Endpoint {
	byAddress := map[netip.Addr]*sliceEndpoint{}
	for _, slice := range oldestFirst(in.slices) {
		if slice.AddressType == discoveryv1.AddressTypeFQDN {
			omitted.fqdnSlices++
			continue
		}
		listens := portNumbersOf(slice.Ports, set.Ports)
		for i := range slice.Endpoints {
			entry, ok := readEndpoint(&slice.Endpoints[i], slice.AddressType, set.Headless, in.zone)
			if !ok {
				omitted.addresses++
				continue
			}
			entry.listens = listens
			byAddress[entry.endpoint.Address] = merge(byAddress[entry.endpoint.Address], entry, set.Ports)
		}
	}
	endpoints := sortedEndpoints(byAddress, set, omitted)
	for i := 0; in.sidecar != nil && i < len(endpoints); i++ {
		endpoints[i].Sidecar = in.sidecar(&endpoints[i], byAddress[endpoints[i].Address])
	}
	return endpoints
}

// oldestFirst sorts slices by age, so that a newer slice overrides an older one. This matters
// briefly when a port changes its number. It drops the slices that federator wrote.
func oldestFirst(all []*discoveryv1.EndpointSlice) []*discoveryv1.EndpointSlice {
	imported := func(s *discoveryv1.EndpointSlice) bool {
		return s.Labels[discoveryv1.LabelManagedBy] == managedByUs || s.Labels[mcs.LabelSourceCluster] != ""
	}
	local := slices.DeleteFunc(slices.Clone(all), imported)
	return slices.SortedFunc(slices.Values(local), func(a, b *discoveryv1.EndpointSlice) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

// readEndpoint converts one endpoint of a slice. It returns false if the address is not routable.
// Kubernetes defines only the first address of an endpoint.
func readEndpoint(e *discoveryv1.Endpoint, family discoveryv1.AddressType, headless bool, zone func(string) string) (*sliceEndpoint, bool) {
	if len(e.Addresses) == 0 {
		return nil, false
	}
	a, err := netip.ParseAddr(e.Addresses[0])
	a = a.Unmap()
	if err != nil || a.Is4() != (family == discoveryv1.AddressTypeIPv4) || !reachable(a) {
		return nil, false
	}
	entry := &sliceEndpoint{endpoint: catalog.Endpoint{Address: a, Weight: 1, Health: healthOf(e.Conditions, headless)}}
	if ref := e.TargetRef; ref != nil && ref.Kind == "Pod" && isUID(string(ref.UID)) {
		entry.pod = string(ref.UID)
	}
	if e.Hostname != nil && headless {
		entry.endpoint.Hostname = *e.Hostname
	}
	switch {
	case e.Zone != nil:
		entry.endpoint.Zone = podzones.Label(*e.Zone)
	case e.NodeName != nil:
		entry.endpoint.Zone = zone(*e.NodeName)
	}
	return entry, true
}

// isUID reports whether s looks like a UID from an API server. A manually written slice can
// contain any string. A long or unprintable ID would make the federation reject the whole
// update, and an IP address could collide with another endpoint's ID.
func isUID(s string) bool {
	invalid := func(c rune) bool {
		return (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '-'
	}
	return s != "" && len(s) <= 63 && !strings.ContainsFunc(s, invalid)
}

func reachable(a netip.Addr) bool {
	return a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast() && !a.IsLoopback() && a != netip.AddrFrom4([4]byte{255, 255, 255, 255})
}

// healthOf converts an endpoint's conditions, with the Kubernetes defaults for missing ones.
// The EndpointSlice controller has already applied publishNotReadyAddresses.
//
// A pod that is terminating and no longer serves is unknown, because it has not failed. The publisher does the same for pods that
// are starting, which only their history shows. Neither happens for a headless service.
func healthOf(c discoveryv1.EndpointConditions, headless bool) catalog.Health {
	ready := c.Ready == nil || *c.Ready
	serving := ready
	if c.Serving != nil {
		serving = *c.Serving
	}
	terminating := c.Terminating != nil && *c.Terminating
	switch {
	case ready:
		return catalog.Healthy
	case terminating && serving:
		return catalog.Draining
	case terminating && !headless:
		return catalog.Unknown
	}
	return catalog.Unhealthy
}

// preference ranks the health values when two slices disagree about an address.
var preference = map[catalog.Health]int{catalog.Healthy: 3, catalog.Draining: 2, catalog.Unhealthy: 1, catalog.Unknown: 0}

// merge combines two entries for one address; old may be nil. The healthier entry wins, and the pod UID breaks a tie. If both
// are the same pod, the result has the ports of both, with the newer numbers.
func merge(old, next *sliceEndpoint, ports []catalog.Port) *sliceEndpoint {
	if old == nil {
		return next
	}
	best := next
	oldRank, nextRank := preference[old.endpoint.Health], preference[next.endpoint.Health]
	if oldRank > nextRank || (oldRank == nextRank && old.pod > next.pod) {
		best = old
	}
	if old.pod == next.pod && old.listens != next.listens {
		numbers := maps.Clone(old.listens.numbers)
		maps.Copy(numbers, next.listens.numbers)
		best.listens = newPortNumbers(numbers, ports)
	}
	return best
}

func portNumbersOf(slicePorts []discoveryv1.EndpointPort, ports []catalog.Port) *portNumbers {
	numbers := map[string]uint16{}
	for _, p := range slicePorts {
		if p.Port == nil || *p.Port < 1 || *p.Port > 65535 {
			continue
		}
		name := ""
		if p.Name != nil {
			name = *p.Name
		}
		numbers[name] = uint16(*p.Port)
	}
	return newPortNumbers(numbers, ports)
}

func newPortNumbers(numbers map[string]uint16, ports []catalog.Port) *portNumbers {
	l := &portNumbers{numbers: numbers}
	for _, p := range ports {
		if n, ok := numbers[p.Name]; ok && n != p.Number {
			if l.overrides == nil {
				l.overrides = map[string]uint16{}
			}
			l.overrides[p.Name] = n
		}
	}
	return l
}

// sortedEndpoints sorts the endpoints by address and assigns their IDs. The ID is the pod's UID, with a
// suffix for IPv6. It is the address if there is no pod, or if a pod is listed twice.
func sortedEndpoints(byAddress map[netip.Addr]*sliceEndpoint, set *catalog.EndpointSet, omitted *omissions) []catalog.Endpoint {
	order := slices.SortedFunc(maps.Keys(byAddress), netip.Addr.Compare)
	if len(order) > maxEndpoints {
		omitted.total = len(order)
		order = order[:maxEndpoints]
	}
	taken := make(map[string]bool, len(order))
	var out []catalog.Endpoint
	for _, a := range order {
		entry := byAddress[a]
		e := entry.endpoint
		e.Ports = entry.listens.overrides
		e.ID = idOf(entry.pod, a)
		if taken[e.ID] {
			e.ID = a.String()
		}
		taken[e.ID] = true
		if !entry.listens.onAll(set.Ports) {
			omitted.partial++
		}
		out = append(out, e)
	}
	return out
}

// idOf returns an endpoint ID that does not change when the service becomes dual-stack.
func idOf(pod string, a netip.Addr) string {
	switch {
	case pod == "":
		return a.String()
	case a.Is6():
		return pod + ".6"
	}
	return pod
}

func (l *portNumbers) onAll(ports []catalog.Port) bool {
	for _, p := range ports {
		if _, ok := l.numbers[p.Name]; !ok {
			return false
		}
	}
	return true
}
