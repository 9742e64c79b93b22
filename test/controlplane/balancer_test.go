//go:build e2e && linux

package controlplane

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/test/support/must"
)

func TestSeparateNetworksAreReachedOnlyThroughBalancersAndHostPorts(t *testing.T) {
	w := Need(t, Options{Clusters: []string{"west", "east"}, Nodes: true, DNS: true, LoadBalancers: true, HostPorts: true, SeparateNetworks: true})
	west, east, ctx := w.Clusters[0], w.Clusters[1], within(t, 10*time.Minute)
	server := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "server", Labels: map[string]string{"app": "server"}}, Spec: SteadyWorkloadSpec()}
	server.Spec.Containers[0].Ports[0].HostPort = 8000
	_, err := east.Clients.Core.CoreV1().Pods("default").Create(ctx, server, metav1.CreateOptions{})
	must.OK(t, err)
	_, err = east.Clients.Core.CoreV1().Services("default").Create(ctx, &corev1.Service{ObjectMeta: server.ObjectMeta, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Selector: server.Labels, Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(WorkloadPort)}},
	}}, metav1.CreateOptions{})
	must.OK(t, err)
	client, err := west.RunWorkload(ctx, "default", "client", nil)
	must.OK(t, err)
	expect := func(reachable bool, host any) {
		t.Helper()
		must.OK(t, Until(ctx, 2*time.Minute, fmt.Sprintf("the reachability of %s to be %t", host, reachable), func(ctx context.Context) error {
			if answer, err := west.Fetch(ctx, client.Status.PodIP, fmt.Sprint("http://", host)); (answer == "server") != reachable {
				return fmt.Errorf("found %q and %v", answer, err)
			}
			return nil
		}))
	}
	name := east.BalancerHostName("default", "server")
	expect(true, name)
	expect(true, east.NodeAddress().String()+":8000")
	server, err = east.Clients.Core.CoreV1().Pods("default").Get(ctx, "server", metav1.GetOptions{})
	must.OK(t, err)
	expect(false, fmt.Sprint(server.Status.PodIP, ":", WorkloadPort))

	before, _ := east.BalancerAddress("default", "server")
	must.OK(t, east.MoveBalancer(ctx, "default", "server"))
	expect(false, before)
	expect(true, name)

	must.OK(t, east.SetBalancers(ctx, BalancersBlocked))
	expect(false, name)
	must.OK(t, east.SetBalancers(ctx, BalancersByName))
	expect(true, name)
	must.OK(t, SetReady(ctx, server.Status.PodIP, false))
	expect(false, name)
}
