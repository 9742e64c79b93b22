//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// exposed is a federation with one cluster for each expose mode. Its pods cannot reach those of other clusters.
type exposed struct {
	*shop
	shared, balanced, hostPort *cluster
	exports                    int
}

func TestExposeModesWithoutRoutesBetweenPods(t *testing.T) {
	f := ownWorld(t, controlplane.Options{
		Clusters: []string{"us-west", "eu-central", "asia-east"}, LoadBalancers: true, HostPorts: true, SeparateNetworks: true,
	})
	e := &exposed{shop: &shop{t, f, "shop"}, shared: f.clusters[0], balanced: f.clusters[1], hostPort: f.clusters[2]}
	e.installAndJoin()
	e.moveBalancers()
	e.useHostNames()
	e.loseSharedBalancer()
	e.scaleAndChangeMode()
}

func (e *exposed) operate(c *cluster, args ...string) {
	e.Helper()
	e.Logf("%s %s: federator %s", time.Now().Format(time.TimeOnly), c.name, strings.Join(args, " "))
	_, err := e.federator(e.Context(), append(args, "--context", c.context)...)
	must.OK(e.T, err)
}

func (e *exposed) installAndJoin() {
	e.operate(e.shared, "install", "--region", e.shared.name, "--expose", "shared-loadbalancer",
		"--trust-domain", trustDomain, "--recovery-key-file", filepath.Join(e.dir, "recovery.key"))
	e.operate(e.balanced, "join", "--to", e.shared.context, "--install", "--expose", "loadbalancer", "--skip-network-check")
	e.operate(e.hostPort, "join", "--to", e.balanced.context, "--install", "--expose", "hostport", "--replicas", "1", "--skip-network-check")
	for _, c := range e.clusters {
		e.operate(c, "dns", "install", "--yes")
		must.OK(e.T, c.makeNamespace(e.Context(), e.namespace))
	}
	e.knownAt(e.shared, e.sharedAddresses(e.balancerAddress(e.shared, pod.SharedService), 3)...)
	e.knownAt(e.balanced, e.ownBalancers(e.balancerAddress)...)
	node := e.hostPort.real.NodeAddress()
	e.knownAt(e.hostPort, fmt.Sprintf("%s:7443 %[1]s:7946", node))
	e.healthy()
}

func (e *exposed) moveBalancers() {
	for _, name := range []string{firstPod, pod.GossipService(firstPod)} {
		must.OK(e.T, e.balanced.real.MoveBalancer(e.Context(), namespace, name))
	}
	must.OK(e.T, e.shared.real.MoveBalancer(e.Context(), namespace, pod.SharedService))
	e.knownAt(e.balanced, e.ownBalancers(e.balancerAddress)...)
	e.knownAt(e.shared, e.sharedAddresses(e.balancerAddress(e.shared, pod.SharedService), 3)...)
	e.healthy()
}

// useHostNames has the load balancers report host names, whose addresses then change.
func (e *exposed) useHostNames() {
	name := func(c *cluster, service string) string { return c.real.BalancerHostName(namespace, service) }
	must.OK(e.T, e.shared.real.SetBalancers(e.Context(), controlplane.BalancersByName))
	must.OK(e.T, e.balanced.real.SetBalancers(e.Context(), controlplane.BalancersByName))
	e.knownAt(e.shared, e.sharedAddresses(name(e.shared, pod.SharedService), 3)...)
	e.knownAt(e.balanced, e.ownBalancers(name)...)
	must.OK(e.T, e.shared.real.MoveBalancer(e.Context(), namespace, pod.SharedService))
	must.OK(e.T, e.balanced.real.MoveBalancer(e.Context(), namespace, pod.GossipService(firstPod)))
	e.healthy()
}

