package compile

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// The types of conditions. Those of the Gateway API are spelled the same for every kind.
const (
	accepted     = "Accepted"
	programmed   = "Programmed"
	resolvedRefs = "ResolvedRefs"

	// PolicyFailed is true on a route that answers 500, or on a Gateway all of whose routes do, because of an edge policy.
	PolicyFailed = "federator.dev/PolicyFailed"
	// MatchesDropped is true on a listener that has reached [MaxInheritedMatches].
	MatchesDropped = "federator.dev/MatchesDropped"
	// FullyApplied is false on an object that has invalid rules, or settings without an effect. Other objects lack it.
	FullyApplied = "federator.dev/FullyApplied"
)

// The reasons that the Gateway API does not define.
const (
	invalidPolicy traffic.Reason = "InvalidPolicy"
	limitExceeded traffic.Reason = "LimitExceeded"
)

// problem says why a condition does not have its healthy value. The zero value is no problem.
type problem struct{ reason, message string }

func problemf[Reason ~string](reason Reason, format string, args ...any) problem {
	return problem{string(reason), fmt.Sprintf("%.2000s", fmt.Sprintf(format, args...))}
}

func (p problem) ok() bool { return p.reason == "" }

// or keeps the first problem.
func (p *problem) or(later problem) {
	if p.ok() {
		*p = later
	}
}

// conditions builds those of one version of an object.
type conditions struct {
	generation int64
	list       []metav1.Condition
}

func (c *conditions) add(kind string, status metav1.ConditionStatus, p problem) {
	c.list = append(c.list, metav1.Condition{Type: kind, Status: status, Reason: p.reason, Message: p.message, ObservedGeneration: c.generation})
}

// healthy adds a condition that is true unless there is a problem.
func (c *conditions) healthy(kind string, p problem) {
	if p.ok() {
		c.add(kind, metav1.ConditionTrue, problem{reason: kind})
	} else {
		c.add(kind, metav1.ConditionFalse, p)
	}
}

// warning adds a condition that exists only if there is a problem.
func (c *conditions) warning(kind string, p problem) {
	if !p.ok() {
		c.add(kind, metav1.ConditionTrue, p)
	}
}

// ignored adds the condition [FullyApplied] if some settings have no effect.
func (c *conditions) ignored(warnings []error) {
	if len(warnings) > 0 {
		c.healthy(FullyApplied, problemf(traffic.UnsupportedValue, "%s", brief.OneLine(warnings...)))
	}
}

// unsupported returns the problem of a part that has unknown fields, or no problem.
func unsupported(unknown gatewayapi.UnknownFields) problem {
	if err := unknown.Err(); err != nil {
		return problemf(traffic.UnsupportedValue, "%v", err)
	}
	return problem{}
}
