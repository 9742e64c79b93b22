package podsigner

import (
	"context"
	"errors"
	"fmt"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/peering/svid"
)

// The signer and its ClusterTrustBundle have the same names in every cluster, so that one pod
// template works everywhere.
const (
	Name       = "federator.dev/svid"
	BundleName = "federator.dev:svid:roots"
)

const keyType = "ECDSAP256"

// Sources returns the sources of a projected volume with the same files as "federator svid"
// writes.
func Sources() []corev1.VolumeProjection {
	return []corev1.VolumeProjection{
		{PodCertificate: &corev1.PodCertificateProjection{SignerName: Name, KeyType: keyType, KeyPath: svid.KeyFile, CertificateChainPath: svid.CertificateFile}},
		// A kubelet caches a bundle that is selected by name for five minutes.
		{ClusterTrustBundle: &corev1.ClusterTrustBundleProjection{SignerName: new(Name), LabelSelector: &metav1.LabelSelector{}, Path: svid.BundleFile}},
	}
}

// AskedBy reports whether a pod has a volume with a certificate of this signer.
func AskedBy(pod *corev1.PodSpec) bool {
	for _, v := range pod.Volumes {
		for i := 0; v.Projected != nil && i < len(v.Projected.Sources); i++ {
			if c := v.Projected.Sources[i].PodCertificate; c != nil && c.SignerName == Name {
				return true
			}
		}
	}
	return false
}

// ErrUnsupported means that a cluster lacks pod certificates or cluster trust bundles.
var ErrUnsupported = errors.New("the cluster does not support pod certificates")

// API has the newest versions in which a cluster serves the two kinds. They are stable since
// Kubernetes 1.37, and have the same fields behind the feature gates of 1.34 and later.
type API struct{ Requests, Bundles schema.GroupVersionResource }

// Discover asks the API server which versions it serves. This requires no permission.
func Discover(ctx context.Context, core kubernetes.Interface) (API, error) {
	var api API
	wanted := map[string]*schema.GroupVersionResource{"podcertificaterequests": &api.Requests, "clustertrustbundles": &api.Bundles}
	for _, version := range []string{"v1", "v1beta1", "v1alpha1"} {
		var served metav1.APIResourceList
		err := core.Discovery().RESTClient().Get().AbsPath("/apis", certificatesv1.GroupName, version).Do(ctx).Into(&served)
		if err != nil && !apierrors.IsNotFound(err) {
			return api, fmt.Errorf("check whether the cluster supports pod certificates: %w", err)
		}
		for _, r := range served.APIResources {
			if kind := wanted[r.Name]; kind != nil {
				*kind = schema.GroupVersionResource{Group: certificatesv1.GroupName, Version: version, Resource: r.Name}
				delete(wanted, r.Name)
			}
		}
		if len(wanted) == 0 {
			return api, nil
		}
	}
	return api, ErrUnsupported
}
