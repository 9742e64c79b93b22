package objects

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

// A policy with a cluster was read from Kubernetes, and only kubectl may change it. So apply accepts the output of get only for a
// policy without a cluster.
func TestGetJSONIncludesStatusAndOnlyOperatorObjectsCanBeApplied(t *testing.T) {
	for cluster, wantAccepted := range map[string]bool{"": true, "west-1": false} {
		data, err := json.Marshal(fetched{
			Object: kinds.Object{
				Kind:    builtin.Kinds().Named("AccessPolicy"),
				Name:    "shop/p",
				Cluster: cluster,
				Spec:    []byte(`{"defaultDeny":true}`),
			},
			status: &kindspb.Status{Reason: "TargetNotFound", Problems: []string{"why"}},
		})
		if want := `"status":{"accepted":false,"problems":["why"],"reason":"TargetNotFound"}}`; err != nil || !strings.HasSuffix(string(data), want) {
			t.Fatalf("got %s (%v), want it to end in %s", data, err, want)
		}
		loader := &kinds.Loader{Kinds: builtin.Kinds()}
		loader.Load("f", data, nil)
		if accepted := len(loader.Errors) == 0; accepted != wantAccepted {
			t.Errorf("%s has the errors %v, want it to be accepted: %t", data, loader.Errors, wantAccepted)
		}
	}
}
