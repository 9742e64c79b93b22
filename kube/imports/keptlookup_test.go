package imports

import (
	"reflect"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestLookUpKeptNameReadsTheSlices(t *testing.T) {
	west, east := catalog.Scope{Region: "us-west"}, catalog.Scope{Region: "us-east"}
	answer := func(region string, inScope uint64) catalog.SampleBucket {
		return catalog.SampleBucket{Lookups: 1, Scope: inScope, Named: map[string]uint64{region: 1}}
	}
	const full, overflow = catalog.KeptFull, catalog.KeptOverflow
	for name, c := range map[string]struct {
		form      catalog.KeptName
		own       string
		scope     catalog.Scope
		unwritten bool
		want      catalog.SampleBucket
	}{
		"the slices still list the scope":   {form: full, own: healthy(2), scope: west, want: answer("us-west", 1)},
		"they list another region":          {form: full, scope: west, want: answer("us-east", 0)},
		"they list the zone":                {form: full, own: healthy(2), scope: catalog.Scope{Region: "us-west", Zone: "a"}, want: answer("us-west", 1)},
		"they list another zone":            {form: full, own: healthy(2), scope: catalog.Scope{Region: "us-west", Zone: "b"}, want: answer("us-west", 0)},
		"they list another cluster":         {form: full, own: healthy(2), scope: catalog.Scope{Region: "us-west", Cluster: "west-2"}, want: answer("us-west", 0)},
		"Kubernetes lists the own pods":     {form: overflow, own: healthy(2), scope: west, want: answer("us-west", 0)},
		"the name overflows into the scope": {form: overflow, scope: east, want: answer("us-east", 1)},
		"the writes have not succeeded":     {form: full, scope: west, unwritten: true, want: catalog.SampleBucket{Lookups: 1, Failed: 1, Named: map[string]uint64{}}},
	} {
		s := newImportingCluster(t)
		s.setKept(t, c.form, keptAtHome(c.own), keptAbroad())
		if !c.unwritten {
			s.settle(t)
		}
		got := catalog.SampleBucket{Named: map[string]uint64{}}
		s.in.separateSlices()
		if s.in.lookUpKeptName(c.scope, &got); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLookUpKeptNameKnowsNoZoneBehindAGateway(t *testing.T) {
	own := keptAtHome(unhealthy(1))
	n := newNetworked(t, withProperties(own, catalog.Properties{KeptName: catalog.KeptFull}), keptAbroad())
	n.keep(catalog.KeptFull, own)
	n.settle(t)
	n.in.separateSlices()
	for zone, want := range map[string]uint64{"": 1, "a": 0} {
		got := catalog.SampleBucket{Named: map[string]uint64{}}
		if n.in.lookUpKeptName(catalog.Scope{Region: "us-east", Zone: zone}, &got); got.Lookups != want || got.Scope != want {
			t.Errorf("zone %q: got %+v, want %d lookups that lead into the scope", zone, got, want)
		}
	}
}
