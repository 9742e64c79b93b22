package operator

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

func TestApplySaysWhenAPolicyLeavesAServiceNoRegion(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	applied := must.Get(f.applyPolicy("default", `{"failoverRegions":["asia-east"]}`))
	if !strings.Contains(strings.Join(applied.GetWarnings(), "\n"), "no region in failoverRegions runs shop/checkout") {
		t.Errorf("expected a warning that names the service, found %q", applied.GetWarnings())
	}

	const independent = `{"inherit":false}`
	must.Get(f.applyPolicy("shop/checkout", independent))
	_, err := f.applyPolicy("shop/checkout", `{}`)
	expectRefusal(t, err, codes.FailedPrecondition, "NEEDS_FORCE")
	if stored := must.Get(f.getObject(kinds.KindResolutionPolicy, "shop/checkout")); string(stored.GetSpec()) != independent {
		t.Errorf("expected the earlier policy, found %s", stored.GetSpec())
	}
}

// Kubernetes routes a Service with a selector to its own pods, so its kept name cannot obey a policy that forbids them.
func TestApplyRefusesAPolicyThatAKeptNameCannotObey(t *testing.T) {
	for name, tt := range map[string]struct {
		kept      catalog.KeptName
		pods      []string
		isRefused bool
	}{
		"the full form":        {catalog.KeptFull, []string{"10.2.0.1"}, true},
		"the form overflow":    {catalog.KeptOverflow, []string{"10.2.0.1"}, true},
		"no selector":          {catalog.KeptFull, nil, false},
		"the name is not kept": {"", []string{"10.2.0.1"}, false},
	} {
		f := newFixture(t)
		f.apply(checkoutDocument)
		set := endpointSet("eu-1", "kube", "checkout", tt.pods...)
		set.Properties = &catalog.Properties{KeptName: tt.kept}
		current := catalog.Replica{Name: "eu-0", Region: "eu-central", MaxProtocol: raftprotocol.Newest}
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "eu-1"}}, {Set: &set}, {Replica: &current}}
		snapshot := catalog.Snapshot{Region: "eu-central", Version: catalog.Version{Epoch: 1, Seq: 2}, Records: records}
		must.OK(t, f.server.Catalog.Reset(snapshot, time.Now()))
		for _, policy := range []string{"shop/checkout", "default"} {
			if _, err := f.applyPolicy(policy, `{"failoverRegions":["us-west"]}`); (rpc.Reason(err) == "NEEDS_FORCE") != tt.isRefused {
				t.Errorf("%s: policy %s got %v, want a refusal: %t", name, policy, err, tt.isRefused)
			}
		}
		_, err := f.applyPolicy("shop/checkout", `{"singleWriter":true}`)
		hasTwoWriters := err != nil && strings.Contains(err.Error(), "its check passes in eu-central and us-west") // refused for any name
		if (rpc.Reason(err) == "NEEDS_FORCE" && !hasTwoWriters) != tt.isRefused {
			t.Errorf("%s: singleWriter got %v, want a refusal: %t", name, err, tt.isRefused)
		}
	}
}
