package imports

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/kube/othermesh"
)

// istiod ignores every EndpointSlice with the label multicluster.kubernetes.io/service-name, which the Multi-Cluster Services
// API requires. So in a cluster with Istio, each slice of an import has a copy without that label. kube-proxy counts an address
// and port only once. A headless import needs no copies, because its clients connect to the pods' addresses.

// labelMeshCopy marks such a copy. byIstio indexes the namespaces that show that the cluster has Istio.
const labelMeshCopy, byIstio = "federator.dev/copy-for", "federator.dev/istio"

func istioIndexKeys(object any) ([]string, error) {
	if namespace, ok := object.(*corev1.Namespace); ok && othermesh.ShowsIstio(namespace) {
		return []string{"istio"}, nil
	}
	return nil, nil
}

// noticeIstio plans all services again if Istio has come or gone.
func (w *Writer) noticeIstio(namespaces cache.Indexer) {
	if has := len(namespaces.ListIndexFuncValues(byIstio)) > 0; w.hasIstio.Swap(has) != has {
		w.LookAll()
	}
}

// withMeshCopies returns the layouts, each followed by that of its copy if it needs one, and the copies that are obsolete.
func (in *Input) withMeshCopies(layouts []*layout) (all []*layout, obsolete []*discoveryv1.EndpointSlice) {
	if !in.hasIstio || in.forKeptName || in.Service.Headless {
		return layouts, in.meshCopies
	}
	obsolete = slices.Clone(in.meshCopies)
	for _, l := range layouts {
		all = append(all, l)
		copied := &layout{group: l.group, name: l.name + "-istio", addrs: l.addrs, isCopy: true}
		if at := slices.IndexFunc(obsolete, func(s *discoveryv1.EndpointSlice) bool { return s.Name == copied.name }); at >= 0 {
			copied.have = obsolete[at]
			obsolete = slices.Delete(obsolete, at, at+1)
		}
		if !in.Facts.Taken[copied.name] {
			all = append(all, copied)
		}
	}
	return all, obsolete
}
