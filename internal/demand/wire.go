package demand

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/demandpb"
)

// Limits of what another replica sends.
const (
	maxRate            = 1_000_000_000
	maxRatesPerService = 256
)

// encoder groups rates by service.
type encoder map[catalog.ServiceName]*demandpb.ServiceRates

func (e encoder) service(name catalog.ServiceName) *demandpb.ServiceRates {
	s := e[name]
	if s == nil {
		s = &demandpb.ServiceRates{Service: name.String()}
		e[name] = s
	}
	return s
}

func (e encoder) add(k key, rate float64) {
	encoded := &demandpb.Rate{Region: k.client.Region, Zone: k.client.Zone, RequestsPerSecond: min(rate, maxRate)}
	if k.version.Name != "" {
		encoded.Version = k.version.String()
	}
	s := e.service(k.service)
	s.Rates = append(s.Rates, encoded)
}

func (e encoder) list() []*demandpb.ServiceRates { return slices.Collect(maps.Values(e)) }

// decode calls add for each rate of a service, except those that no replica would send.
func decode(s *demandpb.ServiceRates, add func(key, float64)) (name catalog.ServiceName, valid bool) {
	name, err := catalog.ParseServiceName(s.GetService())
	if err != nil {
		return name, false
	}
	for _, r := range s.GetRates()[:min(len(s.GetRates()), maxRatesPerService)] {
		k := key{service: name, client: catalog.Locality{Region: r.GetRegion(), Zone: r.GetZone()}}
		if r.GetVersion() != "" {
			if k.version, err = catalog.ParseServiceName(r.GetVersion()); err != nil {
				continue
			}
		}
		rate := r.GetRequestsPerSecond()
		if rate > 0 && rate <= maxRate && isLabel(k.client.Region) && (k.client.Zone == "" || isLabel(k.client.Zone)) {
			add(k, rate)
		}
	}
	return name, true
}

func isLabel(s string) bool { return catalog.ValidateLabel("", s) == nil }
