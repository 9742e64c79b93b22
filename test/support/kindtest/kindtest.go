// Package kindtest declares a policy kind that exists only in tests. The tests that use it show that
// a new kind needs nothing but its declaration, and a decoder if [traffic.Merge] reads it.
package kindtest

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds"
)

// Kind is the name of the kind.
const Kind traffic.Kind = "CachePolicy"

// Spec is the spec of the kind.
type Spec struct {
	TargetRefs []traffic.ServiceRef `json:"targetRefs"`
	Seconds    uint32               `json:"seconds"`
}

func validate(s *Spec, _ time.Time) []error {
	if s.Seconds < 1 {
		return []error{traffic.FieldErrorf("seconds", "expected at least 1, found %d", s.Seconds)}
	}
	return nil
}

// Declare adds the kind until the test ends. The test must not be parallel, and must call it before it starts any goroutine.
func Declare(t testing.TB, protocol int) {
	k := kinds.Declare(kinds.Declaration[Spec]{
		Info: kinds.Info{
			Name:       string(Kind),
			Plural:     "cachepolicies",
			Namespaced: true,
			Role:       catalog.RoleOperator,
			Protocol:   protocol,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: "clustercachepolicy"},
		},
		Required: []string{"targetRefs"},
		Validate: func(_ string, s Spec) []error { return validate(&s, time.Now()) },
		Columns:  []kinds.Column[Spec]{{Heading: "SECONDS", Value: func(s Spec) string { return fmt.Sprint(s.Seconds) }}},
	})
	decoder := traffic.DecoderOf(traffic.Decoder{Kind: Kind, Category: traffic.CategoryPolicy}, validate, func(o *traffic.Object, s *Spec) {
		o.Spec = s
		o.Targets = s.TargetRefs
	})
	regenerated := maps.Clone(kindindex.Stored)
	maps.Copy(regenerated, k.Entries())
	replace(t, &kinds.DeclaredByTest, kinds.Registry{k})
	replace(t, &kindindex.Stored, regenerated)
	replace(t, &traffic.Decoders, append(slices.Clone(traffic.Decoders), decoder))
}

func replace[T any](t testing.TB, variable *T, value T) {
	before := *variable
	t.Cleanup(func() { *variable = before })
	*variable = value
}
