package eastwest

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
)

// forgetEvery is how often the authority region looks for the gateways of removed regions.
const forgetEvery = 10 * time.Second

// Feature returns what a replica runs for gateways. The registrar and the leader use the same monitor.
func Feature(registrar *Registrar, leader *Leader) feature.Feature {
	m := leader.Monitor
	return feature.Feature{
		Run:  []func(context.Context) error{m.Run, registrar.Run},
		Lead: leader.Run,
		Tasks: []feature.Task{
			{Name: "delete the gateways of removed regions", Every: forgetEvery, OnlyAfterChange: true, Do: leader.ForgetRemoved},
		},
		Snapshot: func() feature.Snapshot {
			return NewSnapshot(m.catalog.Conditions().Topology, m.GatewayDetail, m.PathDetail)
		},
	}
}

// Snapshot has the details of this replica's probes: of gateways by name, and of paths by region.
type Snapshot struct {
	Gateways, Paths map[string]Probe
}

// Probe says since when a gateway or a path has been in its state, and why its last probe failed.
type Probe struct {
	Since time.Time
	Error string
}

// NewSnapshot asks for the details of each gateway and path. It is empty if any argument is nil.
func NewSnapshot(t *catalog.Topology, gateway, path func(name string) (since time.Time, lastError string)) *Snapshot {
	s := &Snapshot{Gateways: map[string]Probe{}, Paths: map[string]Probe{}}
	if t == nil || gateway == nil || path == nil {
		return s
	}
	for name := range t.Health {
		since, lastError := gateway(name)
		s.Gateways[name] = Probe{since, lastError}
	}
	for region := range t.Paths {
		since, lastError := path(region)
		s.Paths[region] = Probe{since, lastError}
	}
	return s
}
