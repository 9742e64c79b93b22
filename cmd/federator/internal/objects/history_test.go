package objects

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

func TestDiffShowsOnlyWhatApplyWouldChange(t *testing.T) {
	a := newAgent(t, append(builtin.Kinds(), greetingKind(state.Protocol)))
	door, window := document("Greeting", "shop/door", "{text: hello}"), document("Greeting", "shop/window", "{text: hi}")
	a.succeeds(door+window, "apply -f -")
	if out := a.succeeds(door+window, "diff -f -"); out != "" {
		t.Errorf("expected no output without differences, found:\n%s", out)
	}

	changed := door + document("Greeting", "shop/window", "{text: bye}") + document("Greeting", "shop/roof", "{text: new}")
	out, err := a.run(changed, "diff -f -")
	if !errors.Is(err, ErrDiffers) || strings.Contains(out, "door") {
		t.Errorf("expected differences, and none for the door; found the error %v and:\n%s", err, out)
	}
	contains(t, "diff", out, []string{
		"--- current/greeting/shop/window\n+++ new/greeting/shop/window\n", "\n-  text: hi\n+  text: bye\n", "\n+  text: new\n",
	})
	a.succeeds(door+window, "diff -f -") // nothing was written
	a.fails(noStdin, "get greeting shop/roof", "does not exist")
}

// adopt lets the region adopt a Greeting that eve has written in eu-central, a minute from now.
func (a *agent) adopt(name string, generation uint64, text string) {
	a.t.Helper()
	_, err := a.Propose(a.t.Context(), state.Meta{Actor: "test"}, &state.MergeObjects{Objects: []catalog.Object{{
		ObjectKey: catalog.ObjectKey{Kind: "greeting", Name: name},
		Version:   catalog.ObjectVersion{Generation: generation, HLC: time.Now().Add(time.Minute).UnixNano(), Region: "eu-central"},
		Spec:      []byte(`{"text":"` + text + `"}`),
		Actor:     "eve",
	}}})
	must.OK(a.t, err)
}

func TestHistoryListsTheWritesOfAllRegions(t *testing.T) {
	a := newAgent(t, append(builtin.Kinds(), greetingKind(state.Protocol)))
	a.succeeds(document("Greeting", "shop/door", "{text: first}"), "apply -f -")
	a.succeeds(document("Greeting", "shop/door", "{text: second}"), "apply -f -")
	a.adopt("shop/door", 2, "concurrent")
	a.succeeds(noStdin, "delete greeting shop/door")

	var got struct{ Versions []versionReport }
	must.OK(t, json.Unmarshal([]byte(a.succeeds(noStdin, "history greeting door -n shop -o json")), &got))
	want := []versionReport{
		{Revision: "1", Region: "us-west"},
		{Revision: "2@us-west", Region: "us-west", Lost: true},
		{Revision: "2@eu-central", Region: "eu-central"},
		{Revision: "3", Region: "us-west", Deleted: true, Current: true},
	}
	if diff := cmp.Diff(want, got.Versions, cmpopts.IgnoreFields(versionReport{}, "Written", "Actor")); diff != "" {
		t.Error(diff)
	}
	a.succeeds(noStdin, "history greeting/shop/door", " eve ", "lost to a concurrent write", "deleted, current")

	a.succeeds(noStdin, "history greeting shop/door --revision 2@eu-central -o json", `"text": "concurrent"`)
	a.fails(noStdin, "history greeting shop/door --revision 2", "1, 2@us-west, 2@eu-central, 3")
	a.fails(noStdin, "history greeting shop/door --revision 9", "1, 2@us-west, 2@eu-central, 3")
	a.fails(noStdin, "history greeting shop/door --revision 3", "is the deletion")
	a.fails(noStdin, "history greeting shop/door --revision latest", "expected a number")
	a.fails(noStdin, "history greeting shop/window", "does not exist")
	a.fails(noStdin, "history greetings", "expected KIND NAME")

	lost := a.succeeds(noStdin, "history greeting shop/door --revision 2@us-west")
	a.succeeds(lost, "apply -f -", "created")
	a.succeeds(noStdin, "get greeting shop/door -o yaml", "text: second\n")
}

// Several kinds are stored in another form than that of their documents.
func TestHistoryPrintsEveryKindAsGetDoes(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(everyKind(a), "apply -f -")
	for ref := range strings.FieldsSeq(a.succeeds(noStdin, "get all -o name")) {
		want := a.succeeds(noStdin, "get "+ref+" -o yaml")
		if diff := cmp.Diff(want, a.succeeds(noStdin, "history "+ref+" --revision 1")); diff != "" {
			t.Errorf("%s:\n%s", ref, diff)
		}
	}
}

func TestHistoryPointsToTheRegionOfAService(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	cart := catalog.ServiceName{Namespace: "shop", Name: "cart"}
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "eu-1", Service: cart}, Source: catalog.SourceAPI}
	must.OK(t, a.server.Catalog.Reset(catalog.Snapshot{
		Region: "eu-central", Version: catalog.Version{Epoch: 1}, Records: []catalog.Record{{Cluster: &catalog.Cluster{Name: "eu-1"}}, {Set: set}},
	}, time.Now()))
	a.proposeAs("test", &state.RegisterRegion{Region: "eu-central", Clusters: []string{"eu-1"}, Founder: "f"})
	a.fails(noStdin, "history staticservice shop/cart", "region eu-central", "--cluster eu-1")
	a.fails(noStdin, "history staticservice shop/nope", "does not exist")
}
