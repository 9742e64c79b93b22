package kinds_test

import (
	"slices"
	"testing"

	"github.com/federator/federator/replica/builtin"
)

// Apply writes the kinds in the order of the registry, and Delete in reverse.
func TestPoliciesAreWrittenBeforeWhatTheyProtect(t *testing.T) {
	all := builtin.Kinds()
	position := func(name string) int { return slices.Index(all, all.Named(name)) }
	for _, policy := range []string{"EdgePolicy", "BackendTLSPolicy"} {
		for _, target := range []string{"Gateway", "ListenerSet", "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"} {
			if position(policy) < 0 || position(policy) > position(target) {
				t.Errorf("a %s would be served without its %s", target, policy)
			}
		}
	}
}
