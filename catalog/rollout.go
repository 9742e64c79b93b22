package catalog

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// A rollout moves the clients of a service, the parent, to the endpoints of another service, the backend: for example from
// shop/checkout to shop/checkout-v2. When it finishes, checkout-v2 is the "active backend", and answers under the parent's name.

// permittedBackend returns the exported endpoints of a backend that may answer for a parent, or nil. Their
// clusters must pass the export rules of both names.
func (m *composer) permittedBackend(parent ServiceName, backend traffic.Name) *Service {
	s := m.exported(ServiceName(backend))
	parentRules := m.rules.matching(parent)
	if s == nil || len(parentRules) == 0 {
		return s
	}
	return serviceOf(s.Name, slices.DeleteFunc(slices.Clone(s.Backends), func(b Backend) bool {
		return m.rules.refusing(parentRules, b.Region, b.Set.Cluster) != nil
	}))
}

// RolloutBackend returns the endpoints with which a backend would answer for a parent, or nil. If
// the backend is the parent, they are those that clusters export under its own name.
func (c *Catalog) RolloutBackend(parent, backend ServiceName) *Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.composer.permittedBackend(parent, traffic.Name(backend))
}

func renamed(s *Service, name ServiceName) *Service {
	if s == nil || s.Name == name {
		return s
	}
	out := *s
	out.Name = name
	return &out
}

// activeBackend returns a service with the endpoints of its active backend. It returns nil if the
// service answers for itself, or if that backend is not exported.
func (m *composer) activeBackend(name ServiceName) *Service {
	backend := m.rollouts.history(name).Active.Backend
	if ServiceName(backend) == name {
		return nil
	}
	return renamed(m.permittedBackend(name, backend), name)
}

// stableService returns a service with the endpoints of its current version, or nil. If no cluster exports that version any more
// during a rollout, it uses the new version's endpoints, so that the name still resolves.
func (m *composer) stableService(name ServiceName) *Service {
	s := cmp.Or(m.activeBackend(name), m.exported(name))
	if s == nil && m.grantedRollout(name) != "" {
		return renamed(m.permittedBackend(name, m.rollouts.history(name).Open(m.records.region).To()), name)
	}
	return s
}

// grantedRollout returns the ID of a service's rollout in progress (Open) if this region has agreed to it (Granted), or "".
func (m *composer) grantedRollout(name ServiceName) string {
	if v := m.rollouts.history(name).Open(m.records.region); v != nil && !v.Ballot(m.records.region).Granted.IsZero() {
		return v.ID
	}
	return ""
}

// withRollout adds the traffic splits of the rollout in progress to a service, which may be nil. A service with routes gets none.
// The new version is present at weight zero from the start, so that clients know its identities before they use it.
func (m *composer) withRollout(name ServiceName, s *Service) *Service {
	rollout := m.rollouts.history(name).Open(m.records.region)
	if s == nil || rollout == nil || s.Traffic != nil && len(s.Traffic.Rules) > 0 {
		return s
	}
	next := m.permittedBackend(name, rollout.To())
	if next == nil {
		return s
	}
	stable, out := *s, *s
	stable.Name = ServiceName(rollout.From)
	stable.Traffic = nil
	stable.Versions = nil
	out.Versions = map[traffic.Target]*Service{{Service: rollout.From}: &stable, {Service: rollout.To()}: next}
	out.Traffic = &traffic.Config{Policy: s.Traffic.ServicePolicy(), Telemetry: s.Traffic.ServiceTelemetry()}
	out.Traffic.Objective = s.Traffic.ServiceObjective()
	var numbers []uint16
	for _, p := range s.Ports {
		if !slices.Contains(numbers, p.Number) {
			numbers = append(numbers, p.Number)
			out.Traffic.Splits = append(out.Traffic.Splits, rolloutSplits(rollout, p.Number)...)
		}
	}
	if old := m.services.served(name); old != nil && old.Traffic.Equal(out.Traffic) {
		out.Traffic = old.Traffic // so that readers can compare pointers
	}
	return &out
}

// rolloutSplits returns the splits of a port: one for the clients of each region that has begun its
// steps, and one for all other clients.
func rolloutSplits(rollout *canary.View, port uint16) []traffic.Split {
	split := func(region string, percent uint32) traffic.Split {
		return traffic.Split{
			Origin: traffic.Origin{Kind: "Rollout", Namespace: rollout.Service.Namespace, Name: rollout.ID}, Port: port, ClientRegion: region,
			Backends: []traffic.Backend{
				{Service: rollout.From, Import: true, Port: port, Weight: 100 - percent},
				{Service: rollout.To(), Import: true, Port: port, Weight: percent},
			},
		}
	}
	splits := []traffic.Split{split("", 0)}
	for _, region := range rollout.Members {
		if percent := rollout.Percent(region); percent > 0 {
			splits = append(splits, split(region, uint32(percent)))
		}
	}
	return splits
}
