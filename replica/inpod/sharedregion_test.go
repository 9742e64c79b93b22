package inpod_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/kube/podrecovery"
	"github.com/federator/federator/replica/inpod"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

func inCluster(name string) func(*inpod.Options) {
	return func(o *inpod.Options) { o.Cluster = name }
}

// syncToken stores a token of a running replica for the first pod, as a secret store does.
func (c *cluster) syncToken(from *runningPod) {
	c.Helper()
	must.OK(c.T, from.ask(func(ctx context.Context, client pb.OperatorClient) error {
		token, err := client.CreateToken(ctx, &pb.CreateTokenRequest{})
		if err != nil {
			return err
		}
		_, err = c.core.CoreV1().Secrets(namespace).Create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: "federator-join"}, Data: map[string][]byte{pod.TokenKey: []byte(token.GetToken())},
		}, metav1.CreateOptions{})
		return err
	}))
}

// awaitRegion waits until the region has exactly these replicas, and one of them leads. Each voter is marked with a star.
func (r *runningPod) awaitRegion(want ...string) {
	r.Helper()
	await.Until(r, 90*time.Second, fmt.Sprint("the replicas ", want), func() error {
		return r.ask(func(ctx context.Context, client pb.OperatorClient) error {
			answer, err := client.Members(ctx, &pb.MembersRequest{})
			var got []string
			hasLeader := false
			for _, m := range answer.GetMembers() {
				hasLeader = hasLeader || m.GetRole() == "leader"
				name := m.GetReplica().GetName()
				if m.GetRole() != "standby" {
					name += "*"
				}
				got = append(got, name)
			}
			if err == nil && (!hasLeader || !slices.Equal(got, want)) {
				err = fmt.Errorf("found %v", got)
			}
			return err
		})
	})
}

// restartFor stores a request of a recovery, and starts the pod's container again after it has exited.
func (r *runningPod) restartFor(action podrecovery.Action, ordinal int) *runningPod {
	r.Helper()
	must.OK(r.T, r.ask(func(ctx context.Context, client pb.OperatorClient) error {
		status, err := client.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		return (&podrecovery.Request{ID: "test", DiskID: status.GetSelf().GetDiskId(), Action: action}).Store(r.disk)
	}))
	await.Until(r.T, 30*time.Second, "the replica to turn clients away before it exits", func() error {
		_, waiting, err := r.probe("/readyz")
		if err == nil && !strings.Contains(strings.Join(waiting, ""), "its restart") {
			err = fmt.Errorf("it waits for %q", waiting)
		}
		return err
	})
	pods := r.core.CoreV1().Pods(namespace)
	_, err := pods.Create(r.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: r.name}}, metav1.CreateOptions{}) // not ready
	must.OK(r.T, err)
	must.OK(r.T, <-r.done)
	must.OK(r.T, pods.Delete(r.Context(), r.name, metav1.DeleteOptions{}))
	r.done <- nil
	return r.start(ordinal, fmt.Sprint("disk-", ordinal), inCluster("west-2"))
}

// Two StatefulSets with the same pods form one region. Each looks after its own replicas only.
func TestTwoClustersShareARegion(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	first, second := newCluster(t, 3), newCluster(t, 3)
	first.allowTrustDomainCreation()
	a := []*runningPod{first.start(0, "disk-0"), first.start(1, "disk-1"), first.start(2, "disk-2")}
	a[0].awaitRegion("federator-0*", "federator-1*", "federator-2*")

	second.syncToken(a[0])
	copied := second.start(0, "disk-0") // its values are those of the first cluster
	await.Until(t, 30*time.Second, "a second cluster west-1 to be refused", func() error {
		_, waiting, err := copied.probe("/readyz")
		if err == nil && !strings.Contains(strings.Join(waiting, ""), "under a cluster name of its own") {
			err = fmt.Errorf("it waits for %q", waiting)
		}
		return err
	})
	copied.stopAndWait()

	b := []*runningPod{second.start(0, "disk-0", inCluster("west-2")), second.start(1, "disk-1", inCluster("west-2"))}
	a[0].awaitRegion("federator-0*", "federator-1*", "federator-2*", "west-2-federator-0*", "west-2-federator-1*")
	b = append(b, second.start(2, "disk-2", inCluster("west-2")))
	b[2].awaitReady()
	b[2].stopAndWait() // it is scaled away without a chance to leave
	second.scale(2)
	a[0].awaitRegion("federator-0*", "federator-1*", "federator-2*", "west-2-federator-0*", "west-2-federator-1*")

	b[1] = b[1].restartFor(podrecovery.Survive, 1)
	b[1].awaitReady()
	if request, err := podrecovery.Load(b[1].disk); err != nil || !strings.Contains(request.Error, "has not lost its quorum") {
		t.Fatalf("a recovery beside a quorum ended with %+v, %v", request, err)
	}
	b[1].awaitRegion("federator-0*", "federator-1*", "federator-2*", "west-2-federator-0*", "west-2-federator-1*")

	for _, p := range a {
		p.stop()
	}
	for _, p := range a {
		p.stopAndWait()
	}
	b[1] = b[1].restartFor(podrecovery.Survive, 1)
	b[1].awaitRegion("west-2-federator-1*")
	b[0] = b[0].restartFor(podrecovery.Discard, 0)
	b[0].awaitReady()
	b[0].awaitRegion("west-2-federator-0", "west-2-federator-1*")
}
