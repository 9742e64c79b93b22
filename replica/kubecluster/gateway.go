package kubecluster

import (
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/kube/pod"
)

// The Service in front of a cluster's east-west gateways, in the namespace of the replicas, and its port.
const (
	gatewayService = "federator-gateway"
	gatewayPort    = "tunnel"
)

// GatewayBalancer returns the addresses of the load balancer in front of this cluster's gateways.
// known is false until the cluster's Services have been listed. It reads the cache that the exports use, and so makes no request.
func (k *Cluster) GatewayBalancer() (addresses []string, known bool) {
	services := k.API.CoreInformers.Core().V1().Services()
	if !services.Informer().HasSynced() {
		return nil, false
	}
	service, err := services.Lister().Services(k.Namespace).Get(gatewayService)
	if err != nil { // a cache fails only if the Service does not exist
		return nil, true
	}
	return tunnelAddresses(service), true
}

// tunnelAddresses returns the HOST:PORT of a load balancer's tunnel port, in order.
func tunnelAddresses(s *corev1.Service) (addresses []string) {
	i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == gatewayPort })
	if i < 0 || s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	hosts, _ := pod.Outside(s, corev1.ProtocolTCP)
	for _, host := range hosts {
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(int(s.Spec.Ports[i].Port))))
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}
