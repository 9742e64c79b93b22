package inpod_test

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	k8stesting "k8s.io/client-go/testing"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica/inpod"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// refusals makes the API server reject one verb on one resource.
type refusals struct {
	lifted atomic.Bool
	count  atomic.Int64
}

// refuse makes the API server answer with an error until the test lifts the refusal.
func (c *cluster) refuse(verb, resource string, err error) *refusals {
	r := &refusals{}
	c.core.PrependReactor(verb, resource, func(k8stesting.Action) (bool, runtime.Object, error) {
		if r.lifted.Load() {
			return false, nil, nil
		}
		r.count.Add(1)
		return true, nil, err
	})
	return r
}

func forbidden(resource string) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", nil)
}

// A joining pod marks itself as waiting with a ConfigMap. If that stayed, other replicas would create join tokens for it during
// a later outage. The API server first refuses the deletion, and the running pod must retry it.
func TestCleanupIsRetriedWithoutRestart(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	c := newCluster(t, 2)
	refused := c.refuse("delete", "configmaps", forbidden("configmaps"))
	c.allowTrustDomainCreation()
	pods := []*runningPod{c.start(0, "disk-0"), c.start(1, "disk-1")}
	for _, p := range pods {
		p.awaitReady()
	}
	if refused.count.Load() == 0 {
		t.Fatal("expected the ConfigMap of the second pod to be left over")
	}
	refused.lifted.Store(true)
	c.awaitCleanup()
}

// A pod may be killed after it has created the trust domain, but before it has recorded that. Without the record, it would create
// a second trust domain after losing its volume.
func TestCleanupRecordsTrustDomainWithoutRestart(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	const replicas, ordinal = 1, 0
	c := newCluster(t, replicas)
	c.allowTrustDomainCreation()
	first := c.start(ordinal, "disk-0")
	first.awaitReady()
	first.stopAndWait()

	// Remove the record, as if the pod had been killed before it wrote it.
	configMaps := c.core.CoreV1().ConfigMaps(namespace)
	initConfigMap, err := configMaps.Get(t.Context(), pod.InitName, metav1.GetOptions{})
	must.OK(t, err)
	delete(initConfigMap.Annotations, pod.FoundedAnnotation)
	_, err = configMaps.Update(t.Context(), initConfigMap, metav1.UpdateOptions{})
	must.OK(t, err)

	refused := c.refuse("update", "configmaps", forbidden("configmaps"))
	c.start(ordinal, "disk-0").awaitReady() // the pod becomes ready even though it cannot write the record
	if refused.count.Load() == 0 {
		t.Fatal("expected the pod to try to record the creation")
	}

	// Once updates are allowed again, the running pod writes the record.
	refused.lifted.Store(true)
	await.Until(c, 60*time.Second, "the creation to be recorded", func() error {
		initConfigMap, err := configMaps.Get(t.Context(), pod.InitName, metav1.GetOptions{})
		if err == nil && initConfigMap.Annotations[pod.FoundedAnnotation] == "" {
			err = fmt.Errorf("found the annotations %v", initConfigMap.Annotations)
		}
		return err
	})
}

// A pod has been admitted, but goes down before it has deleted its waiting ConfigMap, as when its node reboots. If the other
// replicas took that for a lost volume and removed the member, the pod could never become ready on this volume.
func TestInterruptedJoinIsNotTakenForLostVolume(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	for name, storedAdmission := range map[string]bool{"after storing the admission": true, "before storing the admission": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			c.allowTrustDomainCreation()
			refused := c.refuse("delete", "configmaps", forbidden("configmaps"))
			tokens := c.tokens("federator-1")
			first := c.start(0, "disk-0")
			// The occupied port ends the pod directly after its join.
			second := c.start(1, "disk-1", func(o *inpod.Options) { o.Config.Listen.Peer = c.lock.Addr().String() })
			await.Until(c, 60*time.Second, "the pod to be offered a second token", func() error {
				if len(tokens) < 2 || len(second.done) == 0 {
					return fmt.Errorf("it has had %d", len(tokens))
				}
				return nil
			})
			if !storedAdmission {
				must.OK(t, os.Remove(datadir.Dir(second.disk).ReplicaFile()))
			}

			refused.lifted.Store(true)
			second = c.start(1, "disk-1")
			second.awaitReady()
			first.awaitMembers(first, second)
			c.awaitCleanup()
		})
	}
}
