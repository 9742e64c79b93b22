package zonerecords

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/test/support/must"
)

// federation is a catalog with the regions west and east, which each have a cluster of their name.
type federation struct {
	*testing.T
	*Table
	seq map[string]uint64
}

func newFederation(t *testing.T) *federation {
	f := &federation{T: t, Table: &Table{Zone: "app.example", Catalog: catalog.New("west", "west")}, seq: map[string]uint64{}}
	for _, region := range []string{"west", "east"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region}}}
		if region == "west" {
			for _, name := range []string{"west", "east"} {
				records = append(records, catalog.Record{Region: &catalog.Region{Name: name, Epoch: 1, Clusters: []string{name}}})
			}
		}
		f.seq[region] = 1
		must.OK(f, f.Catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	}
	return f
}

func (f *federation) publish(region string, r catalog.Record) {
	f.Helper()
	f.seq[region]++
	delta := catalog.Delta{Region: region, Version: catalog.Version{Epoch: 1, Seq: f.seq[region]}, Upserts: []catalog.Record{r}}
	must.OK(f, f.Catalog.Apply(delta, time.Now()))
}

func (f *federation) write(region string, kind catalog.ObjectKind, name, spec string) {
	f.Helper()
	data, err := yaml.YAMLToJSON([]byte(spec))
	must.OK(f, err)
	version := catalog.ObjectVersion{Generation: f.seq[region], Region: region}
	f.publish(region, catalog.Record{Object: &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: data, Version: version}})
}

func (f *federation) gatewayHas(namespace, relative string) {
	service, err := publiczone.ServiceOf(relative)
	must.OK(f, err)
	endpoint := catalog.Endpoint{ID: namespace + "/edge", Address: netip.MustParseAddr("203.0.113.1"), Weight: 1}
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "west", Service: service}, Source: publiczone.Source}
	set.Endpoints = []catalog.Endpoint{endpoint}
	f.publish("west", catalog.Record{Set: set})
}

func (f *federation) texts(relative string) string {
	var texts []string
	for _, r := range f.Records().At(relative) {
		texts = append(texts, strings.Trim(r.Data[1:], "\x00"))
	}
	return strings.Join(texts, " ")
}

func TestAStaticRecordIsServedOrHasAReason(t *testing.T) {
	f := newFederation(t)
	f.write("west", staticKind, "a", "{name: Text.App.Example., txt: [one]}")
	f.write("east", staticKind, "b", "{name: text.app.example, txt: [two, one]}")
	f.write("west", staticKind, "c", "{name: alias.app.example, cname: other.example}")
	refused := map[string]string{
		"{name: text.app.example, cname: other.example}":      "an alias cannot have other records",
		"{name: alias.app.example, txt: [a]}":                 "an alias cannot have other records",
		"{name: app.example, cname: other.example}":           "the zone itself",
		"{name: myapp.example, txt: [a]}":                     "not in the zone",
		"{name: x.app.example}":                               "expected txt, caa or cname",
		"{name: '*.app.example', txt: [a]}":                   "without a wildcard",
		"{name: x.app.example, cname: X.app.example.}":        "alias of itself",
		"{name: x.app.example, txt: ['\"a\"']}":               "remove them",
		"{name: x.app.example, txt: ['']}":                    "printable",
		"{name: x.app.example, caa: [{tag: isue, value: a}]}": "would ignore",
		"{name: x.app.example, caa: [{value: a}]}":            "expected a tag",
		"{name: x.app.example, txt: [a], mx: [b]}":            "cannot read it",
	}
	for spec, want := range refused {
		f.write("west", staticKind, "z", spec)
		f.Refresh()
		if reasons := f.current.Load().refused; len(reasons) != 1 || !strings.Contains(reasons["z"], want) {
			t.Errorf("%s: expected %q, found %v", spec, want, reasons)
		}
		if got := fmt.Sprint(f.texts("text"), len(f.Records().At("alias")), len(f.Records())); got != "one two1 3" {
			t.Errorf("%s: the other records have changed to %q", spec, got)
		}
	}
}

func TestEachReaderDecidesWhichChallengesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = f.run(ctx) })
		challenge := func(region, key, value string, lasts time.Duration) {
			expires := time.Now().Add(lasts).Format(time.RFC3339)
			f.write(region, challengesKind, key, fmt.Sprintf("values: [{host: www, value: %q, expires: %s}]", value, expires))
		}
		expect := func(what, want string) {
			t.Helper()
			synctest.Wait()
			if got := f.texts("_acme-challenge.www"); got != want {
				t.Errorf("%s: expected %q, found %q", what, want, got)
			}
		}
		challenge("west", "a.shop.west", "west", time.Hour)
		challenge("east", "b.shop.east", "east", time.Hour)
		challenge("east", "c.bank.east", "bank", time.Hour)
		challenge("west", "d.shop.west", "short", time.Minute)
		challenge("east", "e.shop.west", "forged", time.Hour)
		challenge("west", "f.shop.west", "v=spf1 -all", time.Hour)
		expect("all regions add up", "west east bank short")
		time.Sleep(time.Minute)
		expect("one has expired", "west east bank")
		f.gatewayHas("shop", "www")
		expect("a namespace has the name", "west east")
		f.write("west", catalog.KindExportRule, "zone", "{services: [federator-public/*], clusters: [west]}")
		expect("a rule allows one cluster", "west")
		f.gatewayHas("bank", "*.www")
		expect("another namespace has the wildcard", "")
	})
}
