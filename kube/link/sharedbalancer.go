package link

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

// lookAtSharedBalancer reads the Service of --expose shared-loadbalancer.
func (f *Facts) lookAtSharedBalancer(ctx context.Context, c *laptop.Cluster) {
	if f.Expose != string(pod.BySharedLoadBalancer) || f.Replicas == 0 {
		return
	}
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, pod.SharedService, metav1.GetOptions{})
	if err != nil {
		f.NoBalancer = []string{pod.SharedService}
		return
	}
	if hosts, lacks := pod.Outside(s, corev1.ProtocolTCP); len(hosts) > 0 {
		f.Balancers = map[string]string{s.Name: hosts[0]}
	} else {
		f.Balancers, f.BalancerLacks = map[string]string{s.Name: ""}, map[string]string{s.Name: lacks}
	}
	for n := range f.Replicas {
		name := fmt.Sprintf("federator-%d", n)
		if _, ok := pod.SharedPort(s, name); !ok {
			f.withoutSharedPort = append(f.withoutSharedPort, name)
		}
	}
}

// sharedBalancerGap says what the Service of --expose shared-loadbalancer lacks, or returns "".
func (f *Facts) sharedBalancerGap() string {
	switch {
	case f.Expose != string(pod.BySharedLoadBalancer):
	case len(f.NoBalancer) > 0:
		return "no such Service"
	case len(f.withoutSharedPort) > 0:
		return "no port named " + strings.Join(f.withoutSharedPort, ", ")
	}
	return ""
}

func (f *Facts) reportSharedBalancerGap(l *problemList) {
	l.note(severe, "no-balancer", fmt.Sprintf("the Service %s of type LoadBalancer, with a port for each of %d pods", pod.SharedService, f.Replicas),
		f.sharedBalancerGap(), f.viaChart("", "run "+f.federator("install", "")+" again"))
}

// needsSharedBalancer reports whether the installation or one of its running pods uses the shared load balancer.
func (f *Facts) needsSharedBalancer() bool {
	return f.Expose == string(pod.BySharedLoadBalancer) || slices.ContainsFunc(f.Pods, func(p Pod) bool { return p.sharesBalancer })
}

// awaitsOldSharedBalancer reports whether the pod was started for a shared load balancer that is no longer wanted.
func (f *Facts) awaitsOldSharedBalancer(p Pod) bool {
	return p.sharesBalancer && f.Expose != string(pod.BySharedLoadBalancer)
}
