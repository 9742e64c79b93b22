package inpod_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/test/support/suite"
)

// A pod that is killed in the middle of its join restarts with a used token. The test gives the third pod the second pod's used
// token. The pod deletes a Secret that a replica created, and so gets a new token. A user's Secret stays until the user deletes
// it.
func TestUsedTokenIsReplacedUnlessUserSupplied(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	for name, annotations := range map[string]map[string]string{
		"created by a replica": {pod.ExpiresAnnotation: time.Now().Add(time.Hour).UTC().Format(time.RFC3339)},
		"supplied by a user":   nil,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.allowTrustDomainCreation()
			usedToken := c.tokens("federator-1") // a channel that receives the token when it is issued to the second pod
			first, second := c.start(0, "disk-0"), c.start(1, "disk-1")
			first.awaitReady()
			second.awaitReady()
			c.awaitCleanup()
			secrets := c.core.CoreV1().Secrets(namespace)
			_, err := secrets.Create(t.Context(), &corev1.Secret{
				ObjectMeta: metav1.ObjectMeta{
					Name:        pod.JoinSecret("federator-2"),
					Namespace:   namespace,
					UID:         "uid-spent",
					Annotations: annotations,
				},
				Data: map[string][]byte{pod.TokenKey: <-usedToken},
			}, metav1.CreateOptions{})
			if err != nil {
				t.Fatal(err)
			}
			third := c.start(2, "disk-2")
			if annotations == nil {
				third.awaitNotReady("the token was used already")
				if kept, err := secrets.Get(t.Context(), pod.JoinSecret("federator-2"), metav1.GetOptions{}); err != nil || kept.UID != "uid-spent" {
					t.Errorf("expected the user's Secret to be kept, found %v, %v", kept, err)
				}
				if err := secrets.Delete(t.Context(), pod.JoinSecret("federator-2"), metav1.DeleteOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			third.awaitReady()
			c.awaitCleanup()
		})
	}
}

// tokens returns a channel with the tokens that are issued to a pod.
func (c *cluster) tokens(name string) <-chan []byte {
	issued := make(chan []byte, 16)
	c.core.PrependReactor("create", "secrets", func(a k8stesting.Action) (bool, runtime.Object, error) {
		secret, ok := a.(k8stesting.CreateAction).GetObject().(*corev1.Secret)
		if ok && secret.Name == pod.JoinSecret(name) {
			issued <- secret.Data[pod.TokenKey]
		}
		return false, nil, nil
	})
	return issued
}
