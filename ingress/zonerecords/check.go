package zonerecords

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codePublicRecordRefused = problem.PublicDNS.Declare("public-record-refused", problem.Warning, "DNSRecord is not served",
	problem.See("../ingress/acme.md#static-records"))

type snapshot struct{ table *Table }

// Examine implements [feature.Snapshot].
func (s snapshot) Examine(f *feature.Facts) []feature.Problem {
	reasons := map[string]string{}
	if c := s.table.current.Load(); c != nil {
		maps.Copy(reasons, c.refused)
		for name, relative := range c.aliases {
			if holder := publiczone.Holder(s.table.Catalog, relative); holder != "" {
				reasons[name] = "a Gateway in namespace " + holder + " has its name, which therefore cannot be an alias"
			}
		}
	}
	return examine(f, reasons, "correct the record")
}

// withoutZone is the snapshot of a replica that has no public zone.
type withoutZone struct{}

// Examine implements [feature.Snapshot].
func (withoutZone) Examine(f *feature.Facts) []feature.Problem {
	reasons := map[string]string{}
	for _, o := range f.Living(staticKind) {
		reasons[o.Name] = "the replicas of region " + f.Region + " have no public zone"
	}
	return examine(f, reasons, "set publicDNS.zone on every replica to serve the record")
}

func examine(f *feature.Facts, reasons map[string]string, action string) (out []feature.Problem) {
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		out = append(out, feature.Problem{
			Code:     codePublicRecordRefused,
			Subject:  "dnsrecord/" + name,
			Affects:  feature.OfRegion(f.Region),
			Expected: "the public zone has its records",
			Found:    reasons[name],
			Action:   action + "; see it with: federator get dnsrecord " + name,
		})
	}
	return out
}
