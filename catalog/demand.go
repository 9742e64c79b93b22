package catalog

import "slices"

// Demand is the rate at which the clients in one locality call a service, wherever their requests go.
type Demand struct {
	Client Locality
	// Version is the backend to which a route or a rollout sends the requests, or zero for the service itself.
	Version           ServiceName
	RequestsPerSecond uint32
	Source            DemandSource
	// Problem says why a [Queried] rate is unknown. The rate is then the last known one.
	Problem string
}

// DemandSource says how a demand is known.
type DemandSource uint8

// The sources. The clients of all but the first are a whole region, and their entries exist even without a rate.
const (
	// Reported demand comes from load reports.
	Reported DemandSource = iota
	// Queried demand comes from a [LoadQuery].
	Queried
	// LookedUp has no rate. It says that clients have looked the service up in DNS, and so may call it without reporting that.
	LookedUp
	// Overdue has no rate. Its Problem says why the query fails, while the last [Queried] rate still counts as known.
	Overdue
)

// SetDemand replaces the demand of the given services, and keeps that of all others. An empty list
// removes it. The caller must not change the lists afterwards.
//
// Demand is not a record of a region. It changes too often for the Raft log, and is worthless when it is old.
func (c *Catalog) SetDemand(demand map[ServiceName][]Demand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	dirty := newDirty()
	for name, list := range demand {
		if slices.Equal(c.composer.demand[name], list) {
			continue
		}
		c.composer.demand[name] = list
		if len(list) == 0 {
			delete(c.composer.demand, name)
		}
		dirty.services[name] = struct{}{}
	}
	c.rebuildExisting(dirty)
}

func (m *composer) withDemand(s *Service) *Service {
	if s == nil || len(m.demand[s.Name]) == 0 {
		return s
	}
	measured := *s
	measured.Demand = m.demand[s.Name]
	return &measured
}
