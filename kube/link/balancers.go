package link

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

var (
	codeNoBalancer = problem.DeclareForCluster("no-balancer", problem.Error, "Load balancer is missing",
		"A LoadBalancer Service is missing, or has no port for a pod.")
	codeBalancerPending = problem.DeclareForCluster("balancer-pending", problem.Error|problem.Warning, "Load balancer has no address",
		"A LoadBalancer Service has no address.")
	codeBalancerUnused = problem.DeclareForCluster("balancer-unused", problem.Warning, "Load balancer is unused",
		"No replica or gateway uses a LoadBalancer Service.")
)

// balancerFacts compare the replicas' load balancers with those that the installation needs. [Facts] documents the fields.
type balancerFacts struct {
	at       installed.Target
	expose   pod.Exposure
	replicas int
	pods     []Pod

	addresses, lacks                   map[string]string
	missing, withoutSharedPort, unused []string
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

// lookAtOwn reads the addresses of the pods' own load balancers.
func (b *balancerFacts) lookAtOwn(ctx context.Context, c *laptop.Cluster) {
	b.addresses = map[string]string{}
	b.lacks = map[string]string{}
	look := func(name string, protocol corev1.Protocol) *corev1.Service {
		s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			b.missing = append(b.missing, name)
			return nil
		}
		hosts, lacks := pod.Outside(s, protocol)
		b.addresses[name] = ""
		if len(hosts) > 0 {
			b.addresses[name] = hosts[0]
		} else {
			b.lacks[name] = lacks
		}
		return s
	}
	for n := range b.replicas {
		name := fmt.Sprintf("federator-%d", n)
		if s := look(name, corev1.ProtocolTCP); s == nil || !pod.Passes(s, corev1.ProtocolUDP) { // release 0.1 has one Service for both protocols
			look(pod.GossipService(name), corev1.ProtocolUDP)
		}
	}
}

// lookAtShared reads the Service of --expose shared-loadbalancer.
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

// sharedGap says what the Service of --expose shared-loadbalancer lacks, or returns "".
func (b *balancerFacts) sharedGap() string {
	switch {
	case b.expose != pod.BySharedLoadBalancer:
	case len(b.missing) > 0:
		return "no such Service"
	case len(b.withoutSharedPort) > 0:
		return "no port named " + strings.Join(b.withoutSharedPort, ", ")
	}
	return ""
}

// usesSharedBalancer reports whether the installation or one of its running pods uses the shared load balancer.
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
		if wanted := b.expose == pod.ByLoadBalancer && (b.replicas == 0 || ordinal < b.replicas); !wanted && !inUse {
			unused = append(unused, s.Name)
		}
	}
	return unused
}

// examine reports load balancers that are missing or have no address.
func (b *balancerFacts) examine(l *problemList) {
	switch {
	case !b.expose.UsesLoadBalancer():
	case b.sharedGap() != "":
		l.noteIn(checksAddresses, severe, codeNoBalancer,
			fmt.Sprintf("the Service %s of type LoadBalancer, with a port for each of %d pods", pod.SharedService, b.replicas),
			b.sharedGap(), b.at.Reinstall())
	case b.expose == pod.ByLoadBalancer && (len(b.addresses) < b.replicas || len(b.missing) > 0):
		found := fmt.Sprint(len(b.addresses))
		if len(b.missing) > 0 {
			found = "no Service named " + strings.Join(b.missing, ", ")
		}
		l.noteIn(checksAddresses, severe, codeNoBalancer, fmt.Sprintf("Services of type LoadBalancer for each of %d pods", b.replicas),
			found, b.at.Reinstall())
	default:
		for _, name := range sorted(b.addresses) {
			if b.addresses[name] == "" {
				is := "none yet"
				if lacks := b.lacks[name]; lacks != "" {
					is = "its load balancer has yet to " + lacks
				}
				l.noteIn(checksAddresses, severe, codeBalancerPending, "Service "+name+" with an external address", is,
					"see "+b.at.KubectlInNamespace("describe service "+name)+"; a cluster without a load balancer controller needs "+
						b.at.ExposeSetting("hostport")+" or pod")
			}
		}
	}
}

func (b *balancerFacts) examineUnused(l *problemList) {
	if len(b.unused) > 0 {
		l.noteIn(checksAddresses, warning, codeBalancerUnused, "Services of type LoadBalancer only for the pods that use them",
			"no pod uses "+strings.Join(b.unused, ", ")+", which may cost money",
			b.at.KubectlInNamespace("delete service "+strings.Join(b.unused, " ")))
	}
}

// awaitsOldSharedBalancer reports whether the pod was started for a shared load balancer that is no longer wanted.
func (p *Pod) awaitsOldSharedBalancer(expose string) bool {
	return p.sharesBalancer && expose != string(pod.BySharedLoadBalancer)
}
