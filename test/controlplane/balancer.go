//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
)

// BalancerState is how the load balancers of a cluster behave.
type BalancerState int

// The states of load balancers.
const (
	// BalancersByAddress report an IP address in the Service's status. This is the initial state.
	BalancersByAddress BalancerState = iota
	// BalancersByName report only a host name, as on AWS. This requires [Options.DNS].
	BalancersByName
	// BalancersBlocked keep their status, and drop all packets.
	BalancersBlocked
	// BalancersPending have an empty status, and drop all packets.
	BalancersPending
)

// balancerController is the cloud controller of one cluster. It gives each LoadBalancer Service an
// address, and forwards that address to the Service's node ports.
type balancerController struct {
	cluster *Cluster
	stop    func() // nil while it does not run

	mu        sync.Mutex
	state     BalancerState
	addresses map[string]netip.Addr // by host name
	last      netip.Addr            // the address that was allocated last; none is used twice
	rules     string                // as last applied
}

// SetBalancers changes the state of all load balancers of the cluster.
func (c *Cluster) SetBalancers(ctx context.Context, state BalancerState) error {
	b := c.balancers
	b.mu.Lock()
	b.state = state
	b.mu.Unlock()
	return c.until(ctx, "the load balancers to change", b.reconcile)
}

// MoveBalancer gives the load balancer of a Service a new address. The old address drops all
// packets from then on, even those of established connections. The host name stays the same.
func (c *Cluster) MoveBalancer(ctx context.Context, namespace, name string) error {
	b := c.balancers
	b.mu.Lock()
	delete(b.addresses, c.BalancerHostName(namespace, name))
	b.mu.Unlock()
	return c.until(ctx, "the load balancer to move", b.reconcile)
}

// BalancerAddress returns the address of a Service's load balancer, or false if it has none yet.
func (c *Cluster) BalancerAddress(namespace, name string) (netip.Addr, bool) {
	return c.balancers.lookUp(c.BalancerHostName(namespace, name))
}

// StaticBalancerAddress returns the only loadBalancerIP that a Service gets. It is the last to be allocated otherwise.
func (c *Cluster) StaticBalancerAddress() netip.Addr { return nth(c.plan.balancers, 254) }

// BalancerHostName returns the name that pods resolve to [Cluster.BalancerAddress].
func (c *Cluster) BalancerHostName(namespace, name string) string {
	return strings.Join([]string{name, namespace, c.Name, balancerZone}, ".")
}

func (b *balancerController) lookUp(host string) (netip.Addr, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	address, ok := b.addresses[host]
	return address, ok
}

// start runs the controller until stop is called. Errors go to its log, because tests stop the API server.
func (b *balancerController) start() error {
	log, err := os.Create(b.cluster.Log("balancers"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		defer log.Close()
		for wait.For(ctx, 500*time.Millisecond) {
			if err := b.reconcile(ctx); err != nil {
				fmt.Fprintln(log, time.Now().Format(time.TimeOnly), err)
			}
		}
	})
	b.stop = sync.OnceFunc(func() { cancel(); running.Wait() })
	return nil
}

// reconcile updates the forwarding rules, and then the status of the Services.
func (b *balancerController) reconcile(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.cluster
	list, err := c.Clients.Core.CoreV1().Services("").List(ctx, metav1.ListOptions{FieldSelector: "spec.type=LoadBalancer"})
	if err != nil {
		return err
	}
	if err := b.allocate(list.Items); err != nil {
		return err
	}
	if rules := b.forwardingRules(list.Items); rules != b.rules {
		if err := applyRules(c.world.network.balancer, rules); err != nil {
			return err
		}
		b.rules = rules
	}
	for _, s := range list.Items {
		if want := b.ingress(&s); !reflect.DeepEqual(want, s.Status.LoadBalancer.Ingress) {
			s.Status.LoadBalancer.Ingress = want
			if _, err := c.Clients.Core.CoreV1().Services(s.Namespace).UpdateStatus(ctx, &s, metav1.UpdateOptions{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// allocate gives new Services an address, and forgets deleted ones.
func (b *balancerController) allocate(services []corev1.Service) error {
	addresses := map[string]netip.Addr{}
	for _, s := range services {
		host := b.cluster.BalancerHostName(s.Namespace, s.Name)
		address, ok := b.addresses[host]
		//lint:ignore SA1019 load balancers still honour the field
		if s.Spec.LoadBalancerIP != "" {
			//lint:ignore SA1019 load balancers still honour the field
			if static := b.cluster.StaticBalancerAddress(); s.Spec.LoadBalancerIP == static.String() {
				addresses[host] = static
			}
			continue
		}
		if !ok {
			b.last = b.last.Next()
			address = b.last
		}
		if !b.cluster.plan.balancers.Contains(address) {
			return final{fmt.Errorf("all load balancer addresses in %s have been used", b.cluster.plan.balancers)}
		}
		addresses[host] = address
	}
	b.addresses = addresses
	return nil
}

func (b *balancerController) ingress(s *corev1.Service) []corev1.LoadBalancerIngress {
	host := b.cluster.BalancerHostName(s.Namespace, s.Name)
	if !b.addresses[host].IsValid() {
		return nil
	}
	switch b.state {
	case BalancersByAddress:
		// Without this mode, kube-proxy would bypass the load balancer for the cluster's own pods.
		mode := corev1.LoadBalancerIPModeProxy
		return []corev1.LoadBalancerIngress{{IP: b.addresses[host].String(), IPMode: &mode}}
	case BalancersByName:
		return []corev1.LoadBalancerIngress{{Hostname: host}}
	case BalancersBlocked:
		return s.Status.LoadBalancer.Ingress
	}
	return nil
}

// forwardingRules returns the cluster's nftables table in the load balancers' namespace.
func (b *balancerController) forwardingRules(services []corev1.Service) string {
	c := b.cluster
	var translate, accept strings.Builder
	if b.state == BalancersByAddress || b.state == BalancersByName {
		for _, s := range services {
			address, ok := b.addresses[c.BalancerHostName(s.Namespace, s.Name)]
			if !ok {
				continue
			}
			fmt.Fprintf(&accept, "ct status dnat ct original ip daddr %s accept\n", address)
			for _, p := range s.Spec.Ports {
				fmt.Fprintf(&translate, "ip daddr %s %s dport %d dnat to %s:%d\n", address, strings.ToLower(string(p.Protocol)), p.Port, c.plan.node, p.NodePort)
			}
		}
	}
	return fmt.Sprintf(`table ip cluster%[1]d
delete table ip cluster%[1]d
table ip cluster%[1]d {
chain prerouting { type nat hook prerouting priority dstnat;
%[2]s}
chain forward { type filter hook forward priority filter;
%[3]sct original ip daddr %[4]s drop
}
chain postrouting { type nat hook postrouting priority srcnat;
ip daddr %[5]s masquerade
}
}
`, c.number, &translate, &accept, c.plan.balancers, c.plan.node)
}
