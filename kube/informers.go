package kube

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	mcs "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned"
	mcsinformers "sigs.k8s.io/mcs-api/pkg/client/informers/externalversions"
)

// Informers returns informer factories for the clients, which may be fakes. The informers list and then watch, and use no
// streaming lists: after an outage, the start of its watch shows that an informer has listed again. The ServiceExport and
// ServiceImport informers are registered immediately.
func Informers(core kubernetes.Interface, mcsClient mcs.Interface) (informers.SharedInformerFactory, mcsinformers.SharedInformerFactory) {
	coreFactory := informers.NewSharedInformerFactoryWithOptions(noWatchList{core}, 0, informers.WithTransform(strip))
	mcsFactory := mcsinformers.NewSharedInformerFactoryWithOptions(mcsClient, 0, mcsinformers.WithTransform(strip))
	// The generated informers of this API cannot be cancelled during a request, and cannot opt
	// out of streaming lists. Registering replacements first makes the factory use those.
	mcsFactory.InformerFor(&v1beta1.ServiceExport{}, func(client mcs.Interface, resync time.Duration) cache.SharedIndexInformer {
		return informer(&v1beta1.ServiceExport{}, resync,
			func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return client.MulticlusterV1beta1().ServiceExports(metav1.NamespaceAll).List(ctx, o)
			},
			func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				return client.MulticlusterV1beta1().ServiceExports(metav1.NamespaceAll).Watch(ctx, o)
			})
	})
	mcsFactory.InformerFor(&v1beta1.ServiceImport{}, func(client mcs.Interface, resync time.Duration) cache.SharedIndexInformer {
		return informer(&v1beta1.ServiceImport{}, resync,
			func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return client.MulticlusterV1beta1().ServiceImports(metav1.NamespaceAll).List(ctx, o)
			},
			func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				return client.MulticlusterV1beta1().ServiceImports(metav1.NamespaceAll).Watch(ctx, o)
			})
	})
	return coreFactory, mcsFactory
}

func informer(example runtime.Object, resync time.Duration,
	list cache.ListWithContextFunc, watches cache.WatchFuncWithContext) cache.SharedIndexInformer {
	lw := &cache.ListWatch{ListWithContextFunc: list, WatchFuncWithContext: watches}
	return cache.NewSharedIndexInformer(cache.ToListWatcherWithWatchListSemantics(lw, noWatchList{}), example, resync,
		cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
}

// noWatchList is a client that opts out of streaming lists.
type noWatchList struct{ kubernetes.Interface }

// IsWatchListSemanticsUnSupported tells client-go not to use streaming lists.
func (noWatchList) IsWatchListSemanticsUnSupported() bool { return true }
