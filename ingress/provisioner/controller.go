// Package provisioner is the part of ingress that needs strong permissions, and so runs apart from the replicas.
// It gives each Gateway a Deployment and a Service, and reports to the replicas the Secrets that Gateways may use.
//
// It trusts only the API server: it reads the Gateways, ListenerSets, ReferenceGrants and EdgePolicies itself, and has
// a compiler of its own for them.
package provisioner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/internal/wait"
)

const (
	// TrustConfigMap is where the replicas publish the variables with which pods find and verify them.
	TrustConfigMap = "federator-gateway-trust"
	// replicaAccount is the service account of the replicas.
	replicaAccount = "federator"

	// debounce is how long changes are batched, at least. idleFactor limits the share of a core that the passes take.
	debounce, idleFactor = 20 * time.Millisecond, 4
)

// Config holds the dependencies of a [Controller].
type Config struct {
	API kubefeed.API
	// Core and Dynamic make single requests. Watches and Metadata have no time limit.
	Core, Watches kubernetes.Interface
	Dynamic       dynamic.Interface
	Metadata      metadata.Interface
	// Namespace is that of the replicas.
	Namespace, Cluster string
	// Image and EnvoyImage run in the pods of Gateways.
	Image, EnvoyImage string
	// OpenShift leaves the user IDs of those pods to the cluster.
	OpenShift bool
	Report    Report
	Log       *slog.Logger
}

// Report is [secretreport.Server].
type Report interface {
	SetSecrets(map[traffic.Name]*compile.Secret)
	SetStates(map[compile.Key]*secretreport.State)
}

// Controller follows one cluster.
type Controller struct {
	Config
	store  *compile.Store
	source *compile.Source
	feed   *kubefeed.Feed

	all, own       informers.SharedInformerFactory
	secretVersions cache.SharedIndexInformer
	secrets        *secretReader
	provisioner    *provisioner

	wakeSecrets, wakeGateways chan struct{}
}

// New returns a controller. It does not contact the API server.
func New(config Config) (*Controller, error) {
	c := &Controller{Config: config, wakeSecrets: make(chan struct{}, 1), wakeGateways: make(chan struct{}, 1)}
	c.store = compile.New(compile.Config{Cluster: c.Cluster})
	c.source = c.store.Cluster()
	c.all = informers.NewSharedInformerFactoryWithOptions(c.Watches, 0, informers.WithTransform(shrink))
	c.own = informers.NewSharedInformerFactoryWithOptions(c.Watches, 0, informers.WithTransform(shrink),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = ingress.ManagedByLabel + "=" + ingress.ComponentName }))
	secrets := corev1.SchemeGroupVersion.WithResource("secrets")
	c.secretVersions = metadatainformer.NewFilteredMetadataInformer(c.Metadata, secrets, metav1.NamespaceAll, 0, nil, nil).Informer()
	c.secrets = &secretReader{Controller: c, versions: c.secretVersions.GetStore(), read: map[traffic.Name]readSecret{}}
	configMaps := c.all.Core().V1().ConfigMaps().Informer()
	p := newProvisioner(c, c.own, configMaps)
	c.provisioner = p

	var err error
	c.feed, err = kubefeed.New(kubefeed.Config{
		API: c.API, Kinds: kubefeed.GatewayKinds(), Cluster: c.Cluster, Source: c.source, Log: c.Log,
		Namespaces: c.all.Core().V1().Namespaces().Informer(), ConfigMaps: configMaps,
		Changed: func(compile.Key) { wait.Wake(c.wakeGateways) },
	})
	if err != nil {
		return nil, err
	}
	return c, errors.Join(
		c.secretVersions.SetTransform(shrink),
		wakeOn[metav1.PartialObjectMetadata](c.feed, "secrets", c.secretVersions, c.wakeSecrets),
		wakeOn[corev1.ConfigMap](c.feed, "configmaps", configMaps, c.wakeGateways),
		wakeOn[corev1.ServiceAccount](c.feed, "serviceaccounts", p.accounts.informer, c.wakeGateways),
		wakeOn[corev1.Service](c.feed, "services", p.services.informer, c.wakeGateways),
		wakeOn[appsv1.Deployment](c.feed, "deployments", p.deployments.informer, c.wakeGateways))
}

func wakeOn[T any](feed *kubefeed.Feed, resource string, informer cache.SharedIndexInformer, wake chan struct{}) error {
	return kubefeed.Follow(feed, resource, informer, func(traffic.Name, *T) { wait.Wake(wake) })
}

// shrink keeps out of memory what the controller does not read. The annotations of a Secret may hold its content.
func shrink(object any) (any, error) {
	object.(metav1.Object).SetManagedFields(nil)
	switch o := object.(type) {
	case *metav1.PartialObjectMetadata:
		o.Labels, o.Annotations = nil, nil
	case *corev1.ConfigMap:
		if o.Labels[ingress.ManagedByLabel] == ingress.ComponentName || o.Name == TrustConfigMap {
			break
		}
		o.Annotations, o.BinaryData = nil, nil
		for key, value := range o.Data {
			if len(value) > maxParameter && key != kubefeed.AuthoritiesKey {
				o.Data[key] = strings.Clone(value[:maxParameter+1])
			}
		}
	}
	return object, nil
}

// Run works until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for _, factory := range []informers.SharedInformerFactory{c.all, c.own} {
		factory.Start(ctx.Done())
		defer factory.Shutdown()
	}
	running.Go(func() { c.secretVersions.RunWithContext(ctx) })
	running.Go(func() { c.feed.Run(ctx) })
	if !c.feed.Await(ctx) {
		return nil
	}
	c.source.SetReady()
	objects, gateways := c.source.Watch(), c.store.Watch()
	defer objects.Close()
	defer gateways.Close()
	_ = c.secrets.reconcile(ctx) // Gateways are judged with their Secrets. The loop repeats this, and logs an error
	running.Go(func() { c.repeat(ctx, c.wakeSecrets, c.secrets.reconcile) })
	running.Go(func() { c.repeat(ctx, c.wakeGateways, c.provisioner.reconcile) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-objects.Changed():
			objects.Take()
			wait.Wake(c.wakeSecrets)
		case <-gateways.Changed():
			gateways.Take()
			wait.Wake(c.wakeGateways)
		}
	}
}

// repeat makes a pass after each change, and at least every [retryAfter].
func (c *Controller) repeat(ctx context.Context, wake chan struct{}, pass func(context.Context) error) {
	var logged time.Time
	for {
		start := time.Now()
		if err := pass(ctx); err != nil && ctx.Err() == nil && time.Since(logged) > time.Minute {
			logged = time.Now()
			c.Log.Warn("a request to the API server failed; retrying", "error", err)
		}
		if !wait.For(ctx, min(max(debounce, idleFactor*time.Since(start)), 10*debounce)) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-time.After(retryAfter):
		}
	}
}

// Authenticate returns an error unless the API server confirms that a token is a replica's, and meant for the controller.
func (c *Controller) Authenticate(ctx context.Context, token string) error {
	review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token, Audiences: []string{ingress.ComponentName}}}
	answer, err := c.Core.AuthenticationV1().TokenReviews().Create(ctx, review, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("review the token: %w", err)
	}
	want := "system:serviceaccount:" + c.Namespace + ":" + replicaAccount
	status := answer.Status
	if !status.Authenticated || status.User.Username != want || !slices.Contains(status.Audiences, ingress.ComponentName) {
		return fmt.Errorf("expected a token of %s in this cluster, with the audience %s", want, ingress.ComponentName)
	}
	return nil
}
