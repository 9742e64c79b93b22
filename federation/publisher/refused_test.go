package publisher

import (
	"context"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// recordingLedger records a publisher's writes.
type recordingLedger struct {
	fakeLedger
	changes []source.Changes
}

func (w *recordingLedger) PutSets(_ context.Context, _, _ string, _ uint64, c source.Changes) error {
	w.changes = append(w.changes, c)
	return nil
}

// A set that an export rule refuses is still published. If the publisher took it for missing, it would rewrite it at every
// reconciliation, and could never delete it.
func TestRefusedSetIsStillMaintained(t *testing.T) {
	ledger := &recordingLedger{}
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 1}, &ledger.fakeLedger)
	p.Ledger = ledger
	set := *c.Service(firstService).Backends[0].Set
	rule := catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "deny"},
		Version:   catalog.ObjectVersion{Generation: 1, Region: "r"}, Spec: []byte(`{"services":["*/*"],"clusters":[]}`),
	}
	delta := catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 2}, Upserts: []catalog.Record{{Set: &set}, {Object: &rule}}}
	if err := c.Apply(delta, time.Now()); err != nil {
		t.Fatal(err)
	}
	if c.Service(firstService) != nil {
		t.Fatal("setup: expected the export rule to hide the service")
	}
	// retarget must still pass the set to the prober. A catalog event for the service then finds nothing that needs updating.
	p.retarget(everything())
	if len(p.probing) != 1 || !p.affectedServices(catalog.Changes{Services: []catalog.ServiceName{firstService}}).empty() {
		t.Errorf("expected the refused set to be probed still, found %v", p.probing)
	}
	p.handleUpdate(p.Feeds[0], updateWith(set))
	p.reconcile(context.Background())
	if len(ledger.changes) != 0 {
		t.Errorf("expected nothing to be written, found %v", ledger.changes)
	}
	p.handleUpdate(p.Feeds[0], source.Update{})
	p.reconcile(context.Background())
	if len(ledger.changes) != 1 || len(ledger.changes[0].Deletes) != 1 {
		t.Errorf("expected the set to be deleted, found %v", ledger.changes)
	}
}

// An export rule that hides a service can be deleted at any time, and the service's health must be current then.
func TestRefusedSetStillGossipsHealth(t *testing.T) {
	p, ledger, gossip := publisherOfSources(t, "kube")
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Healthy)))
	p.reconcile(t.Context())
	rule := catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "deny"},
		Version:   catalog.ObjectVersion{Generation: 1, Region: "r"}, Spec: []byte(`{"services":["*/*"],"clusters":[]}`),
	}
	withNextVersion := func(d catalog.Delta) catalog.Delta {
		ledger.seq++
		d.Region, d.Version = "r", catalog.Version{Epoch: 1, Seq: ledger.seq}
		return d
	}
	ruleRecord := catalog.Record{Object: &rule}
	err := p.Catalog.Apply(withNextVersion(catalog.Delta{Upserts: []catalog.Record{ruleRecord}}), time.Now())
	if err != nil || p.Catalog.Service(serviceName("a")) != nil {
		t.Fatalf("setup: expected the export rule to hide the service: %v", err)
	}
	p.handleUpdate(p.Feeds[0], updateWith(setOf("kube", "a", catalog.Unhealthy)))
	expectGossiped(t, gossip, endpointHealth{"e0", catalog.Unhealthy})
	if err := p.Catalog.Apply(withNextVersion(catalog.Delta{Deletes: []catalog.RecordKey{ruleRecord.Key()}}), time.Now()); err != nil {
		t.Fatal(err)
	}
	expectHealth(t, p, "a", catalog.Unhealthy)
}
