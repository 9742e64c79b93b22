package inpod_test

import (
	"path/filepath"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica"
)

// A reinstallation asks for a new trust domain, but the volume still holds a replica of old.example. The pod stays unready and
// says why. Once the ConfigMap with that request is deleted, it resumes the old replica.
func TestKeptVolumeIsRejectedForNewTrustDomain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	_, err := replica.Init(replica.InitOptions{TrustDomain: "old.example", Place: replica.Place{
		DataDir:       filepath.Join(c.dir, "kept"),
		Region:        "us-west",
		Cluster:       "west-1",
		Name:          "federator-0",
		PeerAddress:   c.ipPrefix + "1:7443",
		GossipAddress: c.ipPrefix + "1:7946",
	}})
	if err != nil {
		t.Fatal(err)
	}
	c.allowTrustDomainCreation()
	first := c.start(0, "kept")
	first.awaitNotReady("this volume holds a replica of old.example")
	if err := c.core.CoreV1().ConfigMaps(namespace).Delete(t.Context(), pod.InitName, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	first.awaitReady()
}