func (e *exposed) loseSharedBalancer() {
	c, ctx := e.shared, e.Context()
	must.OK(e.T, c.real.SetBalancers(ctx, controlplane.BalancersBlocked))
	e.hasQuorum(c)

	must.OK(e.T, c.Core.CoreV1().Services(namespace).Delete(ctx, pod.SharedService, metav1.DeleteOptions{}))
	e.restartAtOnce(c)
	e.hasQuorum(c)
	if err := e.problems(ctx, c); err == nil || !strings.Contains(err.Error(), "no-balancer") {
		e.Errorf("without the Service, check found %v; want the problem no-balancer", err)
	}

	must.OK(e.T, c.real.SetBalancers(ctx, controlplane.BalancersByAddress))
	e.operate(c, "install")
	e.knownAt(c, e.sharedAddresses(e.balancerAddress(c, pod.SharedService), 3)...)
	e.healthy()
}

func (e *exposed) scaleAndChangeMode() {
	c, ctx := e.shared, e.Context()
	address := e.balancerAddress(c, pod.SharedService)
	e.operate(c, "install", "--replicas", "1")
	e.knownAt(c, e.sharedAddresses(address, 1)...)

	// New replicas join although their cluster cannot reach the load balancer.
	must.OK(e.T, c.real.SetBalancers(ctx, controlplane.BalancersBlocked))
	e.operate(c, "install", "--replicas", "3")
	e.hasQuorum(c)
	must.OK(e.T, c.real.SetBalancers(ctx, controlplane.BalancersByAddress))
	e.knownAt(c, e.sharedAddresses(address, 3)...)

	e.operate(e.balanced, "install", "--expose", "shared-loadbalancer")
	e.knownAt(e.balanced, e.sharedAddresses(e.balanced.real.BalancerHostName(namespace, pod.SharedService), 3)...)
	if _, err := e.balanced.Core.CoreV1().Services(namespace).Get(ctx, firstPod, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		e.Errorf("looking for the unused Service %s: got %v, want it to be deleted", firstPod, err)
	}
	e.healthy()
}

func (e *exposed) balancerAddress(c *cluster, service string) (address string) {
	e.Helper()
	e.until(c, "an address for "+service, func(context.Context) error {
		found, ok := c.real.BalancerAddress(namespace, service)
		address = found.String()
		if !ok {
			return errors.New("it has none")
		}
		return nil
	})
	return address
}

// sharedAddresses returns "PEER GOSSIP" for each replica behind a shared load balancer.
func (e *exposed) sharedAddresses(host string, replicas int) (out []string) {
	for n := range replicas {
		out = append(out, fmt.Sprintf("%s:%d %[1]s:9", host, 7450+n))
	}
	return out
}

// ownBalancers returns "PEER GOSSIP" for each replica of --expose loadbalancer.
func (e *exposed) ownBalancers(host func(c *cluster, service string) string) (out []string) {
	for n := range replicas {
		name := fmt.Sprintf("%s-%d", statefulSet, n)
		out = append(out, net.JoinHostPort(host(e.balanced, name), pod.PeerPort)+" "+net.JoinHostPort(host(e.balanced, pod.GossipService(name)), pod.GossipPort))
	}
	return out
}

// knownAt waits until all clusters see the replicas of one alive at the given addresses.
func (e *exposed) knownAt(of *cluster, want ...string) {
	e.Helper()
	slices.Sort(want)
	for _, c := range e.clusters {
		eventually(e.T, 4*time.Minute, fmt.Sprintf("%s to see %s at %q", c.name, of.name, want), func(ctx context.Context) error {
			members, err := c.members(ctx, of.name)
			var found []string
			for _, m := range members {
				r := m.GetReplica()
				if m.GetSelf() || m.GetState() == "alive" {
					found = append(found, r.GetPeerAddress()+" "+r.GetGossipAddress())
				}
			}
			if slices.Sort(found); err == nil && !slices.Equal(found, want) {
				err = fmt.Errorf("found %q", found)
			}
			return err
		})
	}
}

