package replica

import (
	"crypto/x509"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/mesh/inject"
)

// If all replicas fail just before a renewal, sidecars and gateways must keep a valid certificate for 12 hours. Other pods get short
// ones.
func TestSidecarsAndGatewaysOutlastTheReplicasByTwelveHours(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		standby := west.admitInto(t, "us-west-2", "b")
		leafOf := func(chain [][]byte, err error) *x509.Certificate {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			leaf, err := identity.ParseCertificate(chain[0])
			if err != nil {
				t.Fatal(err)
			}
			return leaf
		}
		expectLifetime := func(who string, leaf *x509.Certificate, wantLongLived bool) {
			t.Helper()
			const noJitter = 0 // gives the latest time of the renewal
			left := leaf.NotAfter.Sub(identity.RenewAt(leaf, noJitter))
			if isLong := left >= 12*time.Hour; isLong != wantLongLived {
				t.Errorf("%s: %s are left when the certificate is renewed; want at least 12h: %t", who, left, wantLongLived)
			}
		}
		for name, replica := range map[string]*agent{"a voter": west, "a standby": standby} {
			for _, injected := range []bool{true, false} {
				pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-0"}}
				if injected {
					pod, _ = inject.Pod(pod, inject.Settings{}) // an empty pod has no conflicts
				}
				admission := (&apiServer{pods: []runtime.Object{pod}}).attachTo(replica)
				admission.Sidecars.Enabled = true
				answer, err := admission.IssueSVID(t.Context(), newSVIDRequest(t, validPodToken, identity.ID{}))
				expectLifetime(name, leafOf(answer.GetSvidChain(), err), injected)
			}
		}
		// The gateways' service account gets a long-lived certificate only in federator's own namespace.
		const noSidecarLifetime = 0
		ca, _ := west.certs.Signer()
		for namespace, wantLongLived := range map[string]bool{"federator-system": true, "shop": false} {
			id := identity.WorkloadID("test.example", namespace, catalog.GatewayAccount)
			request := newSVIDRequest(t, "", identity.ID{}).Request
			expectLifetime("a gateway in "+namespace, leafOf(west.certs.SignWorkload(ca, id, request, noSidecarLifetime)), wantLongLived)
		}

		// A standby also serves xDS and the injection webhook, so its own certificate needs both DNS names.
		names := []string{"federator-peers.federator-system.svc", inject.ServerName("federator-system")}
		csr, err := standby.keys.Source.Request(identity.ID{}, names, nil)
		if err != nil {
			t.Fatal(err)
		}
		if leaf := leafOf(standby.certs.Certify(t.Context(), csr)); !slices.Equal(leaf.DNSNames, names) {
			t.Errorf("a standby cannot serve the webhook: its certificate has the names %v", leaf.DNSNames)
		}
	})
}
