package install

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

var (
	codeNoBalancer      = problem.Installation.Declare("no-balancer", problem.Error, "Load balancer is missing")
	codeBalancerPending = problem.Installation.Declare("balancer-pending", problem.Error|problem.Warning, "Load balancer has no address")
	codeBalancerUnused  = problem.Installation.Declare("balancer-unused", problem.Warning, "Load balancer is unused")
)

// balancerFacts compare the replicas' LoadBalancer Services with those that the installation needs, for check and join.
type balancerFacts struct {
	at       installed.Target
	expose   pod.Exposure
	replicas int
	pods     []Pod

	addresses         map[string]string // by Service name; "" while the Service has no address
	lacks             map[string]string // for each Service without an address, the end of "its load balancer has yet to ..."
	missing, unused   []string          // names of Services
	withoutSharedPort []string          // the pods for which the shared Service has no port
}

func (f *Facts) balancers() *balancerFacts {
	return &balancerFacts{
		at:                f.at(),
		expose:            pod.Exposure(f.Expose),
		replicas:          f.Replicas,
		pods:              f.Pods,
		addresses:         f.Balancers,
		lacks:             f.BalancerLacks,
		missing:           f.NoBalancer,
		withoutSharedPort: f.withoutSharedPort,
		unused:            f.unusedBalancers,
	}
}

// lookAtOwn reads the Services of --expose loadbalancer: for each pod, one for its peer port and one for its gossip.
func (b *balancerFacts) lookAtOwn(ctx context.Context, c *laptop.Cluster) {
	b.addresses = map[string]string{}
	b.lacks = map[string]string{}
	record := func(name string, protocol corev1.Protocol) {
		s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			b.missing = append(b.missing, name)
			return
		}
		hosts, lacks := pod.Outside(s, protocol)
		b.addresses[name] = ""
		if len(hosts) > 0 {
			b.addresses[name] = hosts[0]
		} else {
			b.lacks[name] = lacks
		}
	}
	for n := range b.replicas {
		name := fmt.Sprintf("federator-%d", n)
		record(name, corev1.ProtocolTCP)
		record(pod.GossipService(name), corev1.ProtocolUDP)
	}
}

func (b *balancerFacts) lookAtShared(ctx context.Context, c *laptop.Cluster) {
	if b.expose != pod.BySharedLoadBalancer || b.replicas == 0 {
		return
	}
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, pod.SharedService, metav1.GetOptions{})
	if err != nil {
		b.missing = []string{pod.SharedService}
		return
	}
	if hosts, lacks := pod.Outside(s, corev1.ProtocolTCP); len(hosts) > 0 {
		b.addresses = map[string]string{s.Name: hosts[0]}
	} else {
		b.addresses = map[string]string{s.Name: ""}
		b.lacks = map[string]string{s.Name: lacks}
	}
	for n := range b.replicas {
		name := fmt.Sprintf("federator-%d", n)
		if _, ok := pod.SharedPort(s, name); !ok {
			b.withoutSharedPort = append(b.withoutSharedPort, name)
		}
	}
}

// sharedServiceDefect says what the Service of --expose shared-loadbalancer lacks, or returns "".
func (b *balancerFacts) sharedServiceDefect() string {
	switch {
	case b.expose != pod.BySharedLoadBalancer:
	case len(b.missing) > 0:
		return "no such Service"
	case len(b.withoutSharedPort) > 0:
		return "no port named " + strings.Join(b.withoutSharedPort, ", ")
	}
	return ""
}

func (b *balancerFacts) usesSharedBalancer() bool {
	return b.expose == pod.BySharedLoadBalancer || slices.ContainsFunc(b.pods, func(p Pod) bool { return p.sharesBalancer })
}

// lookAtUnused finds the load balancers that no pod uses, whoever applied them.
func (b *balancerFacts) lookAtUnused(ctx context.Context, c *laptop.Cluster) (unused []string) {
	list, err := c.Core.CoreV1().Services(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: laptop.Selector})
	if err != nil {
		return nil
	}
	for _, s := range list.Items {
		if s.Name == pod.SharedService && s.DeletionTimestamp == nil && !b.usesSharedBalancer() {
			unused = append(unused, s.Name)
		}
		match := balancerName.FindStringSubmatch(s.Name)
		if match == nil || s.Spec.Type != corev1.ServiceTypeLoadBalancer || s.DeletionTimestamp != nil {
			continue
		}
		ordinal, _ := strconv.Atoi(match[1]) // the pattern matches only digits
		inUse := slices.ContainsFunc(b.pods, func(p Pod) bool { return p.hasOwnBalancers && laptop.Ordinal(p.Name) == ordinal })
		wanted := b.expose == pod.ByLoadBalancer && (b.replicas == 0 || ordinal < b.replicas) // a paused installation keeps all
		if !wanted && !inUse {
			unused = append(unused, s.Name)
		}
	}
	return unused
}

// examine reports load balancers that are missing or have no address.
func (b *balancerFacts) examine(l *problemList) {
	switch {
	case !b.expose.UsesLoadBalancer():
	case b.sharedServiceDefect() != "":
		l.note(severe, codeNoBalancer,
			fmt.Sprintf("the Service %s of type LoadBalancer, with a port for each of %d pods", pod.SharedService, b.replicas),
			b.sharedServiceDefect(), b.at.Reinstall())
	case b.expose == pod.ByLoadBalancer && (len(b.addresses) < b.replicas || len(b.missing) > 0):
		found := fmt.Sprint(len(b.addresses))
		if len(b.missing) > 0 {
			found = "no Service named " + strings.Join(b.missing, ", ")
		}
		l.note(severe, codeNoBalancer, fmt.Sprintf("Services of type LoadBalancer for each of %d pods", b.replicas),
			found, b.at.Reinstall())
	default:
		for _, name := range slices.Sorted(maps.Keys(b.addresses)) {
			if b.addresses[name] == "" {
				found := "none yet"
				if lacks := b.lacks[name]; lacks != "" {
					found = "its load balancer has yet to " + lacks
				}
				l.note(severe, codeBalancerPending, "Service "+name+" with an external address", found,
					"see "+b.at.KubectlInNamespace("describe service "+name)+"; a cluster without a load balancer controller needs "+
						b.at.ExposeSetting("hostport")+" or pod")
			}
		}
	}
}

func (b *balancerFacts) examineUnused(l *problemList) {
	if len(b.unused) > 0 {
		l.note(warning, codeBalancerUnused, "Services of type LoadBalancer only for the pods that use them",
			"no pod uses "+strings.Join(b.unused, ", ")+", which may cost money",
			b.at.KubectlInNamespace("delete service "+strings.Join(b.unused, " ")))
	}
}

// usesOldBalancer reports whether the pod was started for a kind of load balancer that the mode expose does not have.
func (p *Pod) usesOldBalancer(expose string) bool {
	return (p.hasOwnBalancers && expose != string(pod.ByLoadBalancer)) || (p.sharesBalancer && expose != string(pod.BySharedLoadBalancer))
}
