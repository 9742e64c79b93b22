package publisher

import (
	"context"
	"errors"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// A recently written services file counts as unfinished, so the publisher adds its endpoints to those in the catalog, and removes
// none. After a crash, the catalog can still have an endpoint that the last edit removed. The publisher must write nothing until the
// catalog has caught up with Raft, or it would publish that endpoint again.
func TestReconcileWaitsForCatchUpAfterRestart(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "file")
	commit := func(ctx context.Context, set catalog.EndpointSet) error {
		// TermStep is the first owner's tenure.
		return ledger.PutSets(ctx, "c", "file", tenureStep, source.Changes{Upserts: []catalog.EndpointSet{set}})
	}
	old, edited := setOf("file", "s", catalog.Healthy), setOf("file", "s", catalog.Healthy, catalog.Healthy)
	edited.Endpoints = edited.Endpoints[1:] // the edit replaces the first endpoint with a second one
	if err := commit(t.Context(), old); err != nil {
		t.Fatal(err)
	}
	update := updateWith(edited, setOf("file", "t", catalog.Healthy))
	update.Unfinished = true
	p.handleUpdate(p.Feeds[0], update)

	// The first attempt to catch up fails, and the second brings the edit. Neither reconciliation may write.
	p.mayBeStale = true
	p.CatchUp = func(context.Context) error { return errors.New("no leader") }
	p.reconcile(t.Context())
	p.CatchUp = func(ctx context.Context) error { return commit(ctx, edited) }
	p.reconcile(t.Context())
	if len(ledger.puts) != 2 { // both are this test's own commits
		t.Fatalf("expected no write before the catalog is current, found %+v", ledger.puts[1:])
	}

	p.reconcile(t.Context())
	expectHealth(t, p, "s", catalog.Healthy) // one endpoint: the removed one has not returned
	expectHealth(t, p, "t", catalog.Healthy)
}

// IsFilling is true while a cluster's first services are written. It must stay true until CatchUp has returned.
func TestFillingLastsUntilTheCatalogHasTheFirstServices(t *testing.T) {
	p, _, _ := publisherOfSources(t, "file")
	var whileCatchingUp []bool
	p.CatchUp = func(context.Context) error {
		whileCatchingUp = append(whileCatchingUp, p.IsFilling())
		return nil
	}
	p.handleUpdate(p.Feeds[0], updateWith(setOf("file", "s", catalog.Healthy)))
	p.reconcile(t.Context())
	p.handleUpdate(p.Feeds[0], updateWith(setOf("file", "s", catalog.Healthy), setOf("file", "t", catalog.Healthy)))
	p.reconcile(t.Context())
	if len(whileCatchingUp) != 1 || !whileCatchingUp[0] || p.IsFilling() {
		t.Errorf("expected only the first write to count as filling, found %v and then %v", whileCatchingUp, p.IsFilling())
	}
}
