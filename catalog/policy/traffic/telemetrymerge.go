package traffic

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/precedence"
)

// applyTelemetry chooses the one telemetry policy of the service. Operators' policies come first,
// then those that name the service, and then older ones.
func (m *merger) applyTelemetry() {
	policies := slices.DeleteFunc(slices.Clone(m.Objects), func(o *Object) bool { return o.Telemetry == nil || o.Namespace != m.Name.Namespace })
	slices.SortStableFunc(policies, func(a, b *Object) int {
		return cmp.Or(compareBool(a.Cluster != "", b.Cluster != ""), compareBool(a.CoversNamespace(), b.CoversNamespace()))
	})
	policies = append(policies, m.Defaults...)
	precedence.Sort(policies, func(o *Object) precedence.Level { return o.Default.Level() })
	var winner *Object
	for _, o := range policies {
		if o.Default != nil {
			if winner == nil && o.Telemetry != nil && m.Service != nil {
				winner = o
				m.config.Telemetry = &EffectiveTelemetry{o.Telemetry.TelemetrySettings, o.Origin}
			}
			continue
		}
		refs := m.telemetryRefs(o)
		if len(refs) == 0 {
			continue
		}
		status := Status{Origin: o.Origin, Service: m.Name, Acceptance: m.judge(o, TargetNotFound)}
		switch {
		case status.Acceptance.Reason != Accepted:
		case winner == nil:
			winner = o
			m.config.Telemetry = &EffectiveTelemetry{o.Telemetry.TelemetrySettings, o.Origin}
			fallthrough
		case reflect.DeepEqual(o.Telemetry.TelemetrySettings, winner.Telemetry.TelemetrySettings):
			status.Shadowed = m.missingCollector(o.Telemetry)
		case o.CoversNamespace() && !winner.CoversNamespace(): // an exception to a default is no conflict
		default:
			status.Acceptance = Condition{Conflicted, fmt.Sprintf("%s takes precedence", winner.Origin)}
		}
		for _, status.Ref = range refs {
			m.statuses = append(m.statuses, status)
		}
	}
}

// telemetryRefs returns the indexes of a policy's references to the service. The policy of a namespace
// counts as one reference to each service that its cluster exports.
func (m *merger) telemetryRefs(o *Object) (refs []int) {
	if o.CoversNamespace() && m.Service != nil && (o.Cluster == "" || slices.Contains(m.Service.Clusters, o.Cluster)) {
		return []int{0}
	}
	for i, ref := range o.Telemetry.TargetRefs {
		if ref.Name == m.Name.Name && !ref.isGateway() {
			refs = append(refs, i)
		}
	}
	return refs
}

func (m *merger) missingCollector(t *Telemetry) []string {
	name, port, isService := t.CollectorService()
	if !isService {
		return nil
	}
	if collector := m.Backend(Target{Service: name}); collector != nil {
		if _, has := collector.port(port); has {
			return nil
		}
	}
	return []string{fmt.Sprintf("spans are dropped, because no cluster exports the collector %s with TCP port %d", name, port)}
}
