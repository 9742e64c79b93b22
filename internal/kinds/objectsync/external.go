package objectsync

import (
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/sidecar"
)

func localizeExternal(it *item) {
	spec, err := readSpec[external.Spec](it.object)
	it.local = &localItem{external: external.NewObject(it.origin, spec, err)}
}

// applyExternal gives the ExternalServices to the sidecars, and adds a verdict on each.
func (s *Syncer) applyExternal(objects []*external.Object, egress map[string]sidecar.Egress, verdicts map[traffic.Origin]traffic.Condition) {
	if s.External == nil {
		return
	}
	s.External.SetClusterObjects(objects)
	for _, status := range s.External.Statuses() {
		verdict, origin := status.Acceptance, status.Origin
		for _, warning := range status.Warnings {
			verdict.Message += "; " + warning.Error()
		}
		if verdict.Reason == traffic.Accepted && !egress[origin.Namespace].Enforced.AllowsService(origin.Name) {
			verdict.Message += "; no EgressPolicy lists it in allow[].externalServices, so it applies only if all addresses are allowed"
		}
		verdicts[origin] = verdict
	}
}
