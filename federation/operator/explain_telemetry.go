package operator

import (
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/internal/api/routespb"
)

// addTelemetry adds the service's telemetry policy as one more section.
func (e *explanation) addTelemetry() error {
	policy := e.service.Traffic.ServiceTelemetry()
	if policy == nil {
		return nil
	}
	settings := &structpb.Value{}
	if err := settings.UnmarshalJSON(encodeSpec(policy.TelemetrySettings)); err != nil {
		return refused(err)
	}
	e.out.Policy = append(e.out.Policy, &routespb.PolicySection{Name: "telemetry", Settings: settings, Source: sourceOf(policy.Origin)})
	return nil
}
