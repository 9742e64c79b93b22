//go:build e2e && linux

package replica

import (
	"fmt"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/state"
	kubeimports "github.com/federator/federator/kube/imports"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/test/support/await"
)

// Of three replicas, the one that holds the Kubernetes Lease writes to the cluster. When that replica is removed from the
// region but keeps running, it must give the Lease up to another replica.
func TestRemovedWriterReleasesLeaseOnARealAPIServer(t *testing.T) {
	c := newKubeFederation(t, 3, "us-west")
	removed := c.writer("us-west")
	var leader *agent
	await.True(t, waitTimeout, "another replica than the writer leads the region", func() bool {
		if removed.region.IsLeader() {
			_ = removed.region.TransferLeadership() // fails if there is no other voter yet
		}
		for _, a := range c.agents["us-west"] {
			if a != removed && a.region.IsLeader() {
				leader = a
			}
		}
		return leader != nil
	})
	removal := &state.RemoveReplica{Name: removed.info.Replica.Name}
	if _, err := leader.region.Propose(timeoutContext(t, waitTimeout), leader.region.Meta(), removal); err != nil {
		t.Fatal(err)
	}
	lastSeen := ""
	defer func() {
		if t.Failed() {
			t.Log(lastSeen)
		}
	}()
	await.True(t, time.Minute, "another replica writes and holds the Lease, and the removed one knows", func() bool {
		lease, err := c.world.Cluster("us-west").Clients.Core.CoordinationV1().Leases(kubecluster.DefaultNamespace).Get(t.Context(),
			kubeimports.LeaseName, metav1.GetOptions{})
		if err != nil {
			lastSeen = err.Error()
			return false
		}
		writer, status := c.writer("us-west"), removed.kube.Writer.Status()
		lastSeen = fmt.Sprintf("the Lease is held by %q, the removed replica says %+v", holderOf(lease), status)
		anotherWrites := writer != nil && writer != removed && holderOf(lease) == writer.info.Replica.Name
		removedKnows := status.Holder == holderOf(lease) && !status.Writer
		return anotherWrites && removedKnows
	})
}

func holderOf(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}
