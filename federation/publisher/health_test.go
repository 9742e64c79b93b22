package publisher

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source"
)

// firstService is the first service that publisherOf creates.
var firstService = catalog.ServiceName{Namespace: "n", Name: "s00000"}

func healthChange(endpoint string, h catalog.Health) []catalog.HealthChange {
	return []catalog.HealthChange{{Service: firstService, Endpoint: endpoint, Health: h}}
}

// countingBroadcaster counts a publisher's broadcasts.
type countingBroadcaster struct{ changes, resyncs int }

func (c *countingBroadcaster) BroadcastHealth(catalog.HealthDelta) { c.changes++ }

func (c *countingBroadcaster) BroadcastResync(string, catalog.HealthVersion) { c.resyncs++ }

// The replica that reports a cluster's health numbers its changes, and the highest number wins. After a restart its counter is at
// 10, but other replicas still have its change number 1000. It must continue above that, or its next change would be ignored.
func TestHealthVersionsContinueAfterRestart(t *testing.T) {
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 1}, &fakeLedger{})
	p.seq = 10
	// This change was gossiped before the restart, in the current tenure (tenureStep), but never written to Raft. Other replicas
	// send it back.
	before := healthChange("e0", catalog.Healthy)
	before[0].Version = catalog.HealthVersion{Epoch: 1, Tenure: tenureStep, Seq: 1000}
	c.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: before}, time.Now())

	p.emit(healthChange("e0", catalog.Unhealthy))
	if h := c.Service(firstService).Backends[0].Health[0]; h != catalog.Unhealthy {
		t.Errorf("the endpoint is %s, want unhealthy", h)
	}
}

// A fold writes gossiped health changes to Raft. Its version must cover the changes that the owner made before a restart.
func TestFoldIncludesChangesFromBeforeRestart(t *testing.T) {
	ledger := &fakeLedger{}
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 1}, ledger)
	before := healthChange("e0", catalog.Unhealthy)
	before[0].Version = catalog.HealthVersion{Epoch: 1, Tenure: tenureStep, Seq: 1000}
	c.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: before}, time.Now())
	p.fold(context.Background())
	if ledger.upTo != before[0].Version {
		t.Errorf("expected a fold up to %s, found %s, which Raft refuses", before[0].Version, ledger.upTo)
	}
}

// Without a Raft leader, health changes cannot be committed and pile up. The first 500 (maxPending) are gossiped one by one. After
// that, the publisher sends a resync message instead, at most once in resyncEvery, which tells the receivers to pull the full state.
func TestResyncIsRateLimitedButNotLost(t *testing.T) {
	p, _ := publisherOf(t, clusterSize{services: 1, endpoints: 2 * maxPending}, &fakeLedger{err: errors.New("no leader")})
	sent := &countingBroadcaster{}
	p.Gossip = sent
	began := time.Now()
	for i := range 2 * maxPending {
		p.emit(healthChange(fmt.Sprint("e", i), catalog.Unhealthy))
	}
	maxResyncs := 1 + int(time.Since(began)/resyncEvery)
	if sent.changes != maxPending || sent.resyncs == 0 || sent.resyncs > maxResyncs {
		t.Errorf("expected %d health changes and from 1 to %d resyncs, found %d and %d", maxPending, maxResyncs, sent.changes, sent.resyncs)
	}

	// A resync that the rate limit holds back is sent later, exactly once.
	p.gossiped.resyncedAt = time.Time{} // as if the rate limit had passed
	p.emit(healthChange("e0", catalog.Healthy))
	p.gossiped.resyncedAt = time.Now().Add(time.Hour) // keeps the rate limit in effect, even on a slow machine
	p.emit(healthChange("e0", catalog.Unhealthy))
	before := sent.resyncs
	p.gossiped.resyncedAt = time.Time{}
	p.resync()
	p.resync()
	if sent.resyncs != before+1 {
		t.Errorf("expected one more resync for what was held back, found %d", sent.resyncs-before)
	}
}

