//go:build e2e && linux

package clusters

import (
	"testing"

	"github.com/federator/federator/test/support/suite"
)

// What users do in a namespace disturbs nobody in another: most of it is waiting, which
// these do side by side.
func TestNamespaces(t *testing.T) {
	for _, story := range []struct {
		name  string
		told  func(*testing.T)
		quick bool
	}{
		{"a service of one cluster is called from all", calledFromAll, true},
		{"callers use their own cluster, and the next while that has no pods", ownThenNext, true},
		{"the pods of a StatefulSet have names in other clusters while they are ready", podsHaveNames, false},
		{"a policy of a namespace sends the callers of all clusters", policySends, false},
		{"the pod of the manual gets its certificate, and calls by xDS and mTLS", podOfTheManual, false},
		{"pods with nothing but volumes call by gRPC, Envoy and mTLS", volumesAlone, false},
		{"a drill of a namespace moves its callers and brings them back", drillMoves, false},
	} {
		t.Run(story.name, func(t *testing.T) {
			if !story.quick {
				suite.Full.Require(t)
			}
			t.Parallel()
			story.told(t)
		})
	}
}
