// Package kubefeed gives a cluster's objects of the Gateway API, its EdgePolicies, namespaces and CA certificates to
// a [compile.Source]. The replicas and the ingress controller each have a feed.
package kubefeed

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
)

const (
	// AuthoritiesKey is the key of a ConfigMap that has CA certificates.
	AuthoritiesKey = "ca.crt"
	// uninstalledAfter is how long a kind must be missing at the start. An API server that is starting may not serve it yet.
	uninstalledAfter = 3 * time.Second
	// complainEvery is how often a feed that is not ready says what it waits for.
	complainEvery = 30 * time.Second
)

// API is the part of [kube.Cluster] that a feed needs. Its informers wait for a CRD that is missing.
type API interface {
	NewInformer(schema.GroupVersionResource) cache.SharedIndexInformer
	Lacking(resource string) (since time.Time, err error)
	State() (since time.Time, err error)
}

// Change is a new version of an object, or its deletion.
type Change struct {
	Key     compile.Key
	Deleted bool
	// Secrets are those that the version names, and for which it may wait.
	Secrets []traffic.Name
	// Apply gives it to the source.
	Apply func()
}

// Config holds the dependencies of a [Feed].
type Config struct {
	API     API
	Kinds   []Kind
	Cluster string
	Source  *compile.Source
	// Namespaces and ConfigMaps are run by the caller.
	Namespaces, ConfigMaps cache.SharedIndexInformer
	// Admit, if set, decides when a change is applied.
	Admit func(Change)
	// Changed is called after each event of an object of Kinds, also if only its status has changed.
	Changed func(compile.Key)
	Log     *slog.Logger
}

// Feed follows a cluster.
type Feed struct {
	Config
	informers map[traffic.Kind]cache.SharedIndexInformer
	awaited   []awaited

	mu      sync.Mutex
	applied map[compile.Key]generation
}

// awaited is something without which the source would be incomplete.
type awaited struct {
	what string
	done func() bool
}

// New returns a feed. It does not contact the API server.
func New(c Config) (*Feed, error) {
	f := &Feed{Config: c, informers: map[traffic.Kind]cache.SharedIndexInformer{}, applied: map[compile.Key]generation{}}
	if f.Admit == nil {
		f.Admit = func(c Change) { c.Apply() }
	}
	for _, k := range c.Kinds {
		f.informers[k.Name] = c.API.NewInformer(k.Resource)
		registration, err := f.informers[k.Name].AddEventHandler(f.objectHandler(k))
		if err != nil {
			return nil, err
		}
		f.Expect(k.Resource.Resource, func() bool { return registration.HasSynced() || f.uninstalled(k) })
	}
	return f, errors.Join(Follow(f, "namespaces", c.Namespaces, f.setNamespace), Follow(f, "configmaps", c.ConfigMaps, f.setConfigMap))
}

// uninstalled is never true for EdgePolicy, because routes would be public without their policies.
func (f *Feed) uninstalled(k Kind) bool {
	since, err := f.API.Lacking(k.Resource.Resource)
	return k.Resource.Group == gateway.GroupName && errors.Is(err, kube.ErrNotInstalled) && time.Since(since) > uninstalledAfter
}

// PoliciesAreStale reports whether the cluster may have EdgePolicies that the feed cannot see at the moment.
func (f *Feed) PoliciesAreStale() bool {
	_, outage := f.API.State()
	_, unreadable := f.API.Lacking(edgepolicy.Plural)
	return outage != nil || unreadable != nil
}

// Expect adds a condition to [Feed.Await].
func (f *Feed) Expect(what string, done func() bool) {
	f.awaited = append(f.awaited, awaited{what, done})
}

// Follow calls set for each event of an informer, with nil for a deletion. [Feed.Await] waits for its first list.
func Follow[T any](f *Feed, resource string, informer cache.SharedIndexInformer, set func(traffic.Name, *T)) error {
	put := func(object any) { set(nameOf(object), object.(*T)) }
	registration, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    put,
		UpdateFunc: func(_, next any) { put(next) },
		DeleteFunc: func(object any) { set(nameOf(object), nil) },
	})
	if err == nil {
		f.Expect(resource, registration.HasSynced)
	}
	return err
}

func nameOf(object any) traffic.Name {
	name, _ := cache.DeletionHandlingObjectToName(object) // an informer has only objects with names
	return traffic.Name(name)
}

// Object returns the latest version of an object, or nil. The caller must not change it.
func (f *Feed) Object(key compile.Key) *unstructured.Unstructured {
	informer := f.informers[key.Kind]
	if informer == nil {
		return nil
	}
	found, _, _ := informer.GetStore().GetByKey(cache.ObjectName(key.Name).String()) // a cache does not fail
	object, _ := found.(*unstructured.Unstructured)
	return object
}

