package pod

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// Exposure is how replicas outside the cluster reach a pod.
type Exposure string

// The values of --expose.
const (
	// ByPod uses the pod's IP address, which requires routable pod networks.
	ByPod Exposure = "pod"
	// ByHostPort uses the node's address and host ports.
	ByHostPort Exposure = "hostport"
	// ByLoadBalancer uses the addresses of the pod's own Services.
	ByLoadBalancer Exposure = "loadbalancer"
	// BySharedLoadBalancer uses the pod's port of the Service [SharedService], and no UDP.
	BySharedLoadBalancer Exposure = "shared-loadbalancer"
)

// Exposures lists all valid values.
func Exposures() []Exposure {
	return []Exposure{ByPod, ByHostPort, ByLoadBalancer, BySharedLoadBalancer}
}

// UsesLoadBalancer reports whether the exposure requires Services of type LoadBalancer.
func (e Exposure) UsesLoadBalancer() bool { return e == ByLoadBalancer || e == BySharedLoadBalancer }

// The ports on which a replica listens in its pod, and is reached outside.
const (
	PeerPort   = "7443"
	GossipPort = "7946"
	DNSPort    = "8053"
)

// Pod makes a replica's requests to the API server of its cluster.
type Pod struct {
	Core kubernetes.Interface
	Self Self
	// DiskID identifies the data directory with which the pod joins. It may be empty.
	DiskID string
	// Every is the polling interval. 0 means 2 s.
	Every time.Duration
	// Resolve looks up a host name. If it is nil, the pod's resolver is used.
	Resolve func(ctx context.Context, host string) ([]string, error)
}

func (p *Pod) pause(ctx context.Context) error {
	wait.For(ctx, cmp.Or(p.Every, 2*time.Second))
	return ctx.Err()
}

// Zone returns the zone of the pod's node. It returns "" if the zone is missing or is not a valid DNS label.
func (p *Pod) Zone(ctx context.Context) (string, error) {
	node, err := p.Core.CoreV1().Nodes().Get(ctx, p.Self.Node, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("the zone of node %s: %w", p.Self.Node, err)
	}
	zone := node.Labels[corev1.LabelTopologyZone]
	if zone == "" || catalog.ValidateLabel("zone", zone) != nil {
		return "", nil
	}
	return zone, nil
}

// Address returns the host at which other replicas reach the pod over TCP. It may have to wait
// for a load balancer, and then calls waiting with a description of what is missing.
func (p *Pod) Address(ctx context.Context, e Exposure, waiting func(string)) (string, error) {
	return p.address(ctx, e, corev1.ProtocolTCP, waiting)
}

// GossipAddress is Address for UDP, which may have a load balancer of its own.
func (p *Pod) GossipAddress(ctx context.Context, e Exposure, waiting func(string)) (string, error) {
	return p.address(ctx, e, corev1.ProtocolUDP, waiting)
}

func (p *Pod) address(ctx context.Context, e Exposure, protocol corev1.Protocol, waiting func(string)) (string, error) {
	switch e {
	case ByPod:
		return p.Self.IP.String(), nil
	case ByHostPort:
		return p.Self.HostIP.String(), nil
	case ByLoadBalancer:
		return p.balancer(ctx, protocol, waiting)
	case BySharedLoadBalancer:
		host, _, err := p.SharedAddress(ctx, waiting)
		return host, err
	}
	return "", fmt.Errorf("expose %q: expected one of %v", e, Exposures())
}

// HostPort joins a host of [Pod.Address] and one of the ports.
func HostPort(host, port string) string { return net.JoinHostPort(host, port) }
