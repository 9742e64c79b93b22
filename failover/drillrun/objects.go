package drillrun

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

// Objects returns the handlers of the kinds DrillSchedule and DrillGate.
func Objects() objectapi.Feature {
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{
		kinds.KindDrillSchedule: {Apply: objectapi.WithSpec(applySchedule)},
		kinds.KindDrillGate:     {Apply: objectapi.WithSpec(applyGate), List: objectapi.ListConverted(gateSpec)},
	}}
}

func applySchedule(ctx context.Context, s *objectapi.Store, c *objectapi.Change, next catalog.Schedule, _ *kindspb.ChangeRequest) error {
	next = next.Canonical()
	next.Region = cmp.Or(next.Region, s.Self.Region)
	for _, region := range []string{next.Region, next.Scope.Region} {
		if known := s.Known.Regions(); !slices.Contains(known, region) {
			return apierror.Missing("region", region, known)
		}
	}
	if reasons := scheduleObstacles((&Service{Store: s}).World(), c.Name, next); len(reasons) > 0 {
		c.Warnings = []string{"the drill could not run now: " + strings.Join(reasons, "; ")}
	}
	return objectapi.WriteIfChanged(ctx, s, c.Key(), next)
}

// applyGate creates a gate, or replaces its operators. A gate that changes is closed afterwards.
func applyGate(ctx context.Context, s *objectapi.Store, c *objectapi.Change, gate kinds.Gate, _ *kindspb.ChangeRequest) error {
	_, err := s.Write(ctx, c.Key(), catalog.Gate{Operators: slices.Compact(slices.Sorted(slices.Values(gate.Operators)))})
	return err
}

// gateSpec leaves out whether the gate is open, so that applying the same file does not close it.
func gateSpec(o *catalog.Object) any {
	var gate kinds.Gate
	_ = json.Unmarshal(o.Spec, &gate) // an unreadable gate is listed without operators, so that it can be deleted
	return gate
}
