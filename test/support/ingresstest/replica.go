// Package ingresstest runs the Envoy of an ingress gateway against one replica's xDS server, whose Gateways come from
// the real compiler. Tests give it objects as "federator apply" does, or as a Kubernetes cluster does.
package ingresstest

import (
	"context"
	"io/fs"
	"net/netip"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/replica/builtin"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// Replica is a replica of the region west, in the Kubernetes cluster west-1. One goroutine may write to it.
type Replica struct {
	*xdsserver.Server
	Store   *compile.Store
	Cluster *localcatalog.Catalog

	t          testing.TB
	generation uint64
}

// NewReplica serves until the test ends. Each option may add to the configuration of its server.
func NewReplica(t testing.TB, options ...func(*xds.Config)) *Replica {
	c := catalog.New(xdsserver.Region, xdsserver.Region)
	follower := compile.NewFollower(c, xdsserver.Region+"-1")
	r := &Replica{t: t, Store: follower.Store, Cluster: xdsserver.Cluster(t, c)}
	r.Cluster.SetReady()
	r.Server = xdsserver.With(t, xdsserver.NewDomain(t, xdsserver.TrustDomain), c, func(config *xds.Config) {
		config.Local, config.Ingress = r.Cluster, r.Store
		config.SyncIngress = follower.Sync
		for _, option := range options {
			option(config)
		}
	})
	r.Object(catalog.KindPolicy, catalog.DefaultPolicy, catalog.Policy{Ramp: new(catalog.Duration)})
	r.Store.Cluster().Set(&gateway.GatewayClass{
		ObjectMeta: metav1.ObjectMeta{Name: ingress.ClassName},
		Spec:       gateway.GatewayClassSpec{ControllerName: ingress.ControllerName},
	})
	r.Store.Cluster().SetReady()
	following, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		follower.Run(following)
	}()
	t.Cleanup(func() {
		stop()
		<-done
	})
	await.True(t, xdsserver.Patience, "the store to be ready", r.Store.Ready)
	return r
}

// Apply stores the documents of a file as "federator apply" does.
func (r *Replica) Apply(documents string) {
	r.t.Helper()
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("test.yaml", []byte(documents), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	if len(l.Errors) > 0 {
		r.t.Fatal(l.Errors)
	}
	r.generation++
	var records []catalog.Record
	for _, o := range l.Objects {
		records = append(records, catalog.Record{Object: &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: o.Kind.StoredAs, Name: o.Name},
			Spec:      o.Spec,
			Version:   catalog.ObjectVersion{Generation: r.generation, HLC: time.Now().UnixNano(), Region: xdsserver.Region},
		}})
	}
	r.Publish(xdsserver.Region, records...)
}

// Create gives the cluster the documents of a file, which are objects of the Gateway API. Their apiVersion may be left out.
func (r *Replica) Create(documents string) {
	r.t.Helper()
	var batch compile.Batch
	for document := range strings.SplitSeq(documents, "\n---\n") {
		var head metav1.TypeMeta
		must.OK(r.t, yaml.Unmarshal([]byte(document), &head))
		if head.Kind == "" {
			continue
		}
		object := map[string]metav1.Object{
			"Gateway": &gateway.Gateway{}, "ListenerSet": &gateway.ListenerSet{}, "HTTPRoute": &gateway.HTTPRoute{},
			"GRPCRoute": &gateway.GRPCRoute{}, "TLSRoute": &gateway.TLSRoute{}, "TCPRoute": &gateway.TCPRoute{},
			"ReferenceGrant": &gateway.ReferenceGrant{}, "BackendTLSPolicy": &gateway.BackendTLSPolicy{},
		}[head.Kind]
		if object == nil {
			r.t.Fatalf("kind %s is not of the Gateway API", head.Kind)
		}
		must.OK(r.t, yaml.UnmarshalStrict([]byte(document), object))
		batch.Objects = append(batch.Objects, object)
	}
	r.Store.Cluster().Apply(batch)
}

// Name reads NAMESPACE/NAME.
func Name(written string) (name traffic.Name) {
	name.Namespace, name.Name, _ = strings.Cut(written, "/")
	return name
}

// CreateService gives the cluster a Service without a cluster IP, whose port 80 leads to some addresses.
func (r *Replica) CreateService(name, appProtocol string, endpoints ...netip.AddrPort) {
	s := localcatalog.Service{
		Name:  catalog.ServiceName(Name(name)),
		Ports: []localcatalog.Port{{Name: "main", Number: 80, AppProtocol: appProtocol}},
	}
	for _, at := range endpoints {
		s.Endpoints = append(s.Endpoints, localcatalog.Endpoint{Address: at.Addr(), Ports: map[string]uint16{"main": at.Port()}})
	}
	r.Cluster.SetService(s)
	r.Store.Cluster().SetService(Name(name), &compile.Service{Ports: []traffic.Port{{Name: "main", Number: 80}}})
}

// CreateSecret gives the cluster a Secret with a certificate.
func (r *Replica) CreateSecret(name string, pair ingress.KeyPair) {
	data := map[string][]byte{"tls.crt": pair.Chain, "tls.key": pair.Key}
	r.Store.Cluster().SetSecret(Name(name), &compile.Secret{Type: "kubernetes.io/tls", Data: data})
}

// HTTPSet is like [xdsserver.Set], with the port http.
func HTTPSet(service, region string, addresses ...netip.AddrPort) *catalog.EndpointSet {
	set := xdsserver.Set(service, region)
	set.Ports[0].Name = "http"
	for _, at := range addresses {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{
			ID: at.String(), Address: at.Addr(), Ports: map[string]uint16{"http": at.Port()}, Weight: 1, Health: catalog.Healthy,
		})
	}
	return set
}
