package podsigner

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/identity"
)

// request is a PodCertificateRequest of any version.
type request struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		certificatesv1.PodCertificateRequestSpec `json:",inline"`
		// PKIXPublicKey is what kubelets of 1.34 and 1.35 send in place of a CSR.
		PKIXPublicKey []byte `json:"pkixPublicKey"`
	} `json:"spec"`
}

// denial is final: the pod does not start.
type denial struct{ reason, message string }

// validate checks the request against its pod, which is nil if it does not exist, and returns what
// to sign. The API server makes this check only for requests from kubelets, not for other
// clients that may create one.
func (r *request) validate(pod *corev1.Pod) (identity.WorkloadRequest, *denial) {
	deny := func(reason, format string, args ...any) (identity.WorkloadRequest, *denial) {
		return identity.WorkloadRequest{}, &denial{reason, fmt.Sprintf(format, args...)}
	}
	const mismatch = "PodMismatch"
	spec, key := &r.Spec, r.key()
	switch {
	case key == nil:
		return deny(certificatesv1.PodCertificateRequestConditionUnsupportedKeyType, "expected an ECDSA P-256 key; set keyType: %s in the volume", keyType)
	case len(spec.UnverifiedUserAnnotations) > 0:
		return deny(certificatesv1.PodCertificateRequestConditionInvalidUserConfig, "expected no userAnnotations, found %.100q; remove them from the volume", slices.Sorted(maps.Keys(spec.UnverifiedUserAnnotations))[0])
	case pod == nil || pod.UID != spec.PodUID:
		return deny(mismatch, "expected a pod %s with the UID %s, found none", spec.PodName, spec.PodUID)
	case pod.Spec.ServiceAccountName != spec.ServiceAccountName:
		return deny(mismatch, "expected a pod of the service account %s, found one of %q", spec.ServiceAccountName, pod.Spec.ServiceAccountName)
	case pod.Spec.NodeName != string(spec.NodeName):
		return deny(mismatch, "expected a pod on the node %s, found one on %q", spec.NodeName, pod.Spec.NodeName)
	case !AskedBy(&pod.Spec):
		return deny(mismatch, "expected a pod with a volume of the signer %s, found one without", Name)
	case pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed:
		return deny(mismatch, "expected a pending or running pod, found one that has terminated")
	}
	ttl := identity.PodTTL
	if most := spec.MaxExpirationSeconds; most != nil {
		ttl = min(ttl, time.Duration(*most)*time.Second)
	}
	return identity.WorkloadRequest{Namespace: r.Namespace, ServiceAccount: spec.ServiceAccountName, PublicKey: key, TTL: ttl}, nil
}

// key returns the request's public key, or nil unless it is P-256. The API server has verified
// proof of possession.
func (r *request) key() *ecdsa.PublicKey {
	key, _ := x509.ParsePKIXPublicKey(r.Spec.PKIXPublicKey)
	if csr, err := x509.ParseCertificateRequest(r.Spec.StubPKCS10Request); err == nil {
		key = csr.PublicKey
	}
	if ec, ok := key.(*ecdsa.PublicKey); ok && ec.Curve == elliptic.P256() {
		return ec
	}
	return nil
}

func (d *denial) status(now time.Time) *certificatesv1.PodCertificateRequestStatus {
	return &certificatesv1.PodCertificateRequestStatus{Conditions: condition(certificatesv1.PodCertificateRequestConditionTypeDenied, d.reason, d.message, now)}
}

// issued is the answer with a certificate; jitter is in [0, 1).
func issued(leaf *x509.Certificate, above [][]byte, now time.Time, jitter float64) *certificatesv1.PodCertificateRequestStatus {
	message := fmt.Sprintf("%s, serial %s, until %s", leaf.URIs[0], identity.Serial(leaf), leaf.NotAfter.Format(time.RFC3339))
	return &certificatesv1.PodCertificateRequestStatus{
		Conditions:       condition(certificatesv1.PodCertificateRequestConditionTypeIssued, "Signed", message, now),
		CertificateChain: string(identity.PEM(append([][]byte{leaf.Raw}, above...)...)),
		NotBefore:        &metav1.Time{Time: leaf.NotBefore},
		BeginRefreshAt:   &metav1.Time{Time: identity.RenewAt(leaf, jitter)},
		NotAfter:         &metav1.Time{Time: leaf.NotAfter},
	}
}

func condition(kind, reason, message string, now time.Time) []metav1.Condition {
	return []metav1.Condition{{Type: kind, Status: metav1.ConditionTrue, Reason: reason, Message: message, LastTransitionTime: metav1.NewTime(now)}}
}
