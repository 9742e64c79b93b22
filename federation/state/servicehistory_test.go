package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/test/support/must"
)

func westSet(name string) catalog.SetKey {
	return catalog.SetKey{Cluster: "west-1", Service: service(name)}
}

func (f *fixture) applyService(name string, endpoints ...string) {
	put := putSet("west-1", "api", name, endpoints...)
	put.History = true
	f.mustApply(put)
}

func (f *fixture) deleteService(name string) {
	f.mustApply(&PutSets{Cluster: "west-1", Source: "api", Deletes: []catalog.ServiceName{service(name)}, History: true})
}

// firstEndpoints returns the ID of the first endpoint of each version of a service, by generation.
func firstEndpoints(t *testing.T, s *State, name string) map[uint64]string {
	found := map[uint64]string{}
	for _, v := range s.History(serviceKey(westSet(name))) {
		found[v.Object.Version.Generation] = "deleted"
		if !v.Object.Deleted {
			var set catalog.EndpointSet
			must.OK(t, json.Unmarshal(v.Object.Spec, &set))
			found[v.Object.Version.Generation] = set.Endpoints[0].ID
		}
	}
	return found
}

func TestServiceHistory(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(putSet("west-1", "api", "web", "before"))
	if len(f.state.history) > 0 || f.state.About().Protocol >= raftprotocol.SignedVersions {
		t.Fatal("a command that release 0.8 understands has stored a history or raised the protocol")
	}
	f.now = f.now.Add(time.Hour)
	f.applyService("web", "after")
	f.applyService("web", "after") // changes nothing
	f.deleteService("web")
	f.mustApply(putSet("west-1", "file", "other", "a"))
	if diff := cmp.Diff(map[catalog.SetKey]bool{westSet("web"): true}, f.state.ServicesChangedSince(f.now)); diff != "" {
		t.Error(diff)
	}
	if later := f.state.ServicesChangedSince(f.now.Add(time.Second)); len(later) > 0 {
		t.Errorf("expected no later change, found %v", later)
	}

	f.applyService("kept", "a")
	if stored := f.state.history[serviceKey(westSet("kept"))]; len(stored) != 1 || stored[0].Object.Spec != nil {
		t.Errorf("expected that a new service is not stored twice, found %v", stored)
	}
	f.now = f.now.Add(catalog.TombstoneLifetime)
	f.mustApply(&Audit{Action: "note", Target: "anything"})
	read, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, f.state)))
	must.OK(t, err)
	if diff := cmp.Diff(map[uint64]string{1: "before", 2: "after", 3: "deleted"}, firstEndpoints(t, read, "web")); diff != "" {
		t.Error(diff)
	}
	f.now = f.now.Add(24 * time.Hour)
	f.mustApply(&Audit{Action: "note", Target: "anything"})
	if len(f.state.history) != 1 || len(firstEndpoints(t, f.state, "web")) > 0 {
		t.Errorf("expected only the history of the service that still exists, found %v", f.state.history)
	}
}

func TestServiceHistoryIsBounded(t *testing.T) {
	f := newUpgradedFixture(t)
	for i := 1; i <= 15; i++ {
		f.applyService("web", fmt.Sprint("v", i))
	}
	if got := firstEndpoints(t, f.state, "web"); len(got) != 11 || got[5] != "v5" || got[15] != "v15" {
		t.Errorf("expected the current version and the ten before it, found %v", got)
	}

	large := set("west-1", "api", "large", "a")
	for i := range 1200 {
		long := fmt.Sprint(i, strings.Repeat("x", 500))
		large.Endpoints = append(large.Endpoints, catalog.Endpoint{ID: long, Zone: long, Hostname: long, Address: large.Endpoints[0].Address, Weight: 1})
	}
	for range 11 {
		large.Endpoints[0].Weight++
		f.mustApply(&PutSets{Cluster: "west-1", Source: "api", Upserts: []catalog.EndpointSet{large}})
	}
	snapshotOf(t, f.state) // ten versions would exceed a frame
}

func TestPutSetsOnlyNewKeepsAnExistingService(t *testing.T) {
	f := newUpgradedFixture(t)
	put := putSet("west-1", "api", "web", "a")
	put.OnlyNew = true
	f.mustApply(put)
	f.mustRefuse(put, ErrConflict)
}
