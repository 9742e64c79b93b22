package catalog

import (
	"errors"
)

// faultErrors validates Drill.Fault, the delays or errors to inject. A drill must have one if and only if it is a [DrillFault].
func (d *Drill) faultErrors() (errs []error) {
	switch {
	case d.Kind != DrillFault && d.Fault == nil:
		return nil
	case d.Kind != DrillFault || d.Fault == nil:
		return []error{errors.New(`expected a fault in a drill of kind "fault", and in no other drill`)}
	}
	if s := d.Scope; s.Service == (ServiceName{}) || s.Zone != "" || s.Cluster != "" {
		errs = append(errs, errors.New("a fault applies to the clients of one service in a whole region; name a service, and no zone or cluster"))
	}
	if d.Fault.ExpiresAt != nil || d.Fault.Duration != nil {
		errs = append(errs, errors.New("the fault ends with the drill; remove its expiresAt and duration"))
	}
	if d.Objective != 0 {
		errs = append(errs, errors.New("a fault moves no traffic, so it has no objective; use an alarm to judge the drill"))
	}
	return append(errs, d.Fault.ValidateEffects()...)
}
