package ir

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

// limitEjection sets how many endpoints gRPC may eject from each cluster with outlier detection.
//
// gRPC counts every status but OK as a failure, has no panic mode, and ejects one endpoint however low the
// limit is. Routine answers such as NOT_FOUND could therefore take away a service's only endpoint, or move the
// share of a version to another one. The limit leaves each cluster one endpoint of its own.
func (s *Service) limitEjection(trustDomain string) {
	for name, spec := range s.Clusters {
		if o := spec.Settings.OutlierDetection; o == nil || o.FailurePercentage == nil {
			continue
		}
		spec.EjectablePercent = traffic.MaxGRPCEjectionPercent
		in := s.Input
		in.Reporting = true
		for _, in.Client = range s.localZones() {
			list := s.ListEndpoints(name, in, trustDomain)
			spec.EjectablePercent = min(spec.EjectablePercent, uint32(100*max(0, list.own-1)/max(1, len(list.listed))))
		}
		s.Clusters[name] = spec
	}
}

// localZones returns the replica's region, and its zones with endpoints. A policy can keep clients in their zone.
func (s *Service) localZones() []catalog.Locality {
	region := s.Input.Conditions.Region
	zones, seen := []catalog.Locality{{Region: region}}, map[string]bool{"": true}
	for _, b := range s.Input.Service.Backends {
		for i := 0; b.Region == region && i < len(b.Set.Endpoints); i++ {
			if zone := b.Set.Endpoints[i].Zone; !seen[zone] {
				seen[zone], zones = true, append(zones, catalog.Locality{Region: region, Zone: zone})
			}
		}
	}
	return zones
}
