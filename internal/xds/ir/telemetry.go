package ir

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// updateObserved records the telemetry of a service, which is nil if it has none. The caller holds the
// view's mutex, and has added all other topics to changed.
func (v *View) updateObserved(name catalog.ServiceName, t *traffic.TelemetrySettings, changed map[Topic]bool) {
	was := v.observed[name]
	Put(v.observed, name, t)
	reconfigured := changed[Topic{Aspect: ConfigOf, Service: name}]
	if (was != nil || t != nil) && (reconfigured || changed[Topic{Aspect: AnyInbound}]) {
		changed[Topic{Aspect: AnyTelemetry}] = true
	}
	if !reconfigured || changed[Topic{Aspect: AnyTelemetry}] {
		return
	}
	for _, other := range v.observed {
		if collector, _, ok := other.CollectorService(); ok && collector == traffic.Name(name) {
			changed[Topic{Aspect: AnyTelemetry}] = true
			return
		}
	}
}

// ObservedAmong is [View.Matching] for the services with telemetry.
func (v *View) ObservedAmong(patterns []string) (all []*Service) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for name := range v.observed {
		listed := slices.Contains(patterns, Wildcard) || slices.Contains(patterns, name.Namespace+"/*") || slices.Contains(patterns, name.String())
		if s := v.services[name]; listed && s != nil && s.Telemetry != nil {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *Service) int { return a.Name.Compare(b.Name) })
	return all
}

// TelemetryAt returns the service whose telemetry a server records, its settings, and the ports that lead to the
// server. The settings are nil if there is no such service. A policy applies only to servers that run in its own
// namespace. If several services share the port, the first by name decides.
func (v *View) TelemetryAt(id string, at netip.AddrPort) (catalog.ServiceName, *traffic.TelemetrySettings, []access.Port) {
	_, namespace := WorkloadName(id)
	v.mu.RLock()
	defer v.mu.RUnlock()
	for _, name := range slices.SortedFunc(maps.Keys(v.observed), catalog.ServiceName.Compare) {
		if name.Namespace != namespace {
			continue
		}
		if ports, _ := v.inbounds[name].portsOf(id, at); len(ports) > 0 {
			return name, v.observed[name], ports
		}
	}
	return catalog.ServiceName{}, nil, nil
}
