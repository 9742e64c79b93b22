package pod

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/brief"
)

// With load balancers, a pod has one Service for TCP and one for gossip over UDP, because some providers reject both protocols in
// one Service. The two may share an address.

// GossipService is the name of the Service that leads to the gossip port of a pod.
func GossipService(pod string) string { return pod + "-gossip" }

// serviceName is the name of the pod's Service for a protocol.
func (p *Pod) serviceName(protocol corev1.Protocol) string {
	if protocol == corev1.ProtocolUDP {
		return GossipService(p.Self.Name)
	}
	return p.Self.Name
}

// balancer waits until the pod's Service for a protocol has an external address.
func (p *Pod) balancer(ctx context.Context, protocol corev1.Protocol, waiting func(string)) (string, error) {
	name := p.serviceName(protocol)
	for {
		service, err := p.Core.CoreV1().Services(p.Self.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case err == nil:
			host, missing := p.balancerHost(ctx, service, protocol, "")
			if missing == "" {
				return host, nil
			}
			waiting(missing)
		case apierrors.IsNotFound(err):
			waiting(fmt.Sprintf("the Service %s of type LoadBalancer: apply the output of federator manifests --expose loadbalancer for this number of replicas, or on a Helm installation set replicas with helm upgrade", name))
		default:
			waiting(fmt.Sprintf("the API server, to read Service %s: %v", name, err))
		}
		if err := p.pause(ctx); err != nil {
			return "", err
		}
	}
}

// balancerHost returns a host of a Service's load balancer, preferably the current one, or what is missing.
func (p *Pod) balancerHost(ctx context.Context, service *corev1.Service, protocol corev1.Protocol, current string) (host, missing string) {
	hosts, lacks := Outside(service, protocol)
	switch {
	case len(hosts) == 0:
		return "", fmt.Sprintf("the load balancer of Service %s to %s; for the provider's Events, run kubectl -n %s describe service %s",
			service.Name, lacks, service.Namespace, service.Name)
	case slices.Contains(hosts, current):
		return current, ""
	case p.checkResolvable(ctx, hosts[0]) != nil:
		return "", fmt.Sprintf("the host name %s of the load balancer of Service %s to resolve", hosts[0], service.Name)
	}
	return hosts[0], ""
}

// Moved checks whether the pod's load balancers have addresses other than tcp and udp, which
// are "" if unknown. It returns the new hosts, or "" for one that is unchanged or unreadable.
func (p *Pod) Moved(ctx context.Context, tcp, udp string) (newTCP, newUDP string) {
	newHost := func(protocol corev1.Protocol, current string) string {
		service, err := p.Core.CoreV1().Services(p.Self.Namespace).Get(ctx, p.serviceName(protocol), metav1.GetOptions{})
		if err != nil {
			return ""
		}
		hosts, _ := Outside(service, protocol)
		if len(hosts) == 0 || slices.Contains(hosts, current) || p.checkResolvable(ctx, hosts[0]) != nil {
			return ""
		}
		return hosts[0]
	}
	return newHost(corev1.ProtocolTCP, tcp), newHost(corev1.ProtocolUDP, udp)
}

// checkResolvable checks that a host name resolves, because gossip needs its IP address.
func (p *Pod) checkResolvable(ctx context.Context, host string) error {
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	resolve := p.Resolve
	if resolve == nil {
		resolve = net.DefaultResolver.LookupHost
	}
	_, err := resolve(ctx, host)
	return err
}

// Outside returns the hosts at which a Service's load balancer accepts a protocol. If there are
// none, lacks completes the phrase "waiting for the load balancer to", with the Service's failing conditions.
func Outside(s *corev1.Service, protocol corev1.Protocol) (hosts []string, lacks string) {
	lacks = "get an address"
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		if why := portError(ingress, protocol); why != "" {
			lacks = fmt.Sprintf("accept %s, which it reports as failed: %s", protocol, why)
			continue
		}
		if a, err := netip.ParseAddr(ingress.IP); err == nil {
			hosts = append(hosts, a.String())
		} else if ingress.Hostname != "" {
			hosts = append(hosts, ingress.Hostname)
		}
	}
	var messages []string
	for _, c := range s.Status.Conditions {
		// A condition named ...Error reports a failure if it is true, and any other condition if it is false.
		isErrorType, isTrue := strings.HasSuffix(c.Type, "Error"), c.Status == metav1.ConditionTrue
		if isErrorType == isTrue && c.Status != metav1.ConditionUnknown {
			messages = append(messages, strings.TrimSuffix(fmt.Sprintf("%s %s: %s", c.Type, c.Reason, c.Message), ": "))
		}
	}
	if len(messages) > 0 {
		return hosts, fmt.Sprintf("%s (%s)", lacks, brief.Clip(strings.Join(messages, "; "), maxQuoted, "..."))
	}
	return hosts, lacks
}

func portError(ingress corev1.LoadBalancerIngress, protocol corev1.Protocol) string {
	for _, port := range ingress.Ports {
		if port.Protocol == protocol && port.Error != nil {
			return *port.Error
		}
	}
	return ""
}

// maxQuoted limits the messages of other controllers, in bytes.
const maxQuoted = 300 + len("...")