// The catalog reports only the names of changed services. The publisher must compare a service again if its local set was
// replaced or deleted, but not after a change of health or in another cluster.
func TestAffectedServicesIgnoresOtherClusters(t *testing.T) {
	p, c := publisherOf(t, clusterSize{services: 2, endpoints: 1}, &fakeLedger{})
	p.retarget(everything()) // remembers the current sets, with which affectedServices compares
	firstChanged := catalog.Changes{Services: []catalog.ServiceName{firstService}, Conditions: true}
	if !p.affectedServices(firstChanged).empty() {
		t.Error("expected no affected service after a mere health change")
	}
	foreign := catalog.ServiceName{Namespace: "n", Name: "foreign"}
	if !p.affectedServices(catalog.Changes{Services: []catalog.ServiceName{foreign}}).empty() {
		t.Error("expected no affected service after a change in another cluster")
	}
	set := *c.Service(firstService).Backends[0].Set
	set.Headless = true
	record := catalog.Record{Set: &set}
	for seq, delta := range []catalog.Delta{
		{Upserts: []catalog.Record{record}},
		{Deletes: []catalog.RecordKey{record.Key()}},
	} {
		delta.Region, delta.Version = "r", catalog.Version{Epoch: 1, Seq: uint64(seq) + 2} // the catalog starts at sequence 1
		if err := c.Apply(delta, time.Now()); err != nil {
			t.Fatal(err)
		}
		if p.affectedServices(firstChanged).empty() {
			t.Errorf("expected change %d of a local set to affect its service", seq)
		}
		p.retarget(everything())
	}
}

// The change exceeds the limits of one Raft command several times. Each command must be within them, and nothing may be lost.
func TestCommandsForSplitsLargeChange(t *testing.T) {
	var c source.Changes
	for i := range 12_000 {
		key := catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: fmt.Sprint("d", i)}}
		c.Deletes = append(c.Deletes, key)
	}
	const endpointsPerSet = 20
	for i := range 1200 {
		c.Upserts = append(c.Upserts, catalog.EndpointSet{
			SetKey:    catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: fmt.Sprint("u", i)}},
			Endpoints: make([]catalog.Endpoint, endpointsPerSet),
		})
	}
	deletes, upserts := 0, 0
	for _, cmd := range commandsFor("c", "file", tenureStep, c) {
		if n := len(cmd.Deletes) + len(cmd.Upserts); n == 0 || n > maxDeletesAtOnce || len(cmd.Upserts)*endpointsPerSet > maxEndpointsAtOnce {
			t.Errorf("expected a command within the limits, found one that deletes %d and writes %d sets",
				len(cmd.Deletes), len(cmd.Upserts))
		}
		deletes += len(cmd.Deletes)
		upserts += len(cmd.Upserts)
	}
	if deletes != len(c.Deletes) || upserts != len(c.Upserts) {
		t.Errorf("expected %d deletes and %d writes, found %d and %d", len(c.Deletes), len(c.Upserts), deletes, upserts)
	}
}

// 600 sets with the largest annotations do not fit into one Raft entry. Each command must pass the size check of Encode, and no
// set may be lost.
func TestCommandsForSplitsLargeProperties(t *testing.T) {
	long := &catalog.Properties{Annotations: map[string]string{}}
	for _, key := range []string{"a", "b", "c", "d"} { // JSON escapes each character as six bytes
		long.Annotations[key] = strings.Repeat("<", catalog.MaxPropertyBytes/4-1)
	}
	var c source.Changes
	for i := range 600 {
		c.Upserts = append(c.Upserts, catalog.EndpointSet{
			SetKey: catalog.SetKey{
				Cluster: "c",
				Service: catalog.ServiceName{Namespace: "n", Name: fmt.Sprint("u", i)},
			}, Source: "kube", Properties: long,
		})
	}
	written := 0
	for _, cmd := range commandsFor("c", "kube", tenureStep, c) {
		env, err := state.NewEnvelope(state.Meta{ID: "x", Time: time.Now()}, cmd)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := env.Encode(); err != nil {
			t.Errorf("a command with %d sets: %v", len(cmd.Upserts), err)
		}
		written += len(cmd.Upserts)
	}
	if written != len(c.Upserts) {
		t.Errorf("expected %d sets, found %d", len(c.Upserts), written)
	}
}
