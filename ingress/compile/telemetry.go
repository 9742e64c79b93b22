package compile

import (
	"fmt"
	"reflect"

	"github.com/federator/federator/catalog/policy/traffic"
)

// telemetryOf returns the one TelemetryPolicy that governs a Gateway, or nil. Operators' policies come first, and then older ones.
func (r reader) telemetryOf(gateway Key) *traffic.Object {
	policies := append(r.attachedTo(gateway, operatorTelemetry), r.attachedTo(gateway, traffic.TelemetryPolicy)...)
	if len(policies) == 0 {
		return nil
	}
	return valueOf[traffic.Object](policies[0])
}

// telemetryTargets returns the verdicts on the references of a TelemetryPolicy to the Gateways that exist.
func (r reader) telemetryTargets(o *object) (all []traffic.Status) {
	policy := valueOf[traffic.Object](o)
	for ref, target := range o.targets {
		r.dependOn(result, target)
		if r.parents[target] == nil {
			continue
		}
		verdict := traffic.Condition{Reason: traffic.Accepted}
		if winner := r.telemetryOf(target); !reflect.DeepEqual(winner.Telemetry.TelemetrySettings, policy.Telemetry.TelemetrySettings) {
			verdict = traffic.Condition{Reason: traffic.Conflicted, Message: fmt.Sprintf("%s takes precedence for %s", winner.Origin, target)}
		}
		all = append(all, traffic.Status{Origin: policy.Origin, Ref: ref, Acceptance: verdict})
	}
	return all
}
