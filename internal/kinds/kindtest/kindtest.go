// Package kindtest declares a policy kind that exists only in tests. The tests that use it show that
// a new kind needs nothing but its declaration.
package kindtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/policy/traffic"
)

// Kind is the name of the kind.
const Kind traffic.Kind = "CachePolicy"

// Spec is the spec of the kind.
type Spec struct {
	TargetRefs []traffic.ServiceRef `json:"targetRefs"`
	Seconds    uint32               `json:"seconds"`
}

// Declare adds the kind to [traffic.Kinds] until the test ends. The test must not be parallel, and must
// call it before it starts any goroutine.
func Declare(t testing.TB, protocol int) {
	builtin := traffic.Kinds
	t.Cleanup(func() { traffic.Kinds = builtin })
	traffic.Kinds = append(slices.Clone(builtin), traffic.Declare(traffic.Declaration[Spec]{
		KindInfo: traffic.KindInfo{
			Kind:     Kind,
			Category: traffic.CategoryPolicy,
			API:      traffic.OwnAPI(),
			Plural:   "cachepolicies",
			Role:     traffic.RoleOperator,
			Protocol: protocol,
			Required: []string{"targetRefs"},
		},
		Validate: func(s *Spec, _ time.Time) []error {
			if s.Seconds < 1 {
				return []error{traffic.FieldErrorf("seconds", "expected at least 1, found %d", s.Seconds)}
			}
			return nil
		},
		Columns: []traffic.Column[Spec]{{Heading: "SECONDS", Value: func(s Spec) string { return fmt.Sprint(s.Seconds) }}},
		Targets: func(s *Spec) []traffic.ServiceRef { return s.TargetRefs },
	}))
}
