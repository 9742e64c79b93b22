package replica

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

// Each step makes a change, polls three times, and counts how often the task ran. The task runs again when its inputs change,
// after it has failed, and at the deadline that it has returned.
func TestOnChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inputs objectInputs
		var deadline time.Time
		var failure error
		runs := 0
		poll := onChange(func() objectInputs { return inputs }, func(context.Context) (time.Time, error) {
			runs++
			return deadline, failure
		})
		for _, step := range []struct {
			name     string
			change   func()
			wantRuns int
		}{
			{name: "at the start", change: func() {}, wantRuns: 1},
			{name: "without a change", change: func() { time.Sleep(time.Hour) }, wantRuns: 0},
			{name: "after an object changed", change: func() { inputs.revision++ }, wantRuns: 1},
			{name: "after a new epoch", change: func() { inputs.about.Epoch++ }, wantRuns: 1},
			{name: "while it fails", change: func() { inputs.revision++; failure = errors.New("no quorum") }, wantRuns: 3},
			{name: "until it succeeds", change: func() { failure, deadline = nil, time.Now().Add(time.Minute) }, wantRuns: 1},
			{name: "before its deadline", change: func() { time.Sleep(time.Minute - 1) }, wantRuns: 0},
			{name: "at its deadline", change: func() { time.Sleep(time.Nanosecond); deadline = time.Time{} }, wantRuns: 1},
		} {
			step.change()
			runs = 0
			for range 3 {
				_ = poll(t.Context())
			}
			if runs != step.wantRuns {
				t.Errorf("%s: the task ran %d times in three polls, want %d", step.name, runs, step.wantRuns)
			}
		}
	})
}

// The revision must increase when an object such as a policy changes, but not for the far more frequent changes of endpoints
// and health.
func TestObjectRevisionIgnoresServicesAndHealth(t *testing.T) {
	c := catalog.New("west", "west")
	key := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "cart"}}
	set := func(address string) catalog.Record {
		return catalog.Record{Set: &catalog.EndpointSet{
			SetKey:    key,
			Endpoints: []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr(address), Weight: 1}},
		}}
	}
	object := func(kind catalog.ObjectKind, name string) catalog.Record {
		return catalog.Record{Object: &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: kind, Name: name},
			Spec:      []byte("{}"),
			Version:   catalog.ObjectVersion{Generation: 1, Region: "west"},
		}}
	}
	version := catalog.Version{Epoch: 1, Seq: 1}
	if err := c.Reset(catalog.Snapshot{Region: "west", Version: version, Records: []catalog.Record{set("10.0.0.1")}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	revision := &objectRevision{watch: c.Watch()}
	defer revision.watch.Close()
	for _, step := range []struct {
		record       catalog.Record
		wantIncrease bool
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
		if got := revision.current() > before; got != step.wantIncrease {
			t.Errorf("%s: the revision increased: %t, want %t", step.record.Key(), got, step.wantIncrease)
		}
	}
}
