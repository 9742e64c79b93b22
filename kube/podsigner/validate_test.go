package podsigner

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// ofAKubelet is a request as a kubelet makes it, and its pod.
func ofAKubelet() (*request, *corev1.Pod) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{ServiceAccountName: "web", NodeName: "n", Volumes: []corev1.Volume{
		{}, {VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: Sources()}}},
	}}}
	r := &request{}
	pod.UID, r.Spec.PodUID = "u", "u"
	r.Namespace, r.Spec.PodName, r.Spec.ServiceAccountName, r.Spec.NodeName = "shop", "web-0", "web", "n"
	r.Spec.StubPKCS10Request = must.Get(identity.NewRequest(must.Get(identity.NewKey()), identity.ID{}, nil, nil))
	return r, pod
}

func TestOnlyARequestThatFitsItsPodIsSigned(t *testing.T) {
	key, p384 := must.Get(identity.NewKey()), must.Get(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	for name, tt := range map[string]struct {
		change func(*request, *corev1.Pod)
		denied string
	}{
		"as it is": {func(*request, *corev1.Pod) {}, ""},
		"a bare key": {func(r *request, _ *corev1.Pod) {
			r.Spec.StubPKCS10Request, r.Spec.PKIXPublicKey = nil, must.Get(identity.MarshalPublic(key.Public()))
		}, ""},
		"names in the CSR, which do not count": {func(r *request, _ *corev1.Pod) {
			r.Spec.StubPKCS10Request = must.Get(identity.NewRequest(key, identity.WorkloadID("acme.example", "bank", "vault"), nil, nil))
		}, ""},
		"another curve": {func(r *request, _ *corev1.Pod) {
			r.Spec.StubPKCS10Request = must.Get(identity.NewRequest(p384, identity.ID{}, nil, nil))
		}, "UnsupportedKeyType"},
		"no key":          {func(r *request, _ *corev1.Pod) { r.Spec.StubPKCS10Request = []byte("x") }, "keyType: ECDSAP256"},
		"annotations":     {func(r *request, _ *corev1.Pod) { r.Spec.UnverifiedUserAnnotations = map[string]string{"a.b/c": ""} }, `found "a.b/c"`},
		"a later pod":     {func(_ *request, p *corev1.Pod) { p.UID = "v" }, "the UID u"},
		"another account": {func(r *request, _ *corev1.Pod) { r.Spec.ServiceAccountName = "admin" }, `found one of "web"`},
		"another node":    {func(r *request, _ *corev1.Pod) { r.Spec.NodeName = "m" }, `found one on "n"`},
		"another signer": {func(_ *request, p *corev1.Pod) {
			p.Spec.Volumes[1].Projected.Sources[0].PodCertificate.SignerName = "a.b/c"
		}, "found one without"},
		"a finished pod": {func(_ *request, p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }, "has terminated"},
	} {
		r, pod := ofAKubelet()
		tt.change(r, pod)
		wanted, d := r.validate(pod)
		if (d == nil) != (tt.denied == "") || d != nil && !strings.Contains(d.reason+d.message, tt.denied) {
			t.Errorf("%s: expected the denial %q, found %v", name, tt.denied, d)
		}
		if d == nil && (wanted.Namespace != "shop" || wanted.ServiceAccount != "web") {
			t.Errorf("%s: expected shop/web, found %+v", name, wanted)
		}
		if _, d := r.validate(nil); d == nil {
			t.Errorf("%s: expected a denial without the pod", name)
		}
	}
}

func TestTimesKeepTheRulesOfTheAPIServer(t *testing.T) {
	founded := time.Date(2026, 1, 1, 0, 0, 0, 5e8, time.UTC)
	root, key := must.Get(identity.NewRoot("acme.example", founded)), must.Get(identity.NewKey())
	cert := must.Get(root.SignIntermediate("west", 1, key.Public(), identity.IntermediateTTL, founded))
	ca := must.Get(identity.OpenIntermediate(cert.Raw, root.Certificate.Raw, must.Get(identity.MarshalKey(key))))
	for _, tt := range []struct {
		now   time.Time
		most  int32
		lives time.Duration // 0: it is not signed
	}{
		{founded, 3600, time.Hour},
		{founded, 86400, 8 * time.Hour},
		{cert.NotAfter.Add(-58 * time.Minute), 86400, time.Hour},
		{cert.NotAfter.Add(-57 * time.Minute), 86400, 0},
	} {
		r, pod := ofAKubelet()
		r.Spec.MaxExpirationSeconds = &tt.most
		wanted, _ := r.validate(pod)
		chain, err := ca.SignPod(wanted, tt.now)
		if (err != nil) != (tt.lives == 0) {
			t.Fatalf("%+v: found %v", tt, err)
		}
		for jitter := 0.0; err == nil && jitter < 1; jitter += 0.99 {
			s := issued(must.Get(identity.ParseCertificate(chain[0])), chain[1:2], tt.now, jitter)
			before, after := s.BeginRefreshAt.Sub(s.NotBefore.Time), s.NotAfter.Sub(s.BeginRefreshAt.Time)
			if before+after != tt.lives || min(before, after) < 10*time.Minute || tt.now.Sub(s.NotBefore.Time) > 3*time.Minute {
				t.Errorf("%+v: found from %v, %v until the renewal and %v after it", tt, s.NotBefore, before, after)
			}
		}
	}
}
