package demo

import (
	"testing"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

// The HTTPRoute that the demo writes for the user must pass the validation of "federator apply".
func TestCanaryRouteIsValid(t *testing.T) {
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("canary.yaml", []byte(testPlan().canaryRoute()), nil)
	if len(l.Errors) > 0 || len(l.Objects) != 1 {
		t.Fatalf("expected one route, found %v and the errors %v", l.Objects, l.Errors)
	}
}
