package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

// undoOf returns the command line that the output of a deletion suggests, without the name of the program.
func undoOf(t *testing.T, out string) string {
	t.Helper()
	_, line, found := strings.Cut(out, "to undo the deletion, run: federator ")
	if !found {
		t.Fatalf("expected a command that undoes the deletion in:\n%s", out)
	}
	return line
}

func (a *agent) deletions() []deletionReport {
	var got struct{ Deletions []deletionReport }
	must.OK(a.t, json.Unmarshal([]byte(a.succeeds(noStdin, "undelete -o json")), &got))
	return got.Deletions
}

func (a *agent) undoOfLatest() string { return "undelete " + a.deletions()[0].ID }

func (a *agent) proposeAs(actor string, cmd state.Command) {
	a.t.Helper()
	_, err := a.Propose(a.t.Context(), state.Meta{Actor: actor}, cmd)
	must.OK(a.t, err)
}

func TestUndeleteBringsBackEveryKindAsOneChange(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(everyKind(a), "apply -f -")
	a.store("rollout", "shop/web", map[string]string{"service": "web", "to": "web-v2"}) // this agent could not start it
	want := a.succeeds(noStdin, "get all -o yaml")
	names := strings.Replace(a.succeeds(noStdin, "get all -o name"), "regiontrust/us-west", "", 1) // it cannot be deleted
	undo := undoOf(t, a.succeeds(noStdin, "delete "+names))

	before := a.changeCount()
	a.succeeds(noStdin, undo+" --dry-run", "staticservice/shop/web created in cluster west-1 (dry run)")
	a.succeeds(noStdin, undo, "resolutionpolicy/default created")
	if diff := cmp.Diff(want, a.succeeds(noStdin, "get all -o yaml")); diff != "" || a.changeCount() != before+1 {
		t.Errorf("expected the same objects after one change, found %d changes and:\n%s", a.changeCount()-before, diff)
	}
}

func TestUndeleteUndoesOnlyOneCommand(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(checkoutService+policyOf("shop/a")+policyOf("shop/b")+policyOf("shop/c")+policyOf("shop/d"), "apply -f -")
	a.succeeds(noStdin, "delete policy shop/a")
	earlier := undoOf(t, a.succeeds(policyOf("shop/d"), "apply -f - -n shop --prune policies"))
	a.succeeds(noStdin, "delete staticservice shop/checkout --socket "+a.socket, " --socket "+a.socket)
	a.succeeds(document("ResolutionPolicy", "shop/b", "{ramp: 9s}"), "apply -f -")

	// Neither a credential nor what a replica has deleted counts as the latest deletion.
	for actor, key := range map[string]catalog.ObjectKey{
		"unix:root": {Kind: catalog.KindOperator, Name: "eve"},
		identity.ReplicaID("acme.example", "us-west", "a").String(): {Kind: catalog.KindPolicy, Name: "shop/e"},
	} {
		a.proposeAs(actor, &state.PutObject{ObjectKey: key, Spec: []byte("{}")})
		a.proposeAs(actor, &state.PutObject{ObjectKey: key, Deleted: true})
	}
	if all := a.deletions(); len(all) != 3 || all[1].Objects != 2 || all[1].StillDeleted != 1 || !strings.Contains(earlier, all[1].ID) {
		t.Errorf("expected three deletions, with the prune in the middle; found %+v", all)
	}
	a.succeeds(noStdin, a.undoOfLatest(), "staticservice/shop/checkout created")
	a.succeeds(noStdin, a.undoOfLatest(), "staticservice/shop/checkout skipped in cluster west-1\n  warning: it exists again")
	a.succeeds(noStdin, earlier, "shop/c created", "shop/b skipped\n  warning: it exists again")
	a.succeeds(noStdin, "get policy shop/b -o yaml", "ramp: 9s")
	a.expectStored("staticservice/shop/checkout", "resolutionpolicy/shop/b", "resolutionpolicy/shop/c", "resolutionpolicy/shop/d")
	a.succeeds(noStdin, "delete policy shop/b")
	a.succeeds(noStdin, earlier, "shop/b skipped\n  warning: it was written and deleted again")
}

func TestUndeleteWithoutAnIDChangesNothing(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(policyOf("shop/a")+policyOf("shop/b"), "apply -f -")
	a.succeeds(noStdin, "delete policy shop/a")
	a.succeeds(noStdin, "undelete", "1 of 1", "resolutionpolicy/shop/a")
	contains(t, "undelete", a.stderr.String(), []string{"federator undelete ID", "only in the region that deleted them"})
	api := a.server.Objects(a.kinds, func(context.Context, catalog.Role) error { return nil })
	if _, err := api.Undelete(t.Context(), &kindspb.UndeleteRequest{}); err == nil {
		t.Error("expected that the API refuses an empty ID")
	}
	a.expectStored("resolutionpolicy/shop/b")
}

