package exports

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/deadnodes"
)

// kubeletPort is the kubelet's usual port. If it uses another one, the node's refusal is as good an answer.
const kubeletPort = 10250

// readyPods returns the healthy endpoints of a set, which may be nil, that are on known nodes. It returns none for a Service with
// publishNotReadyAddresses, whose clients want every address.
func (w *worker) readyPods(set *catalog.EndpointSet) (pods []deadnodes.Pod) {
	if set == nil {
		return nil
	}
	in := w.objectsOf(set.Service, nil)
	if in.service == nil || in.service.Spec.PublishNotReadyAddresses {
		return nil
	}
	nodeOf := map[string]string{} // by address
	for _, slice := range oldestFirst(in.slices) {
		for _, e := range slice.Endpoints {
			if e.NodeName != nil && len(e.Addresses) > 0 && healthOf(e.Conditions, set.Headless) == catalog.Healthy {
				nodeOf[e.Addresses[0]] = *e.NodeName
			}
		}
	}
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		object, isKnown, _ := w.objects.nodes.GetByKey(nodeOf[e.Address.String()])
		if !isKnown || e.Health != catalog.Healthy {
			continue
		}
		node := object.(*corev1.Node)
		pod := deadnodes.Pod{Endpoint: e, Port: kubeletPort, Node: deadnodes.Node{Name: node.Name}}
		if len(set.Ports) > 0 {
			pod.Port = e.PortNumber(set.Ports[0])
		}
		if own := hostAddresses(node); len(own) > 0 {
			pod.Node.Kubelet = netip.AddrPortFrom(own[0].Addr(), kubeletPort)
		}
		pods = append(pods, pod)
	}
	return pods
}
