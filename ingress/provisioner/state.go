package provisioner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/ingress/compile"
)

// maxAddresses is the limit of a Gateway's status.
const maxAddresses = 16

// addressesOf returns the addresses at which clients reach a Service.
func addressesOf(service *corev1.Service) (addresses []string) {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return service.Spec.ClusterIPs
	}
	for _, i := range service.Status.LoadBalancer.Ingress {
		if address := cmp.Or(i.IP, i.Hostname); address != "" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses[:min(len(addresses), maxAddresses)]
}

// stateOf says whether a Gateway is programmed. static are the addresses that it asks for.
func stateOf(static []string, service *corev1.Service, deployment *appsv1.Deployment) compile.Deployment {
	state := compile.Deployment{Addresses: addressesOf(service)}
	missing := slices.DeleteFunc(slices.Clone(static), func(a string) bool { return slices.Contains(state.Addresses, a) })
	switch {
	case len(missing) > 0 && service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		state.Reason = gateway.GatewayReasonAddressNotUsable
		state.Message = "spec.addresses requires a Service of type LoadBalancer"
	case len(missing) > 0 && (len(state.Addresses) > 0 || len(static) > 1):
		state.Reason = gateway.GatewayReasonAddressNotUsable
		state.Message = fmt.Sprintf("the load balancer of Service %s does not have %s; only the first address is requested, as loadBalancerIP, "+
			"so request others with your load balancer's annotations in spec.infrastructure", service.Name, strings.Join(missing, ", "))
	case len(state.Addresses) == 0:
		state.Reason = gateway.GatewayReasonAddressNotAssigned
		state.Message = fmt.Sprintf("Service %s has no load balancer yet; see its events, or set the parameter serviceType", service.Name)
	case deployment.Status.AvailableReplicas == 0:
		state.Reason = gateway.GatewayReasonPending
		state.Message = fmt.Sprintf("no pod of Deployment %s is ready yet", deployment.Name)
		for _, c := range deployment.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
				state.Reason = gateway.GatewayReasonNoResources
				state.Message = fmt.Sprintf("Deployment %s cannot create pods: %s", deployment.Name, c.Message)
			}
		}
	}
	return state
}
