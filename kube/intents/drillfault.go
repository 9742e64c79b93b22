package intents

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// setDrillFault makes a drill inject the fault of its Drill object, if that has one.
func setDrillFault(d *catalog.Drill, f *v1alpha1.DrillFault) error {
	if f == nil {
		return nil
	}
	d.Kind, d.Fault = catalog.DrillFault, &traffic.Fault{}
	if f.HTTPStatus != 0 || f.GRPCStatus != "" {
		d.Fault.Abort = &traffic.FaultAbort{HTTPStatus: uint32(f.HTTPStatus), GRPCStatus: f.GRPCStatus, Percentage: float64(f.Percent)}
	}
	if f.Delay == "" {
		return nil
	}
	delay, err := duration("fault.delay", &f.Delay)
	if err == nil {
		d.Fault.Delay = &traffic.FaultDelay{FixedDelay: traffic.Duration(*delay), Percentage: float64(f.Percent)}
	}
	return err
}
