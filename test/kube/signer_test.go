//go:build e2e && linux

package kube_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/kube/podsigner"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// ofSigner reports whether a rule is needed only in clusters with pod certificates.
func ofSigner(r rbacv1.PolicyRule) bool {
	return r.APIGroups[0] == "certificates.k8s.io" || r.Resources[0] == "pods"
}

// signer is a cluster with pod certificates, in which the test makes the kubelet's requests.
type signer struct {
	*site
	api podsigner.API
	pod *corev1.Pod
}

func TestTheSignerOfPodCertificates(t *testing.T) {
	controlplane.NeedPodCertificates(t)
	s := signer{site: sitesOf(t, controlplane.Options{Clusters: []string{"us-west"}, PodCertificates: true})["us-west"]}
	var err error
	s.api, err = podsigner.Discover(t.Context(), s.Clients.Core)
	must.OK(t, err)
	s.kubectl("create", "-f", s.fleet.Write("node.yaml", "{apiVersion: v1, kind: Node, metadata: {name: one}}"))
	s.pod, err = s.Clients.Core.CoreV1().Pods("shop").Create(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "web-0"}, Spec: corev1.PodSpec{
		ServiceAccountName: "web", NodeName: "one", Containers: []corev1.Container{{Name: "c", Image: "none"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		Volumes: []corev1.Volume{{Name: "svid", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: podsigner.Sources()}}}},
	}}, metav1.CreateOptions{})
	must.OK(t, err)

	s.answers(s.request("web", elliptic.P256()), webID)
	s.answers(s.request("web", elliptic.P384()), "UnsupportedKeyType")
	s.answers(s.request("default", elliptic.P256()), "PodMismatch")
	meshPointsServicesAtEnvoy(s.site)
	s.keepsTheBundle()
	s.namesMissingRights()
	s.needsOneVoter()
}

// needsOneVoter leaves the region without a leader, and the cluster without its writer.
func (s signer) needsOneVoter() {
	second := s.fleet.Join(s.replica, s.Name, "second")
	s.fleet.Join(s.replica, s.Name, "third")
	s.fleet.Voters(s.Name)
	s.replica.Kill()
	second.Kill()
	s.answers(s.request("web", elliptic.P256()), webID)
}

// request asks for a certificate of an hour, and returns the name of the request.
func (s signer) request(account string, curve elliptic.Curve) string {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	must.OK(s.t, err)
	spec := map[string]any{
		"signerName": podsigner.Name, "podName": s.pod.Name, "podUID": s.pod.UID, "serviceAccountName": account, "serviceAccountUID": "a",
		"nodeName": s.pod.Spec.NodeName, "nodeUID": "n", "maxExpirationSeconds": 3600,
	}
	sum := sha256.Sum256([]byte(s.pod.UID))
	if s.api.Requests.Version == "v1alpha1" {
		spec["proofOfPossession"], _ = ecdsa.SignASN1(rand.Reader, key, sum[:])
		spec["pkixPublicKey"], _ = identity.MarshalPublic(key.Public())
	} else {
		spec["stubPKCS10Request"], _ = identity.NewRequest(key, identity.ID{}, nil, nil)
	}
	made, err := s.Dynamic.Resource(s.api.Requests).Namespace("shop").Create(s.t.Context(), &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": s.api.Requests.GroupVersion().String(), "kind": "PodCertificateRequest", "metadata": map[string]any{"generateName": "r-"}, "spec": spec,
	}}, metav1.CreateOptions{})
	must.OK(s.t, err)
	return made.GetName()
}

func (s signer) answers(request, want string) {
	s.t.Helper()
	s.fleet.Until(late, "the answer "+want, func() error {
		found, err := s.Dynamic.Resource(s.api.Requests).Namespace("shop").Get(s.t.Context(), request, metav1.GetOptions{})
		if err == nil && !strings.Contains(fmt.Sprint(found.Object["status"]), want) {
			err = fmt.Errorf("found %v", found.Object["status"])
		}
		return err
	})
}

// bundle waits until it holds the pinned root, the spare and nothing else.
func (s signer) bundle() (found *unstructured.Unstructured) {
	s.t.Helper()
	s.fleet.Until(late, "the root in the bundle", func() (err error) {
		if found, err = s.Dynamic.Resource(s.api.Bundles).Get(s.t.Context(), podsigner.BundleName, metav1.GetOptions{}); err != nil {
			return err
		}
		text, _, _ := unstructured.NestedString(found.Object, "spec", "trustBundle")
		var held []string
		for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
			root, err := identity.ParseCertificate(block.Bytes)
			must.OK(s.t, err)
			held = append(held, identity.CertKeyID(root).String())
		}
		pinned := slices.Sorted(strings.SplitSeq(s.trust()["FEDERATOR_PINS"], ","))
		if slices.Sort(held); len(held) != 2 || !slices.Equal(held, pinned) {
			return errors.New(text)
		}
		return nil
	})
	return found
}

func (s signer) keepsTheBundle() {
	bundles := s.Dynamic.Resource(s.api.Bundles)
	other, err := identity.NewRoot(fleet.TrustDomain, time.Now())
	must.OK(s.t, err)
	changed := s.bundle()
	changed.Object["spec"].(map[string]any)["trustBundle"] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate.Raw}))
	_, err = bundles.Update(s.t.Context(), changed, metav1.UpdateOptions{})
	must.OK(s.t, err)
	s.bundle()
	must.OK(s.t, bundles.Delete(s.t.Context(), podsigner.BundleName, metav1.DeleteOptions{}))
	s.bundle()
}

// namesMissingRights takes the signer's rights away, and gives them back in the order in which it
// needs them. The request stays open through all of it.
func (s signer) namesMissingRights() {
	g := &grants{testbed: &testbed{Fleet: s.fleet, world: s.world}, region: s.Name}
	right := func(verb, resource, only string) privilege {
		return privilege{everywhereRole, verb, resource, "certificates.k8s.io", only}
	}
	const bundles = "clustertrustbundles"
	taken := []privilege{
		right("watch", "podcertificaterequests", ""), // every service account may watch bundles
		{object: everywhereRole, verb: "get", resource: "pods"}, right("patch", bundles, podsigner.BundleName),
		right("update", "podcertificaterequests/status", ""), right("create", bundles, podsigner.BundleName),
		right("sign", "signers", podsigner.Name), right("attest", "signers", podsigner.Name),
	}
	s.replica.Stop()
	g.take(taken...)
	must.OK(s.t, s.Dynamic.Resource(s.api.Bundles).Delete(s.t.Context(), podsigner.BundleName, metav1.DeleteOptions{}))
	request := s.request("web", elliptic.P256())
	s.replica.Start()
	for i, one := range taken {
		g.take(taken[i:]...)
		s.fleet.Until(naming, "check to name "+one.String(), func() error {
			found, err := problems(s.replica)
			output := strings.NewReplacer(`"`, "", " resource ", " ", " for signer", " signers").Replace(fmt.Sprint(found["kubernetes-rights"], found["pods-unsigned"]))
			if !strings.Contains(output, one.verb+" "+one.resource) {
				return fmt.Errorf("found %s, %v", output, err)
			}
			return nil
		})
	}
	g.take()
	s.answers(request, webID)
	s.fleet.Until(naming, "check to be content", func() error {
		found, err := problems(s.replica)
		if len(found["pods-unsigned"]) > 0 {
			return fmt.Errorf("found %v", found)
		}
		return err
	})
}
