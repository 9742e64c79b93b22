package cluster

import (
	"strings"
	"testing"

	"github.com/federator/federator/kube/laptop"
)

// After an install or a join in the cluster west, the hint names the first step that remains, in this order: join a second
// cluster, label a namespace for sidecars, apply a Gateway, add the DNS forwarding rule, run check.
func TestNextStepSkipsCompletedSteps(t *testing.T) {
	west := &laptop.Cluster{Context: "west", Namespace: "federator-system"}
	east := &laptop.Cluster{Context: "east", Namespace: "federator-system"}
	for name, c := range map[string]struct {
		state setupState
		want  string
	}{
		"a new federation": {
			setupState{alone: true, sidecars: true, withoutDNS: west},
			"federator join --context CLUSTER --to west",
		},
		"a new federation in a network":  {setupState{alone: true, inNetwork: true}, "--install --network NAME"},
		"sidecars in a joined cluster":   {setupState{sidecars: true, inNetwork: true}, "label namespace NAMESPACE"},
		"ingress in a joined cluster":    {setupState{ingress: true}, "apply a Gateway"},
		"the other cluster has no rule":  {setupState{withoutDNS: east}, "federator dns install --context east"},
		"an upgrade of a finished setup": {setupState{}, "federator check --context west"},
	} {
		if got := nextStep(west, c.state); !strings.Contains(got, c.want) {
			t.Errorf("%s: expected %q, found %q", name, c.want, got)
		}
	}
}
