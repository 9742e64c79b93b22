// Package gatewaycluster is an API server for the tests of ingress, made of client-go's fakes. Use it inside synctest.Test.
package gatewaycluster

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"math/big"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/kube"
)

// Namespace has the objects that name no other.
const Namespace = "shop"

// Cluster implements [kubefeed.API].
type Cluster struct {
	*testing.T
	Core    *fake.Clientset
	Dynamic *dynamicfake.FakeDynamicClient

	mu      sync.Mutex
	started time.Time
	missing map[string]bool
	outage  error
}

// New returns a cluster with a namespace, and with all CRDs except the missing ones.
func New(t *testing.T, missing ...string) *Cluster {
	lists := map[schema.GroupVersionResource]string{}
	for _, k := range kubefeed.AllKinds() {
		lists[k.Resource] = string(k.Name) + "List"
	}
	c := &Cluster{
		T:       t,
		Core:    fake.NewSimpleClientset(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace}}),
		Dynamic: dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists),
		started: time.Now(),
	}
	c.SetMissing(missing...)
	c.Dynamic.PrependReactor("list", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		_, err := c.Lacking(a.GetResource().Resource)
		return err != nil, nil, err
	})
	return c
}

// SetMissing says which resources have no CRD.
func (c *Cluster) SetMissing(resources ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missing = map[string]bool{}
	for _, r := range resources {
		c.missing[r] = true
	}
}

// Lacking implements [kubefeed.API].
func (c *Cluster) Lacking(resource string) (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.missing[resource] {
		return c.started, kube.ErrNotInstalled
	}
	return time.Time{}, nil
}

// SetOutage sets the error of [Cluster.State]. The informers go on working.
func (c *Cluster) SetOutage(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outage = err
}

// State implements [kubefeed.API].
func (c *Cluster) State() (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.started, c.outage
}

// NewInformer implements [kubefeed.API].
func (c *Cluster) NewInformer(resource schema.GroupVersionResource) cache.SharedIndexInformer {
	informer := dynamicinformer.NewFilteredDynamicInformer(c.Dynamic, resource, "", 0, cache.Indexers{}, nil).Informer()
	c.Must(informer.SetWatchErrorHandler(func(*cache.Reflector, error) {}))
	return informer
}

// Must ends the test after an error.
func (c *Cluster) Must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// Start runs a loop until the test ends.
func (c *Cluster) Start(run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(c.Context()); err != nil {
			c.Error(err)
		}
	})
	c.Cleanup(running.Wait)
}

// Pass lets time go by, and waits until all goroutines are idle.
func (c *Cluster) Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Resource returns the client of a kind in a namespace.
func (c *Cluster) Resource(kind, namespace string) dynamic.ResourceInterface {
	for _, k := range kubefeed.AllKinds() {
		if string(k.Name) == kind {
			return c.Dynamic.Resource(k.Resource).Namespace(namespace)
		}
	}
	panic("the feed reads no " + kind)
}

func (c *Cluster) find(kind, name string) (client dynamic.ResourceInterface, namespace, rest string) {
	namespace, rest, _ = cache.SplitMetaNamespaceKey(name)
	if namespace == "" && kind != "GatewayClass" {
		namespace = Namespace
	}
	return c.Resource(kind, namespace), namespace, rest
}

// Get returns the object [NAMESPACE/]NAME.
func (c *Cluster) Get(kind, name string) *unstructured.Unstructured {
	c.Helper()
	client, _, name := c.find(kind, name)
	object, err := client.Get(c.Context(), name, metav1.GetOptions{})
	c.Must(err)
	return object
}

// Delete deletes an object.
func (c *Cluster) Delete(kind, name string) {
	c.Helper()
	client, _, name := c.find(kind, name)
	c.Must(client.Delete(c.Context(), name, metav1.DeleteOptions{}))
}

// Apply creates an object with a spec in YAML, or gives it that spec as a new generation.
func (c *Cluster) Apply(kind, name, spec string) {
	c.Helper()
	client, namespace, name := c.find(kind, name)
	object, err := client.Get(c.Context(), name, metav1.GetOptions{})
	isNew := apierrors.IsNotFound(err)
	if isNew {
		object = &unstructured.Unstructured{Object: map[string]any{"apiVersion": "test/v1", "kind": kind}}
		object.SetNamespace(namespace)
		object.SetName(name)
		object.SetUID(types.UID(rand.Text()))
		object.SetCreationTimestamp(metav1.Now())
	}
	object.Object["spec"] = c.Parse(spec)
	object.SetGeneration(object.GetGeneration() + 1)
	if isNew {
		_, err = client.Create(c.Context(), object, metav1.CreateOptions{})
	} else {
		_, err = client.Update(c.Context(), object, metav1.UpdateOptions{})
	}
	c.Must(err)
}

// SetStatus replaces the status of an object, as another controller would.
func (c *Cluster) SetStatus(kind, name string, status map[string]any) {
	c.Helper()
	object := c.Get(kind, name)
	object.Object["status"] = status
	_, err := c.Resource(kind, object.GetNamespace()).Update(c.Context(), object, metav1.UpdateOptions{})
	c.Must(err)
}

// Parse returns an object in YAML with the values that a client would decode.
func (c *Cluster) Parse(text string) (object map[string]any) {
	c.Helper()
	data, err := yaml.YAMLToJSON([]byte(text))
	c.Must(errors.Join(err, json.Unmarshal(data, &object)))
	return object
}

// KeyPair returns the entries of a Secret with a new certificate.
func (c *Cluster) KeyPair() map[string][]byte {
	key, err := identity.NewKey()
	c.Must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example"}, NotAfter: time.Now().Add(24 * time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.Must(err)
	der, err := identity.MarshalKey(key)
	c.Must(err)
	return map[string][]byte{corev1.TLSCertKey: identity.PEM(certificate), corev1.TLSPrivateKeyKey: identity.KeyPEM(der)}
}
