package ir

import (
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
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

// TelemetryAt is [serverport.Index.TelemetryAt] for the servers of this region.
func (v *View) TelemetryAt(id string, at netip.AddrPort) (catalog.ServiceName, *traffic.TelemetrySettings, []access.Port) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.servers.TelemetryAt(id, at)
}
