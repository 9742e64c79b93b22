package lrs

import (
	"fmt"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/testcatalog"
	"github.com/federator/federator/xds/ir"
)

const trustDomain = "acme.example"

// replica is a server over a catalog that the test writes.
type replica struct {
	*Server
	t       testing.TB
	Catalog *catalog.Catalog
	watch   *catalog.Watch
	readers sync.WaitGroup
}

func newReplica(t testing.TB, services, endpoints int) *replica {
	c := testcatalog.Region(t, services, endpoints)
	r := &replica{Server: New(ir.NewView(c, trustDomain), "clusterset.local", func(Report) {}), t: t, Catalog: c, watch: c.Watch()}
	r.view.Take(r.watch.Take(), time.Now())
	return r
}

func (r *replica) sender(account string, node *corev3.Node) Sender {
	return Sender{
		Identity: identity.WorkloadID(trustDomain, "shop", account).String(),
		Node:     node,
		Envoy:    node.GetUserAgentName() == "envoy",
		Locality: func() catalog.Locality { return catalog.Locality{Region: "r"} },
	}
}

func (r *replica) put(record catalog.Record) {
	d := catalog.Delta{Region: "r", Version: r.Catalog.Version("r"), Upserts: []catalog.Record{record}}
	d.Version.Seq++
	if err := r.Catalog.Apply(d, time.Now()); err != nil {
		r.t.Fatal(err)
	}
	r.view.Take(r.watch.Take(), time.Now())
}

// shrink takes an endpoint from a service.
func (r *replica) shrink(n int) {
	set := *r.Catalog.Service(catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", n)}).Backends[0].Set
	set.Endpoints = set.Endpoints[1:]
	r.put(catalog.Record{Set: &set})
}

func (r *replica) putObject(kind catalog.ObjectKind, name, spec string) {
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name},
		Spec:      []byte(spec),
		Version:   catalog.ObjectVersion{Generation: r.Catalog.Version("r").Seq, Region: "r"},
	}})
}

func (r *replica) write(kind, name string, spec any) {
	r.putObject(catalog.ObjectKind(kind), name, ir.AsJSON(spec))
}
