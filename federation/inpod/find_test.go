package inpod_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/inpod"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/pb"
)

// waitsFor waits until the pod reports that it is not ready for the given reason.
func (r *runningPod) waitsFor(what string) {
	r.Helper()
	await.Until(r, 60*time.Second, r.name+" to say that it waits for "+what, func() error {
		status, waiting, err := r.probe("/readyz")
		if err == nil && (status != http.StatusServiceUnavailable || !strings.Contains(strings.Join(waiting, "; "), what)) {
			err = fmt.Errorf("status %d, waiting for %q", status, waiting)
		}
		return err
	})
}

func TestPodOnVacatedVolumeWaitsForLoadBalancer(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	c := newCluster(t, 2)
	c.allowTrustDomainCreation()
	first, second := c.start(0, "disk-0"), c.start(1, "disk-1")
	first.awaitMembers(first, second)
	second.awaitReady()
	c.scale(1)
	second.stopAndWait()
	first.awaitMembers(first)

	c.scale(2)
	service := c.balancer("federator-1", corev1.ProtocolTCP)
	gossip := c.balancer("federator-1-gossip", corev1.ProtocolUDP)
	balancer, another := c.block+"200", c.block+"201"
	second = c.start(1, "disk-1", func(o *inpod.Options) {
		o.Expose = pod.ByLoadBalancer
		// the addresses to which the load balancers forward
		o.Config.Listen.Peer, o.Config.Listen.Gossip = balancer+":7443", another+":7946"
	})
	await.Until(c, 60*time.Second, "the disk to be emptied", func() error {
		_, err := os.Stat(filepath.Join(second.disk, "left"))
		if err == nil {
			return fmt.Errorf("it is marked as left")
		}
		return nil
	})
	second.waitsFor("the load balancer of Service federator-1")
	c.assignAddress(service, balancer)
	second.waitsFor("the load balancer of Service federator-1-gossip")
	c.assignAddress(gossip, another)
	second.awaitReady()
	reached := *second
	reached.ip = balancer
	first.awaitMembers(first, &reached)
}

// balancer creates a load balancer's Service for a protocol, without an address.
func (c *cluster) balancer(name string, protocol corev1.Protocol) *corev1.Service {
	c.Helper()
	s, err := c.core.CoreV1().Services(namespace).Create(c.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace}, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Protocol: protocol}}},
	}, metav1.CreateOptions{})
	if err != nil {
		c.Fatal(err)
	}
	return s
}

// assignAddress gives the load balancer of a Service an address.
func (c *cluster) assignAddress(s *corev1.Service, address string) {
	c.Helper()
	s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}}
	if _, err := c.core.CoreV1().Services(namespace).UpdateStatus(c.Context(), s, metav1.UpdateOptions{}); err != nil {
		c.Fatal(err)
	}
}

// After an upgrade of the manifests, the Service for gossip is new and its load balancer has no address yet.
func TestMemberFollowsLoadBalancerAddresses(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	c := newCluster(t, 1)
	c.allowTrustDomainCreation()
	first := c.start(0, "disk-0")
	first.awaitReady()
	first.stopAndWait()

	peer, gossip := c.balancer("federator-0", corev1.ProtocolTCP), c.balancer("federator-0-gossip", corev1.ProtocolUDP)
	c.assignAddress(peer, c.block+"200")
	again := c.start(0, "disk-0", func(o *inpod.Options) { o.Expose = pod.ByLoadBalancer })
	again.awaitReady() // a member does not wait for its load balancer
	at := func(address string) {
		t.Helper()
		await.Until(c, 60*time.Second, "the region to know that gossip is at "+address, func() error {
			return again.ask(func(ctx context.Context, client pb.OperatorClient) error {
				answer, err := client.Members(ctx, &pb.MembersRequest{})
				if err == nil && (len(answer.GetMembers()) != 1 || answer.GetMembers()[0].GetReplica().GetGossipAddress() != address+":7946" || answer.GetMembers()[0].GetReplica().GetPeerAddress() != c.block+"200:7443") {
					err = fmt.Errorf("found %v", answer)
				}
				return err
			})
		})
	}
	at(first.ip)
	c.assignAddress(gossip, c.block+"201")
	at(c.block + "201")
	again.awaitReady()
	c.assignAddress(gossip, c.block+"202") // the load balancer was recreated
	at(c.block + "202")
}

func TestNewPodDoesNotJoinBeforeItsZoneIsKnown(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	c := newCluster(t, 1)
	c.allowTrustDomainCreation()
	away := c.refuse("get", "nodes", apierrors.NewTimeoutError("the API server is slow", 1))
	first := c.start(0, "disk-0")
	first.waitsFor("the zone of node node-1")
	away.lifted.Store(true)
	first.awaitReady()
	first.awaitMembers(first) // also checks the zone
}

func TestNewPodThatMayNotReadItsNodeJoinsWithoutAZone(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	c := newCluster(t, 1)
	c.allowTrustDomainCreation()
	refused := c.refuse("get", "nodes", forbidden("nodes"))
	first := c.start(0, "disk-0")
	first.awaitReady()
	if refused.count.Load() == 0 {
		t.Error("expected the pod to look at its node")
	}
}
