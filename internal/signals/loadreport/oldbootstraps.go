package loadreport

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
)

// UnknownEncryption returns a line if Envoys without golden signals have recently called a service, or any if it is zero.
func (s *Store) UnknownEncryption(service catalog.ServiceName) (gaps []string) {
	var names []string
	for to, rates := range s.Totals() {
		if rates.counts.tries > 0 && (service == allServices || service == to.Service) {
			names = append(names, to.Service.String())
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"the plaintext calls to " + brief.List(slices.Compact(names), feature.MaxListed) + " are unknown, " +
		"because Envoys with an old bootstrap do not report their encryption; federator check lists them"}
}
