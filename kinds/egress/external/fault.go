package external

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
)

// validateExpiry refuses a fault that would last for too long.
func (s *Spec) validateExpiry(written time.Time) []error {
	return (&traffic.Policy{Settings: traffic.Settings{Fault: s.Fault}}).ValidateExpiry(written)
}

// fixFaultEnd replaces the duration of a fault, which would begin again with the next write.
func fixFaultEnd(s *Spec, written time.Time) bool { return s.Fault.FixEnd(written) }

// faultEnd returns when the fault expires, or zero if there is none. A fault that would last for too long is never injected,
// but it does not take the service away.
func (o *Object) faultEnd() time.Time {
	if len(o.spec.validateExpiry(o.written)) > 0 {
		return time.Time{}
	}
	policy := traffic.Effective{Settings: o.spec.Settings(), Sources: map[string]traffic.Source{"fault": {WrittenAt: o.written}}}
	return policy.FaultEnd()
}

// expireFaults replaces the services whose faults have expired, and sets the timer for the next.
func (d *Directory) expireFaults() {
	now := time.Now()
	var next time.Time
	for name, n := range d.namespaces {
		for i, s := range n.services {
			switch {
			case s.Fault == nil:
			case now.Before(s.FaultEnd):
				next = wait.Earliest(next, s.FaultEnd)
			default:
				n.services = slices.Clone(n.services)
				n.services[i] = new(*s)
				n.services[i].Fault = nil
				d.note(name)
			}
		}
	}
	if d.faults.Stop(); !next.IsZero() {
		d.faults.Reset(next.Sub(now))
	}
}
