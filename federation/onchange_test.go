package federation

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/federation/catalog"
)

func TestOnChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inputs objectInputs
		var again time.Time
		var failure error
		runs := 0
		poll := onChange(func() objectInputs { return inputs }, func(context.Context) (time.Time, error) {
			runs++
			return again, failure
		})
		for _, step := range []struct {
			name   string
			change func()
			want   int
		}{
			{"at the start", func() {}, 1},
			{"without a change", func() { time.Sleep(time.Hour) }, 0},
			{"after an object changed", func() { inputs.revision++ }, 1},
			{"after a new epoch", func() { inputs.about.Epoch++ }, 1},
			{"while it fails", func() { inputs.revision++; failure = errors.New("no quorum") }, 3},
			{"until it succeeds", func() { failure, again = nil, time.Now().Add(time.Minute) }, 1},
			{"before its deadline", func() { time.Sleep(time.Minute - 1) }, 0},
			{"at its deadline", func() { time.Sleep(time.Nanosecond); again = time.Time{} }, 1},
		} {
			step.change()
			runs = 0
			for range 3 {
				_ = poll(t.Context())
			}
			if runs != step.want {
				t.Errorf("%s: the task ran %d times in three polls, want %d", step.name, runs, step.want)
			}
		}
	})
}

func TestObjectRevisionIgnoresServicesAndHealth(t *testing.T) {
	c := catalog.New("west", "west")
	key := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "cart"}}
	set := func(address string) catalog.Record {
		return catalog.Record{Set: &catalog.EndpointSet{SetKey: key, Endpoints: []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr(address), Weight: 1}}}}
	}
	object := func(kind catalog.ObjectKind, name string) catalog.Record {
		return catalog.Record{Object: &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte("{}"), Version: catalog.ObjectVersion{Generation: 1, Region: "west"}}}
	}
	version := catalog.Version{Epoch: 1, Seq: 1}
	if err := c.Reset(catalog.Snapshot{Region: "west", Version: version, Records: []catalog.Record{set("10.0.0.1")}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	revision := &objectRevision{watch: c.Watch()}
	defer revision.watch.Close()
	for _, step := range []struct {
		record catalog.Record
		counts bool
	}{
		{set("10.0.0.2"), false},
		{catalog.Record{Health: &catalog.HealthTable{SetKey: key, Health: map[string]catalog.Health{"a": catalog.Unhealthy}}}, false},
		{object(catalog.KindPolicy, "shop/cart"), true},
		{object(catalog.KindOperator, "alice"), true},
	} {
		before := revision.current()
		version.Seq++
		if err := c.Apply(catalog.Delta{Region: "west", Version: version, Upserts: []catalog.Record{step.record}}, time.Now()); err != nil {
			t.Fatal(err)
		}
		if got := revision.current() > before; got != step.counts {
			t.Errorf("%s: the revision increased: %t, want %t", step.record.Key(), got, step.counts)
		}
	}
}