// A restored region gets the deletions of objects back from the other regions, but not the history of its services.
func TestUndeleteAfterARestoreSaysHowToGetServicesBack(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(policyOf("shop/a"), "apply -f -")
	undo := undoOf(t, a.succeeds(noStdin, "delete policy shop/a"))
	if out := a.succeeds(noStdin, undo+" --dry-run"); strings.Contains(out, "static services") {
		t.Errorf("expected no warning before the restore, found:\n%s", out)
	}
	var backup bytes.Buffer
	must.Get(a.node.Backup(t.Context(), &backup))
	dir, note := t.TempDir(), state.AuditEntry{Action: state.ActionRestore, Time: time.Now()}
	must.Get(state.Restore(dir, &backup, state.OfflineOptions{RaftID: a.server.Self.RaftID(), Note: note}))
	a.openRaft(a.server.Self, dir, false)
	a.server.Store.Raft = a.node
	a.succeeds(noStdin, undo+" --dry-run", "shop/a created", "history staticservice", "--from-backup")
	a.fails(noStdin, "undelete unknown --dry-run", "has no deletion", "history staticservice", "--from-backup")
}

// One prune can delete more objects than one apply accepts.
func TestUndeleteOfTenThousandPolicies(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	var puts []state.Command
	for i := range 10_000 {
		key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: fmt.Sprint("shop/p", i)}
		puts = append(puts, &state.PutObject{ObjectKey: key, Spec: []byte(`{"ramp":"1s"}`)})
	}
	a.proposeAs("test", state.Batch(puts...))
	undo := undoOf(t, a.succeeds(policyOf("shop/kept"), "apply -f - -n shop --prune policies"))
	for _, step := range []struct {
		flags string
		want  int
	}{{" --limit 100", 100}, {"", 9900}} {
		if got := strings.Count(a.succeeds(noStdin, undo+step.flags), " created\n"); got != step.want {
			t.Errorf("expected %d objects to come back, found %d", step.want, got)
		}
	}
}

func TestUndeleteOfAnotherRegionsDeletion(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	now := time.Now().Add(-72 * time.Hour).UnixNano()
	version := func(name string, generation uint64, hlc int64, spec string) catalog.Object {
		return catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: name}, Spec: []byte(spec), Deleted: spec == "", Actor: "eve",
			Version: catalog.ObjectVersion{Generation: generation, HLC: hlc, Region: "eu-central"},
		}
	}
	const spec, ahead = `{"ramp":"1s"}`, int64(time.Minute)
	a.proposeAs("test", &state.MergeObjects{Objects: []catalog.Object{
		version("shop/a", 1, now-ahead, spec), version("shop/ahead", 1, now+ahead, spec), version("shop/stale", 1, now-ahead, spec),
	}})
	// One command has deleted all four. This region has missed the last version of one, and every version of another.
	a.proposeAs("test", &state.MergeObjects{Objects: []catalog.Object{
		version("shop/a", 2, now, ""), version("shop/ahead", 2, now+ahead+1, ""),
		version("shop/stale", 3, now+2, ""), version("shop/unseen", 2, now+3, ""),
	}})
	a.fails(noStdin, a.undoOfLatest(), "lacks the last version of resolutionpolicy/shop/stale", "shop/unseen", "eu-central")
	a.succeeds(noStdin, a.undoOfLatest()+" --force", "shop/stale skipped", "shop/unseen skipped",
		"static services, they come back only if you run this undelete in region eu-central")
	a.expectStored("resolutionpolicy/shop/a", "resolutionpolicy/shop/ahead")
}

// overtakingProposer lets another write arrive just before each command.
type overtakingProposer struct {
	*agent
	first state.Command
}

func (p overtakingProposer) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	if _, err := p.agent.Propose(ctx, state.Meta{Actor: "test"}, p.first); err != nil {
		return state.Result{}, err
	}
	return p.agent.Propose(ctx, meta, cmd)
}

func TestUndeleteKeepsAConcurrentWrite(t *testing.T) {
	checkout := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}}
	for name, write := range map[string]state.Command{
		"resolutionpolicy/shop/a": &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/a"}, Spec: []byte("{}")},
		"staticservice/shop/checkout": &state.PutSets{
			Cluster: "west-1", Source: catalog.SourceAPI, Upserts: []catalog.EndpointSet{{SetKey: checkout, Source: catalog.SourceAPI}},
		},
	} {
		a := newAgent(t, builtin.Kinds())
		a.succeeds(checkoutService+policyOf("shop/a"), "apply -f -")
		a.succeeds(checkoutService+policyOf("shop/a"), "delete -f -")
		a.server.Proposer = overtakingProposer{a, write}
		a.fails(noStdin, a.undoOfLatest(), "meanwhile")
		a.expectStored(name)
	}
}
