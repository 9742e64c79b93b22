//go:build e2e && linux

package clusters

import "testing"

// What users do in a namespace disturbs nobody in another: most of it is waiting, which
// these do side by side.
func TestNamespaces(t *testing.T) {
	need(t)
	for _, story := range []struct {
		name string
		told func(*testing.T)
	}{
		{"a service of one cluster is called from all", calledFromAll},
		{"callers use their own cluster, and the next while that has no pods", ownThenNext},
		{"the pods of a StatefulSet have names in other clusters while they are ready", podsHaveNames},
		{"a policy of a namespace sends the callers of all clusters", policySends},
		{"the pod of the manual gets its certificate, and calls by xDS and mTLS", podOfTheManual},
		{"pods with nothing but volumes call by gRPC, Envoy and mTLS", volumesAlone},
		{"a drill of a namespace moves its callers and brings them back", drillMoves},
	} {
		t.Run(story.name, func(t *testing.T) {
			t.Parallel()
			story.told(t)
		})
	}
}
