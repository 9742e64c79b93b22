package publicdns

import (
	"log/slog"
	"sync/atomic"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/zonerecords"
)

// Zone is a replica's part in public DNS, apart from the server that answers for it.
type Zone struct {
	Replicas Replicas
	// Source has no zone if none is configured.
	Source Source
	// Records are those besides the addresses.
	Records *zonerecords.Table

	config publiczone.Config
	log    *slog.Logger
	// obstacles say where the server cannot listen.
	obstacles atomic.Pointer[[]string]
}

// NewZone connects the parts. gateways are those that the replica serves.
func NewZone(config publiczone.Config, replicas Replicas, gateways ingress.Directory, c *catalog.Catalog, log *slog.Logger) *Zone {
	z := &Zone{Replicas: replicas, config: config, log: log}
	z.Records = &zonerecords.Table{Zone: config.Zone, Catalog: c}
	z.Source = Source{
		Zone:      config.Zone,
		Region:    replicas.Self.Region,
		Cluster:   replicas.Self.Cluster,
		Directory: gateways,
		Catalog:   c,
		Envoys:    z.Replicas.Envoys,
	}
	return z
}

// SetObstacles notes why the server cannot listen at some of its addresses.
func (z *Zone) SetObstacles(obstacles []string) {
	if before := z.obstacles.Swap(&obstacles); before == nil && len(obstacles) > 0 {
		z.log.Error("public DNS cannot listen; retrying while everything else runs", "reason", obstacles[0])
	}
}

// Feature returns what a replica runs and serves for the zone.
func (z *Zone) Feature() feature.Feature {
	f := feature.Feature{Register: z.Replicas.Register, Snapshot: z.snapshot}
	if z.config.Zone != "" {
		f.Run = append(f.Run, Remote{Zone: z.config.Zone, Catalog: z.Source.Catalog}.Run)
	}
	return f
}

func (z *Zone) snapshot() feature.Snapshot {
	s := Snapshot{Config: z.config, Replica: z.Replicas.Self.Name, Report: z.Source.Report()}
	if obstacles := z.obstacles.Load(); obstacles != nil {
		s.Obstacles = *obstacles
	}
	return s
}
