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

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica/inpod"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// awaitNotReady waits until the pod reports that it is not ready for the given reason.
func (r *runningPod) awaitNotReady(what string) {
	r.Helper()
	await.Until(r, 60*time.Second, r.name+" to say that it waits for "+what, func() error {
		status, waiting, err := r.probe("/readyz")
		if err == nil && (status != http.StatusServiceUnavailable || !strings.Contains(strings.Join(waiting, "; "), what)) {
			err = fmt.Errorf("status %d, waiting for %q", status, waiting)
		}
		return err
	})
}

// A replica leaves in a scale-down, and its pod later returns on the same volume. The pod must empty the volume and behave like a
// new one: it joins only after both of its load balancers have an address.
func TestPodOnVacatedVolumeWaitsForLoadBalancer(t *testing.T) {
	suite.Full.Require(t)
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
	service := c.createBalancer("federator-1", corev1.ProtocolTCP)
	gossip := c.createBalancer("federator-1-gossip", corev1.ProtocolUDP)
	peerIP, gossipIP := c.ipPrefix+"200", c.ipPrefix+"201"
	second = c.start(1, "disk-1", func(o *inpod.Options) {
		o.Expose = pod.ByLoadBalancer
		// the addresses to which the load balancers forward
		o.Config.Listen.Peer = peerIP + ":7443"
		o.Config.Listen.Gossip = gossipIP + ":7946"
	})
	await.Until(c, 60*time.Second, "the disk to be emptied", func() error {
		_, err := os.Stat(filepath.Join(second.disk, "left"))
		if err == nil {
			return fmt.Errorf("it is marked as left")
		}
		return nil
	})
	second.awaitNotReady("the load balancer of Service federator-1")
	c.assignAddress(service, peerIP)
	second.awaitNotReady("the load balancer of Service federator-1-gossip")
	c.assignAddress(gossip, gossipIP)
	second.awaitReady()
	secondAtBalancer := *second
	secondAtBalancer.ip = peerIP
	first.awaitMembers(first, &secondAtBalancer)
}

// createBalancer creates a load balancer's Service for a protocol, without an address.
func (c *cluster) createBalancer(name string, protocol corev1.Protocol) *corev1.Service {
	c.Helper()
	s, err := c.core.CoreV1().Services(namespace).Create(c.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Protocol: protocol}}},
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

// A member restarts behind load balancers, and the one for gossip has no address yet. The member keeps its previous gossip
// address, and then advertises each address that the load balancer gets.
func TestMemberFollowsLoadBalancerAddresses(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const replicas, ordinal = 1, 0
	c := newCluster(t, replicas)
	c.allowTrustDomainCreation()
	first := c.start(ordinal, "disk-0")
	first.awaitReady()
	first.stopAndWait()

	peer, gossip := c.createBalancer("federator-0", corev1.ProtocolTCP), c.createBalancer("federator-0-gossip", corev1.ProtocolUDP)
	c.assignAddress(peer, c.ipPrefix+"200")
	restarted := c.start(ordinal, "disk-0", func(o *inpod.Options) { o.Expose = pod.ByLoadBalancer })
	restarted.awaitReady() // a member does not wait for its load balancer
	awaitGossipAddress := func(address string) {
		t.Helper()
		await.Until(c, 60*time.Second, "the region to know that gossip is at "+address, func() error {
			return restarted.ask(func(ctx context.Context, client pb.OperatorClient) error {
				answer, err := client.Members(ctx, &pb.MembersRequest{})
				if err != nil {
					return err
				}
				if len(answer.GetMembers()) != 1 {
					return fmt.Errorf("want one member, found %v", answer)
				}
				replica := answer.GetMembers()[0].GetReplica()
				if replica.GetGossipAddress() != address+":7946" || replica.GetPeerAddress() != c.ipPrefix+"200:7443" {
					return fmt.Errorf("found %v", replica)
				}
				return nil
			})
		})
	}
	awaitGossipAddress(first.ip)
	c.assignAddress(gossip, c.ipPrefix+"201")
	awaitGossipAddress(c.ipPrefix + "201")
	restarted.awaitReady()
	c.assignAddress(gossip, c.ipPrefix+"202") // the load balancer was recreated
	awaitGossipAddress(c.ipPrefix + "202")
}

// The zone comes from a label of the pod's node. While reading the node times out, a new pod waits instead of joining without a
// zone.
func TestNewPodDoesNotJoinBeforeItsZoneIsKnown(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	c := newCluster(t, 1)
	c.allowTrustDomainCreation()
	timeouts := c.refuse("get", "nodes", apierrors.NewTimeoutError("the API server is slow", 1))
	first := c.start(0, "disk-0")
	first.awaitNotReady("the zone of node node-1")
	timeouts.lifted.Store(true)
	first.awaitReady()
	first.awaitMembers(first) // also checks the zone
}

// The zone comes from a label of the pod's node. Retrying cannot fix a Forbidden error, so the pod becomes ready without a zone.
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
