package kubecluster

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The addresses are the load balancer's hosts with the port named "tunnel", sorted and without duplicates.
func TestGatewaysAdvertiseTheTunnelPortOfTheirBalancer(t *testing.T) {
	s := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer,
		Ports: []corev1.ServicePort{{Name: "status", Port: 7447}, {Name: "tunnel", Port: 443}}}}
	if got := tunnelAddresses(s); got != nil {
		t.Errorf("a pending balancer has the addresses %v, want none", got)
	}
	s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{
		{Hostname: "lb.example"},
		{IP: "2001:db8::1"},
		{IP: "192.0.2.1"},
		{IP: "192.0.2.1"},
	}
	if got, want := tunnelAddresses(s), []string{"192.0.2.1:443", "[2001:db8::1]:443", "lb.example:443"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	s.Spec.Ports = s.Spec.Ports[:1]
	if got := tunnelAddresses(s); got != nil {
		t.Errorf("a balancer without a tunnel port has the addresses %v, want none", got)
	}
}
