package replication

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/peering/pb"
)

// Older releases drop unknown fields, but an unknown kind of check would break their stream permanently.
func TestHealthChecksAreCompatibleAcrossReleases(t *testing.T) {
	r := set("web", 1)
	r.Set.Check = &catalog.Check{Interval: 1e9, Timeout: 1e9, HealthyThreshold: 1, UnhealthyThreshold: 1}
	r.Set.Check.Ask(catalog.CheckHTTP, catalog.CheckDetail{TLS: true, Status: "401"})
	for name, read := range map[string]func(*pb.Check){
		"an older build":                     func(c *pb.Check) { c.Detail = nil },
		"a kind that only newer builds know": func(c *pb.Check) { c.Detail.Kind = 99 },
	} {
		sent := overWire(t, RecordToPB(&r))
		read(sent.GetSet().GetCheck())
		got, err := RecordFromPB(sent)
		if err != nil || *got.Set.Check != *r.Set.Check.Plain() || got.Set.Check.Kind != catalog.CheckTCP {
			t.Errorf("%s: expected a check by a TCP connection, found %+v, %v", name, got.Set.Check, err)
		}
	}
}
