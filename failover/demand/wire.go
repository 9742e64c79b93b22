package demand

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/internal/brief"
)

// Limits of what another replica sends.
const (
	maxRate            = 1_000_000_000
	maxRatesPerService = 256
	maxProblemBytes    = 400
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

func (e encoder) add(k key, rate float64, problem string) {
	encoded := &demandpb.Rate{
		Region:            k.client.Region,
		Zone:              k.client.Zone,
		RequestsPerSecond: min(rate, maxRate),
		Source:            uint32(k.source),
		Problem:           problem,
	}
	if k.version.Name != "" {
		encoded.Version = k.version.String()
	}
	s := e.service(k.service)
	s.Rates = append(s.Rates, encoded)
}

func (e encoder) list() []*demandpb.ServiceRates { return slices.Collect(maps.Values(e)) }

// decode calls add for each rate of a service, except those that no replica would send.
func decode(s *demandpb.ServiceRates, add func(k key, rate float64, problem string)) (name catalog.ServiceName, valid bool) {
	name, err := catalog.ParseServiceName(s.GetService())
	if err != nil {
		return name, false
	}
	for _, r := range s.GetRates()[:min(len(s.GetRates()), maxRatesPerService)] {
		k := key{service: name, client: catalog.Locality{Region: r.GetRegion(), Zone: r.GetZone()}, source: catalog.DemandSource(r.GetSource())}
		if r.GetVersion() != "" {
			if k.version, err = catalog.ParseServiceName(r.GetVersion()); err != nil {
				continue
			}
		}
		rate := r.GetRequestsPerSecond()
		hasValidRate := rate > 0 && rate <= maxRate || rate == 0 && k.source != catalog.Reported
		hasValidClient := isLabel(k.client.Region) && (k.client.Zone == "" || isLabel(k.client.Zone))
		if hasValidRate && hasValidClient && r.GetSource() <= uint32(catalog.Overdue) {
			add(k, rate, printable(r.GetProblem()))
		}
	}
	return name, true
}

// printable shortens the text of a server, and removes its control characters.
func printable(text string) string {
	keep := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}
	return brief.Clip(strings.Map(keep, text), maxProblemBytes, "...")
}

func isLabel(s string) bool { return catalog.ValidateLabel("", s) == nil }
