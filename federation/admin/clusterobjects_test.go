package admin

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestHeldOnlyByListsObjectsWithoutAnEqualCopy(t *testing.T) {
	object := func(kind catalog.ObjectKind, name, spec string) *catalog.Object {
		return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec), Deleted: spec == ""}
	}
	objects := []*catalog.Object{
		object("route", "old/shop/alone", `{"spec": 1}`),
		object("route", "old/shop/copied", `{"createdAt": "2026-01-01T00:00:00Z", "spec": 1}`),
		object("route", "new/shop/copied", `{"createdAt": "2027-01-01T00:00:00Z", "spec": 1}`),
		object("route", "old/shop/differs", `{"spec": 1}`),
		object("route", "new/shop/differs", `{"spec": 2}`),
		object("route", "old/shop/deleted-there", `{"spec": 1}`),
		object("route", "new/shop/deleted-there", ""),
		object("route", "old/shop/deleted-here", ""),
		object("route", "older/shop/foreign", `{"spec": 1}`),
		object("access", "old/shop/copied", `{"spec": 1}`),
		object("operator", "old/alice", `{}`),
	}
	got := heldOnlyBy("old", objects, map[catalog.ObjectKind]string{"route": "HTTPRoute", "access": "AccessPolicy"})
	want := []string{"AccessPolicy shop/copied", "HTTPRoute shop/alone", "HTTPRoute shop/deleted-there", "HTTPRoute shop/differs"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
