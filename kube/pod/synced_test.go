package pod

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func tokenSecret(name, token string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: meta(name), Data: map[string][]byte{TokenKey: []byte(token)}}
}

// A secret store syncs the Secret federator-join. Its token works once, so the pod's own Secret takes precedence.
func TestSyncedTokenIsOnlyTheFirstPodsFallback(t *testing.T) {
	synced := tokenSecret("federator-join", "synced\n")
	own := tokenSecret("federator-join-federator-0", "own")
	for name, test := range map[string]struct {
		pod           string
		secrets       []runtime.Object
		token, secret string // the expected token and its Secret; empty if the pod must keep waiting
	}{
		"a new cluster":       {pod: "federator-0", secrets: []runtime.Object{synced}, token: "synced", secret: synced.Name},
		"after a lost disk":   {pod: "federator-0", secrets: []runtime.Object{synced, own}, token: "own", secret: own.Name},
		"another pod":         {pod: "federator-1", secrets: []runtime.Object{synced}},
		"before it is synced": {pod: "federator-0"},
	} {
		a, missing, err := podOf(test.pod, test.secrets...).admission(t.Context())
		if err != nil || a.Token != test.token || a.SecretName() != test.secret || (missing == "") != (test.token != "") {
			t.Errorf("%s: got %+v, waiting for %q, error %v; want the token %q from %q", name, a, missing, err, test.token, test.secret)
		}
	}
}

// Discard and Settled delete a pod's own Secret. They must keep federator-join, which a controller syncs from a secret store.
func TestSyncedSecretIsNeverDeleted(t *testing.T) {
	p := podOf("federator-0", tokenSecret("federator-join", "synced"))
	a, err := p.Admit(t.Context(), func(string) {})
	if err == nil {
		err = p.Discard(t.Context(), a)
	}
	if err == nil {
		err = p.Settled(t.Context())
	}
	if err == nil {
		_, err = p.Core.CoreV1().Secrets(testNamespace).Get(t.Context(), "federator-join", metav1.GetOptions{})
	}
	if err != nil {
		t.Fatalf("expected the Secret to outlast Admit, Discard and Settled: %v", err)
	}
}
