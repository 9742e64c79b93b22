package pod

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// With a shared load balancer, one Service has a port for each pod, named like the pod. A selector
// cannot route each port to a different pod. The Service therefore has none, and each pod maintains
// an EndpointSlice that has only its own port. Kubernetes deletes the slice with the pod.

// SharedService is the name of the Service of [BySharedLoadBalancer].
const SharedService = "federator-replicas"

// SharedPort returns the port of the shared Service that leads to a pod, or false if it has none.
func SharedPort(s *corev1.Service, pod string) (string, bool) {
	i := slices.IndexFunc(s.Spec.Ports, func(port corev1.ServicePort) bool { return port.Name == pod })
	if i < 0 {
		return "", false
	}
	return strconv.Itoa(int(s.Spec.Ports[i].Port)), true
}

// SharedAddress waits until the shared load balancer has an address and a port for the pod, and
// returns them. It reports to waiting what is missing.
func (p *Pod) SharedAddress(ctx context.Context, waiting func(string)) (host, port string, err error) {
	for {
		host, port, missing := p.LookUpSharedAddress(ctx, "")
		if missing == "" {
			return host, port, nil
		}
		waiting(missing)
		if err := p.pause(ctx); err != nil {
			return "", "", err
		}
	}
}

// LookUpSharedAddress returns the pod's address at the shared load balancer, or what is missing
// for it. If the load balancer has several hosts, it prefers the current one.
func (p *Pod) LookUpSharedAddress(ctx context.Context, current string) (host, port, missing string) {
	// List instead of Get, because the replicas already have the permission to list Services.
	list, err := p.Core.CoreV1().Services(p.Self.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + SharedService})
	if err != nil {
		return "", "", fmt.Sprintf("the API server, to read Service %s: %v", SharedService, err)
	}
	const remedy = "apply the output of federator manifests --expose shared-loadbalancer for this number of replicas, " +
		"or on a Helm installation set replicas with helm upgrade"
	if len(list.Items) == 0 {
		return "", "", fmt.Sprintf("the Service %s of type LoadBalancer: %s", SharedService, remedy)
	}
	service := &list.Items[0]
	port, ok := SharedPort(service, p.Self.Name)
	if !ok {
		return "", "", fmt.Sprintf("a port named %s in Service %s: %s", p.Self.Name, SharedService, remedy)
	}
	host, missing = p.balancerHost(ctx, service, corev1.ProtocolTCP, current)
	return host, port, missing
}

// PublishEndpoint creates or corrects the EndpointSlice that routes the pod's port of the shared
// Service to the given port of the pod.
func (p *Pod) PublishEndpoint(ctx context.Context, port int32) error {
	want := p.endpointSlice(port)
	have, err := p.Core.DiscoveryV1().EndpointSlices(want.Namespace).Get(ctx, want.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		_, err = p.Core.DiscoveryV1().EndpointSlices(want.Namespace).Create(ctx, want, metav1.CreateOptions{})
	case err == nil && !equality.Semantic.DeepDerivative(want, have):
		want.ResourceVersion = have.ResourceVersion
		_, err = p.Core.DiscoveryV1().EndpointSlices(want.Namespace).Update(ctx, want, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("write EndpointSlice %s: %w", want.Name, err)
	}
	return nil
}

func (p *Pod) endpointSlice(port int32) *discoveryv1.EndpointSlice {
	self := p.Self
	family := discoveryv1.AddressTypeIPv4
	if self.IP.Is6() {
		family = discoveryv1.AddressTypeIPv6
	}
	return &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Name: self.Name + "-shared", Namespace: self.Namespace,
			Labels:          map[string]string{discoveryv1.LabelServiceName: SharedService, discoveryv1.LabelManagedBy: "replica.federator.dev"},
			OwnerReferences: []metav1.OwnerReference{ownedBy(self.Name, self.UID)},
		},
		AddressType: family,
		Ports:       []discoveryv1.EndpointPort{{Name: &self.Name, Protocol: new(corev1.ProtocolTCP), Port: &port}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{self.IP.String()},
			// A replica must be reachable before it can become ready.
			Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			NodeName:   &self.Node,
			// Controllers that send traffic directly to pods, such as that of AWS, require the reference.
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: self.Namespace, Name: self.Name, UID: types.UID(self.UID)},
		}},
	}
}
