package publisher

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// While an older replica cannot read the Sidecar field, the set is written once without it. After the upgrade it is written with
// it.
func TestSidecarsRequireSupportOfAllReplicas(t *testing.T) {
	set := setOf("kube", "cart", catalog.Healthy)
	set.Endpoints[0].Sidecar = "cart"
	src := sourceState{Feed: &Feed{Origin: "kube"}, latest: &source.Update{}}
	desired := []*catalog.EndpointSet{&set}

	early := src.changes(nil, desired, supportedFields{}).Upserts
	if len(early) != 1 || len(early[0].Endpoints) != 1 || early[0].HasSidecars() {
		t.Fatalf("got %v, want the set without its sidecar", early)
	}
	published := map[catalog.ServiceName]*catalog.EndpointSet{set.Service: &early[0]}
	if again := src.changes(published, desired, supportedFields{}); !again.Empty() {
		t.Errorf("the set is written again: %v", again)
	}
	if late := src.changes(published, desired, supportedFields{sidecars: true}).Upserts; len(late) != 1 || !late[0].HasSidecars() {
		t.Errorf("got %v, want the set with its sidecar", late)
	}
}

func TestKeptNamesRequireSupportOfAllReplicas(t *testing.T) {
	set := setOf("kube", "cart", catalog.Healthy)
	set.Properties = &catalog.Properties{IPv4: true, KeptName: catalog.KeptFull}
	src := sourceState{Feed: &Feed{Origin: "kube"}, latest: &source.Update{}}
	desired := []*catalog.EndpointSet{&set}

	early := src.changes(nil, desired, supportedFields{properties: true}).Upserts
	if len(early) != 1 || !early[0].Properties.Equal(&catalog.Properties{IPv4: true}) {
		t.Fatalf("got %v, want the set with all properties except the kept name", early)
	}
	published := map[catalog.ServiceName]*catalog.EndpointSet{set.Service: &early[0]}
	late := src.changes(published, desired, supportedFields{properties: true, keptNames: true}).Upserts
	if len(late) != 1 || late[0].KeptName() != catalog.KeptFull {
		t.Errorf("got %v, want the set with its kept name", late)
	}
}