// Keys returns the objects of a kind.
func (f *Feed) Keys(kind traffic.Kind) (keys []compile.Key) {
	for _, object := range f.informers[kind].GetStore().List() {
		keys = append(keys, compile.Key{Kind: kind, Name: nameOf(object)})
	}
	return keys
}

// Run runs the informers of [Config.Kinds] until ctx ends.
func (f *Feed) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, informer := range f.informers {
		running.Go(func() { informer.RunWithContext(ctx) })
	}
	running.Wait()
}

// Await waits until the source has everything once. It returns false if ctx ends first.
func (f *Feed) Await(ctx context.Context) bool {
	complained := time.Now()
	for _, a := range f.awaited {
		for !a.done() {
			if !wait.For(ctx, 20*time.Millisecond) {
				return false
			}
			if time.Since(complained) > complainEvery {
				complained = time.Now()
				f.Log.Warn("Gateways are not served until the cluster has been read; run federator check --context CLUSTER", "waiting_for", a.what)
			}
		}
	}
	return true
}

// InEffect reports whether the source has this generation of an object.
func (f *Feed) InEffect(key compile.Key, object *unstructured.Unstructured) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied[key] == generationOf(object)
}

// generation identifies one version of an object's spec.
type generation struct {
	uid    types.UID
	number int64
}

func generationOf(object *unstructured.Unstructured) generation {
	return generation{object.GetUID(), object.GetGeneration()}
}

func (f *Feed) objectHandler(k Kind) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(object any) { f.set(k, nil, object.(*unstructured.Unstructured)) },
		UpdateFunc: func(before, after any) {
			old := before.(*unstructured.Unstructured)
			next := after.(*unstructured.Unstructured)
			// The generation alone would do, unless etcd has been restored.
			if generationOf(old) == generationOf(next) && reflect.DeepEqual(old.Object["spec"], next.Object["spec"]) {
				f.Changed(compile.Key{Kind: k.Name, Name: nameOf(next)})
			} else {
				f.set(k, old, next)
			}
		},
		DeleteFunc: func(object any) { f.remove(compile.Key{Kind: k.Name, Name: nameOf(object)}) },
	}
}

// set passes on a version of an object. old is nil for the first one.
func (f *Feed) set(k Kind, old, object *unstructured.Unstructured) {
	key := compile.Key{Kind: k.Name, Name: nameOf(object)}
	if k.object == nil {
		policy, secrets := readPolicy(f.Cluster, object)
		if old == nil || !onlyKeySourcesDiffer(old, object) {
			secrets = nil // its routes would be public while it waits
		}
		f.apply(key, generationOf(object), secrets, func() { f.Source.SetPolicy(policy) })
		return
	}
	typed, unknown := k.read(object)
	secrets := namedSecrets(typed)
	if len(unknown) > 0 {
		if k.Name == traffic.ReferenceGrant { // it has no status
			f.Log.Warn("a ReferenceGrant permits nothing", "object", key.Name, "error", unknown.Err())
		}
		typed = compile.PartlyRead{Object: typed, Unknown: unknown}
		secrets = nil // its earlier version must not go on serving while it waits
	}
	f.apply(key, generationOf(object), secrets, func() { f.Source.Set(typed) })
}

func (f *Feed) remove(key compile.Key) {
	f.apply(key, generation{}, nil, func() { f.Source.Delete(key) })
}

// apply changes the source when [Config.Admit] allows it.
func (f *Feed) apply(key compile.Key, next generation, secrets []traffic.Name, change func()) {
	deleted := next == generation{}
	f.Admit(Change{Key: key, Deleted: deleted, Secrets: secrets, Apply: func() {
		change()
		f.mu.Lock()
		f.applied[key] = next
		if deleted {
			delete(f.applied, key)
		}
		f.mu.Unlock()
		f.Changed(key)
	}})
}

func (f *Feed) setNamespace(name traffic.Name, namespace *corev1.Namespace) {
	if namespace == nil {
		f.Source.SetNamespace(name.Name, nil)
	} else {
		f.Source.SetNamespace(name.Name, namespace.Labels)
	}
}

func (f *Feed) setConfigMap(name traffic.Name, config *corev1.ConfigMap) {
	if config == nil {
		f.Source.SetConfigMap(name, nil)
	} else {
		f.Source.SetConfigMap(name, new(config.Data[AuthoritiesKey]))
	}
}
