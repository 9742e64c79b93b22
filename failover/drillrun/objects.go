package drillrun

import (
	"context"
	"encoding/json"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
)

// Objects returns the handlers of the kinds DrillSchedule and DrillGate.
func (s *Service) Objects() objectapi.Feature {
	through := func(store *objectapi.Store) *Service {
		planning := *s
		planning.Store = store
		return &planning
	}
	schedule := func(ctx context.Context, store *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
		response, err := through(store).ApplySchedule(ctx, &pb.ApplyScheduleRequest{Name: c.Name, Spec: c.Spec})
		c.Warnings = response.GetWarnings()
		return err
	}
	gate := func(ctx context.Context, store *objectapi.Store, c *objectapi.Change, gate kinds.Gate, _ *kindspb.ChangeRequest) error {
		_, err := through(store).CreateGate(ctx, &pb.CreateGateRequest{Name: c.Name, Operators: gate.Operators})
		return err
	}
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{
		kinds.KindDrillSchedule: {Apply: objectapi.OneByOne(schedule)},
		kinds.KindDrillGate:     {Apply: objectapi.WithSpec(gate), List: objectapi.ListConverted(gateSpec)},
	}}
}

// gateSpec leaves out whether the gate is open, so that applying the same file does not close it.
func gateSpec(o *catalog.Object) any {
	var gate kinds.Gate
	_ = json.Unmarshal(o.Spec, &gate) // an unreadable gate is listed without operators, so that it can be deleted
	return gate
}
