package kinds

import (
	"encoding/json"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/rollout/canary"
	"github.com/federator/federator/strictyaml"
)

// UnknownPhase is the status of a Rollout document whose rollout is not retained.
const UnknownPhase = "Unknown"

// Exported returns the object in a form that has the same effect when it is applied later, or to
// another federation. written is the time of its last write, and phase the reason of its status.
func (o Object) Exported(written time.Time, phase string) (Object, error) {
	if o.Kind.Name == KindRollout && hasEnded(phase) {
		o.Ended = phase
	}
	var p traffic.Policy
	if o.Kind.Name != string(traffic.TrafficPolicy) || json.Unmarshal(o.Spec, &p) != nil || p.Fault == nil || p.Fault.Duration == nil {
		return o, nil
	}
	// A duration would begin again with the next write.
	p.Fault.ExpiresAt = new(written.Add(time.Duration(*p.Fault.Duration)).UTC().Truncate(time.Second))
	p.Fault.Duration = nil
	var err error
	o.Spec, err = json.Marshal(p)
	return o, err
}

func hasEnded(phase string) bool {
	for _, state := range []canary.State{canary.Finished, canary.RolledBack, canary.Aborted, canary.Refused} {
		if phase == state.Phase() {
			return true
		}
	}
	return phase == UnknownPhase
}

// endedIn returns [Object.Ended] for a document that "federator get" or "kubectl get" has printed.
func endedIn(kind *Kind, root *yaml.Node) string {
	for _, field := range []string{"reason", "phase"} {
		if n := strictyaml.ValueOf(strictyaml.ValueOf(root, "status"), field); kind.Name == KindRollout && n != nil && hasEnded(n.Value) {
			return n.Value
		}
	}
	return ""
}
