package kube

import (
	"context"
	"fmt"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	mcs "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned"
	mcsinformers "sigs.k8s.io/mcs-api/pkg/client/informers/externalversions"
)

// Cluster holds the clients for the local cluster, and the informers that the whole process
// shares. Request listers and add handlers before calling [Cluster.Run].
type Cluster struct {
	Core kubernetes.Interface
	MCS  mcs.Interface
	// CoreInformers and MCSInformers drop managed fields, which are unused and make up most of
	// an object's size.
	CoreInformers informers.SharedInformerFactory
	MCSInformers  mcsinformers.SharedInformerFactory

	monitor *apiMonitor
	// listWatcher makes the requests of [Cluster.NewInformer].
	listWatcher dynamic.Interface
	// targetGroups are the informers of [Cluster.WatchTargetGroups].
	targetGroups []cache.SharedIndexInformer
}

// New creates the clients and informers of a cluster. It does not contact the API server.
func New(config *rest.Config) (*Cluster, error) {
	// Built-in kinds use protobuf. The other clients keep JSON, the only encoding of custom resources.
	core := rest.CopyConfig(config)
	core.ContentType = "application/vnd.kubernetes.protobuf"
	core.AcceptContentTypes = "application/vnd.kubernetes.protobuf,application/json"
	coreClient, err := kubernetes.NewForConfig(core)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: client of %s: %w", config.Host, err)
	}
	mcsClient, err := mcs.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: client of %s: %w", config.Host, err)
	}
	c := &Cluster{Core: coreClient, MCS: mcsClient, monitor: newAPIMonitor(coreClient)}
	if err := c.openInformers(core, config); err != nil {
		return nil, fmt.Errorf("kubernetes: informers of %s: %w", config.Host, err)
	}
	return c, nil
}

// openInformers creates the informers with separate clients. Those have no request timeout,
// which would end watches, and their requests pass through retryingListWatch.
func (c *Cluster) openInformers(core, custom *rest.Config) error {
	coreClient, err := kubernetes.NewForConfig(c.monitor.listWatch.wrap(core))
	if err != nil {
		return err
	}
	mcsClient, err := mcs.NewForConfig(c.monitor.listWatch.wrap(custom))
	if err != nil {
		return err
	}
	if c.listWatcher, err = dynamic.NewForConfig(c.monitor.listWatch.wrap(custom)); err != nil {
		return err
	}
	c.CoreInformers, c.MCSInformers = Informers(coreClient, mcsClient)
	return nil
}

// NewInformer returns an informer of unstructured objects, which the caller runs. [Cluster.State]
// and [Cluster.Lacking] cover it like the shared informers. If its CRD is missing, the other informers still work.
func (c *Cluster) NewInformer(resource schema.GroupVersionResource) cache.SharedIndexInformer {
	client := c.listWatcher.Resource(resource)
	list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return client.List(ctx, o) }
	i := informer(&unstructured.Unstructured{}, 0, list, client.Watch)
	_ = i.SetTransform(strip) // fails only if the informer is already running
	return &trackedInformer{i, c.monitor.listWatch}
}

// Run runs the requested informers until done is closed.
func (c *Cluster) Run(done <-chan struct{}) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, informer := range c.targetGroups {
		running.Go(func() { informer.Run(done) })
	}
	c.CoreInformers.Start(done)
	c.MCSInformers.Start(done)
	if c.monitor != nil {
		c.monitor.run(done)
	}
	<-done
	c.CoreInformers.Shutdown()
	c.MCSInformers.Shutdown()
}

// State returns since when and why the informers' caches may be stale. The error is nil if the
// API server responds and every informer has relisted since the last outage.
func (c *Cluster) State() (since time.Time, err error) { return c.monitor.state() }

// Changed returns a channel that is closed when [Cluster.State] next changes. Call it before State.
func (c *Cluster) Changed() <-chan struct{} { return c.monitor.next() }

// Lacking returns since when and why a watched resource, such as "serviceexports", cannot be
// read although the API server responds. The error is [ErrNotInstalled] if the server does not
// serve the resource, and nil if it is readable.
func (c *Cluster) Lacking(resource string) (since time.Time, err error) {
	if c.monitor == nil {
		return time.Time{}, nil
	}
	return c.monitor.listWatch.lacking(resource)
}
