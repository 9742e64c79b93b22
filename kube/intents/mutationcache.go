package intents

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/federator/federator/internal/kube/crdsync"
)

const (
	// mutationTTL is how long a write is remembered if the informer does not show it. After
	// that, the API server must have been restored, and its state is authoritative.
	mutationTTL = 30 * time.Second
	// maxMutations is enough for all writes within mutationTTL.
	maxMutations = MostWritesPerSecond * int(mutationTTL/time.Second)
)

// object is a Kubernetes object.
type object interface {
	runtime.Object
	metav1.Object
}

// mutationCache is a typed [cache.MutationCache]: the objects of an informer, overlaid with
// the recent writes that the informer does not show yet. Only one goroutine uses it.
type mutationCache[T object] struct {
	informer cache.SharedIndexInformer
	synced   cache.InformerSynced
	overlay  cache.MutationCache
}

func newMutationCache[T object](informer cache.SharedIndexInformer) *mutationCache[T] {
	c := &mutationCache[T]{informer: informer, synced: informer.HasSynced}
	c.forget()
	return c
}

// listen calls fn whenever the informer's objects change.
func (c *mutationCache[T]) listen(fn func()) error {
	handler, err := c.informer.AddEventHandler(crdsync.OnChange(fn))
	if err == nil {
		c.synced = handler.HasSynced
	}
	return err
}

// objects returns all objects, sorted by namespace and name.
func (c *mutationCache[T]) objects() []T {
	var out []T
	for _, key := range c.informer.GetStore().ListKeys() {
		item, _, _ := c.overlay.GetByKey(key) // nil if it was deleted meanwhile
		if o, ok := item.(T); ok {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, func(a, b T) int {
		return cmp.Or(strings.Compare(a.GetNamespace(), b.GetNamespace()), strings.Compare(a.GetName(), b.GetName()))
	})
	return out
}

// forget drops the recent writes.
func (c *mutationCache[T]) forget() {
	c.overlay = cache.NewIntegerResourceVersionMutationCacheWithOptions(klog.Background(), c.informer.GetStore(),
		cache.MutationCacheOptions{TTL: mutationTTL, MaxCacheSize: maxMutations})
}

// wrote records the result of a write.
func (c *mutationCache[T]) wrote(o T) {
	// client-go panics when it compares a resource version that is not an integer.
	if _, err := strconv.ParseUint(o.GetResourceVersion(), 10, 64); err == nil {
		c.overlay.Mutation(o)
	}
}