// healthy waits until a new export of each cluster has reached all others, and check finds nothing.
func (e *exposed) healthy() {
	e.Helper()
	e.exports++
	for _, from := range e.clusters {
		name := fmt.Sprintf("%s-%d", from.name, e.exports)
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}}
		_, err := from.Core.CoreV1().Services(e.namespace).Create(e.Context(), service, metav1.CreateOptions{})
		must.OK(e.T, err)
		e.export(from, name)
		for _, c := range e.clusters {
			eventually(e.T, 3*time.Minute, c.name+" to import "+name, func(ctx context.Context) error {
				_, err := c.MCS.MulticlusterV1beta1().ServiceImports(e.namespace).Get(ctx, name, metav1.GetOptions{})
				return err
			})
		}
		must.OK(e.T, from.MCS.MulticlusterV1beta1().ServiceExports(e.namespace).Delete(e.Context(), name, metav1.DeleteOptions{}))
	}
	for _, c := range e.clusters {
		eventually(e.T, 3*time.Minute, "check to find nothing in "+c.name, func(ctx context.Context) error { return e.problems(ctx, c) })
	}
}

// problems returns the warnings and errors of federator check. The one node of a cluster has room
// for only one replica with host ports, so that warning is expected.
func (e *exposed) problems(ctx context.Context, c *cluster) error {
	out, failed := e.federator(ctx, "check", "--context", c.context, "-o", "json")
	found := &pb.CheckResponse{}
	if err := protojson.Unmarshal([]byte(out), found); err != nil {
		return errors.Join(failed, err)
	}
	var problems []error
	for _, p := range found.GetProblems() {
		if p.GetSeverity() != "info" && (c != e.hostPort || p.GetCode() != "few-replicas") {
			problems = append(problems, fmt.Errorf("%s: %s: %s", p.GetCode(), p.GetSubject(), p.GetFound()))
		}
	}
	return errors.Join(problems...)
}

// hasQuorum waits until each replica of the cluster has committed a write, and hears the heartbeats of the others.
func (e *exposed) hasQuorum(c *cluster) {
	e.Helper()
	for n := range replicas {
		name := fmt.Sprintf("%s-%d", statefulSet, n)
		eventually(e.T, 3*time.Minute, name+" to commit a write", func(ctx context.Context) error {
			_, err := c.exec(ctx, name, "/federator", "token", "create", "--region", c.name, "--cluster", c.name, "--ttl", "1m")
			return err
		})
	}
	e.until(c, "the replicas to hear each other", func(ctx context.Context) error {
		members, err := c.members(ctx, c.name)
		for _, m := range members {
			if !m.GetSelf() && m.GetState() != "alive" {
				err = errors.Join(err, fmt.Errorf("%s is %s", m.GetReplica().GetName(), m.GetState()))
			}
		}
		return err
	})
}

// restartAtOnce replaces all pods of the replicas together, so that all get new addresses.
func (e *exposed) restartAtOnce(c *cluster) {
	e.Helper()
	pods, ofReplicas := c.Core.CoreV1().Pods(namespace), metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=federator"}
	list, err := pods.List(e.Context(), ofReplicas)
	must.OK(e.T, err)
	old := map[types.UID]bool{}
	for _, p := range list.Items {
		old[p.UID] = true
	}
	must.OK(e.T, pods.DeleteCollection(e.Context(), metav1.DeleteOptions{GracePeriodSeconds: new(int64(1))}, ofReplicas))
	eventually(e.T, 3*time.Minute, "the pods to be replaced", func(ctx context.Context) error {
		list, err := pods.List(ctx, ofReplicas)
		if err == nil && (len(list.Items) != len(old) || slices.ContainsFunc(list.Items, func(p corev1.Pod) bool { return old[p.UID] })) {
			err = errors.New("not all pods are new")
		}
		return err
	})
	c.replicasReady(e.T, replicas)
}
