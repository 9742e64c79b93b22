package objectsync

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
)

const (
	// discoverEvery is how often the API server is asked for the kinds that are not watched yet.
	discoverEvery = 5 * time.Second
)

// API is the cluster's API server.
type API interface {
	kube.Link
	NewInformer(schema.GroupVersionResource) cache.SharedIndexInformer
	Resource(schema.GroupVersionResource) dynamic.NamespaceableResourceInterface
	// Served returns the resources of an API version. The list is empty if it is not installed.
	Served(context.Context, schema.GroupVersion) ([]string, error)
	// MayList reports whether RBAC allows this replica to list a resource.
	MayList(context.Context, schema.GroupVersionResource) (bool, error)
}

// ClusterAPI implements [API]. All controllers of a replica share one, and with it one informer for each resource.
type ClusterAPI struct {
	*kube.Cluster
	dynamic.Interface

	mu        sync.Mutex
	informers map[schema.GroupResource]*sharedInformer
}

// sharedInformer is run by the first of its users, who all stop together.
type sharedInformer struct {
	cache.SharedIndexInformer
	once sync.Once
}

func (i *sharedInformer) RunWithContext(ctx context.Context) {
	i.once.Do(func() { i.SharedIndexInformer.RunWithContext(ctx) })
}

// NewInformer implements [API]. The first caller chooses the version, because all versions of a kind have one schema.
func (c *ClusterAPI) NewInformer(resource schema.GroupVersionResource) cache.SharedIndexInformer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.informers == nil {
		c.informers = map[schema.GroupResource]*sharedInformer{}
	}
	key := resource.GroupResource()
	if c.informers[key] == nil {
		c.informers[key] = &sharedInformer{SharedIndexInformer: c.Cluster.NewInformer(resource)}
	}
	return c.informers[key]
}

// Served implements [API].
func (c *ClusterAPI) Served(ctx context.Context, version schema.GroupVersion) (resources []string, err error) {
	body, err := c.Core.Discovery().RESTClient().Get().AbsPath("/apis", version.Group, version.Version).SetHeader("Accept", "application/json").Do(ctx).Raw()
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list metav1.APIResourceList
	err = json.Unmarshal(body, &list)
	for _, r := range list.APIResources {
		resources = append(resources, r.Name)
	}
	return resources, err
}

// CRD returns the metadata of a CustomResourceDefinition, or nil if it is not installed.
func (c *ClusterAPI) CRD(ctx context.Context, name string) (*metav1.ObjectMeta, error) {
	body, err := c.Core.Discovery().RESTClient().Get().AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", name).
		SetHeader("Accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1").Do(ctx).Raw()
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var crd metav1.PartialObjectMetadata
	return &crd.ObjectMeta, json.Unmarshal(body, &crd)
}

// MayList implements [API].
func (c *ClusterAPI) MayList(ctx context.Context, r schema.GroupVersionResource) (bool, error) {
	review, err := c.Core.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, &authorizationv1.SelfSubjectAccessReview{
		Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: "list", Group: r.Group, Resource: r.Resource}},
	}, metav1.CreateOptions{})
	return err == nil && review.Status.Allowed, err
}

// watcher runs an informer for each kind that the API server serves. It sends no request for the
// other kinds, so a cluster without their CRDs reports no missing permission.
type watcher struct {
	api   API
	kinds []*kind
	log   *slog.Logger
	// changed is called when an object changes.
	changed func()
	// routesWanted reports whether any ServiceExport opts in to routes.
	routesWanted func() bool

	mu           sync.Mutex
	informers    map[*kind]informer
	missingSince map[*kind]time.Time
}

type informer struct {
	cache.SharedIndexInformer
	resource schema.GroupVersionResource
}

// run watches until ctx ends.
func (w *watcher) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for pending := slices.Clone(w.kinds); ; {
		served := map[schema.GroupVersion][]string{}
		pending = slices.DeleteFunc(pending, func(k *kind) bool {
			resource, ok := w.discover(ctx, k, served)
			if !ok {
				return false
			}
			i := w.api.NewInformer(resource)
			_, _ = i.AddEventHandler(kube.OnChange(w.changed)) // fails only for a stopped informer
			running.Go(func() { i.RunWithContext(ctx) })
			w.mu.Lock()
			defer w.mu.Unlock()
			w.informers[k] = informer{i, resource}
			w.log.Info("watching a kind of object", "kind", k.name, "version", resource.Version)
			return true
		})
		if len(pending) == 0 || !wait.For(ctx, discoverEvery) {
			return
		}
	}
}

// discover returns the resource of a kind, or false if it cannot be watched yet. served caches the
// API server's responses.
func (w *watcher) discover(ctx context.Context, k *kind, served map[schema.GroupVersion][]string) (schema.GroupVersionResource, bool) {
	for _, name := range k.Versions() {
		version := schema.GroupVersion{Group: k.Group(), Version: name}
		if _, asked := served[version]; !asked {
			resources, err := w.api.Served(ctx, version)
			if err != nil {
				w.setMissing(k, false)
				return schema.GroupVersionResource{}, false
			}
			served[version] = resources
		}
		resource := version.WithResource(k.Plural)
		if slices.Contains(served[version], k.Plural) {
			w.setMissing(k, false)
			return resource, w.shouldList(ctx, resource)
		}
	}
	w.setMissing(k, true)
	return schema.GroupVersionResource{}, false
}

// shouldList returns false for the Gateway API if the RBAC rules predate routes, unless a user has
// asked for routes. Listing is then denied, and federator check reports the missing permission.
func (w *watcher) shouldList(ctx context.Context, resource schema.GroupVersionResource) bool {
	if resource.Group != GatewayGroup || w.routesWanted() {
		return true
	}
	allowed, _ := w.api.MayList(ctx, resource) // a failure is retried
	return allowed
}

func (w *watcher) setMissing(k *kind, missing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, already := w.missingSince[k]
	if !missing {
		delete(w.missingSince, k)
	} else if !already {
		w.missingSince[k] = time.Now()
	}
}

func (w *watcher) informerOf(k *kind) (informer, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i, ok := w.informers[k]
	return i, ok
}

// listed reports whether the objects of all kinds have been read once, or are known not to exist. The Gateway API
// is optional. Federator's own kinds deny calls, and so are waited for even if they cannot be read.
func (w *watcher) listed(kinds []*kind) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !slices.ContainsFunc(kinds, func(k *kind) bool {
		if k.isOnlyStored() { // the catalog has them already
			return false
		}
		i, watched := w.informers[k]
		since, missing := w.missingSince[k]
		if !watched {
			return !missing || k.Group() != GatewayGroup && time.Since(since) <= kube.UninstalledAfter
		}
		_, lacking := w.api.Lacking(k.Plural)
		return !i.HasSynced() && (k.Group() != GatewayGroup || lacking == nil)
	})
}

// list returns the objects of a kind, and whether they are complete and current.
func (w *watcher) list(k *kind) (objects []*unstructured.Unstructured, current bool) {
	w.mu.Lock()
	i, watched := w.informers[k]
	missingSince, missing := w.missingSince[k]
	w.mu.Unlock()
	if !watched {
		_, outage := w.api.State()
		return nil, outage == nil && missing && time.Since(missingSince) > kube.UninstalledAfter
	}
	listed, current := kube.CompleteList(w.api, k.Plural, i.HasSynced(), i.GetStore().List)
	for _, object := range listed {
		objects = append(objects, object.(*unstructured.Unstructured))
	}
	return objects, current
}
