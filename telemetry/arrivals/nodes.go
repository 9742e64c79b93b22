package arrivals

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
)

// Nodes has what the replicas know of the daemons on Kubernetes nodes.
type Nodes struct {
	// Ages has the time since each daemon looked, by CLUSTER/NODE. It is negative for a node without a report. A cluster in which no
	// daemon reports has no entries.
	Ages map[string]time.Duration
	// HasDaemons says for each Kubernetes cluster whether any daemon reports there.
	HasDaemons map[string]bool
	// relays has the addresses whose connections a daemon reports from the caller's side.
	relays map[host]bool
	// names describes the pod or the node with each address.
	names map[host]string
}

// nodesOf merges the lists of all replicas, each of which knows only the daemons that are connected to it.
func nodesOf(list *arrivalspb.ArrivalList, r Residents) Nodes {
	n := Nodes{Ages: map[string]time.Duration{}, relays: map[host]bool{}, names: map[host]string{}}
	n.HasDaemons = map[string]bool{}
	for _, node := range list.GetNodes() {
		n.HasDaemons[node.Cluster] = n.HasDaemons[node.Cluster] || node.Name != ""
	}
	// A gateway may carry the calls of any cluster.
	isEverywhere := !slices.Contains(slices.Collect(maps.Values(n.HasDaemons)), false)
	at := func(region, text string) host {
		address, _ := netip.ParseAddr(text) // an invalid one matches no caller
		return r.hostOf(region, address)
	}
	for _, node := range list.GetNodes() {
		name := node.Cluster + "/" + node.Name
		_, isKnown := n.Ages[name]
		if node.Age != nil {
			n.Ages[name] = max(0, node.Age.AsDuration())
		} else if !isKnown && node.Name != "" {
			n.Ages[name] = -1
		}
		for _, address := range node.Addresses {
			n.names[at(node.Region, address)] = "node " + name + ", or its pods"
		}
		relays := slices.Concat(node.Addresses, node.Pods)
		if isEverywhere {
			relays = append(relays, node.Gateways...)
		}
		for _, address := range relays {
			n.relays[at(node.Region, address)] = true
		}
	}
	for _, c := range list.GetPods() {
		if c.Address != "" {
			n.relays[at(c.ClientRegion, c.Address)] = true
			n.names[at(c.ClientRegion, c.Address)] = PodName(c.Pod, c.Caller)
		}
	}
	return n
}

// IsRelayed reports whether the daemon of the caller's node follows a call. The server may see it from another address elsewhere,
// because of masquerading or a gateway.
func (v View) IsRelayed(c Call) bool { return v.Nodes.relays[v.hostOfCall(c)] }

// Pods returns the calls to a service that the daemons of nodes have seen pods make.
func (v View) Pods(service catalog.ServiceName) []*arrivalspb.Client { return v.pods[service.String()] }

// PodName names a pod and its workload, or the callers that are none.
func PodName(pod, workload string) string {
	switch pod {
	case "":
		return "a node, or a caller from outside through it"
	case workload:
		return "pod " + pod
	}
	return "pod " + pod + " of " + workload
}

// CallOfPod returns a pod's calls as if its server saw the pod's own address.
func CallOfPod(c *arrivalspb.Client) Call {
	return Call{&arrivalspb.Caller{Address: c.Address}, &arrivalspb.Endpoint{Service: c.Service, Region: c.ClientRegion}}
}
