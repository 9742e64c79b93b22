package replication

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// An older release rejects an unknown kind of health check, which would break its replication stream. So an HTTPS check is sent
// as a TCP check, with the real kind in Detail. A receiver that drops Detail, or does not know the kind in it, must get that TCP
// check.
func TestHealthChecksAreCompatibleAcrossReleases(t *testing.T) {
	r := endpointSet("web", 1)
	r.Set.Check = &catalog.Check{Interval: time.Second, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 1}
	r.Set.Check.Ask(catalog.CheckHTTP, catalog.CheckDetail{TLS: true, Status: "401"})
	plain := *r.Set.Check
	plain.Detail = catalog.CheckDetail{}
	for name, asReceived := range map[string]func(*pb.Check){
		"an older build":                     func(c *pb.Check) { c.Detail = nil },
		"a kind that only newer builds know": func(c *pb.Check) { c.Detail.Kind = 99 },
	} {
		sent := overWire(t, RecordToPB(&r))
		asReceived(sent.GetSet().GetCheck())
		got, err := RecordFromPB(sent)
		if err != nil || *got.Set.Check != plain || got.Set.Check.Kind != catalog.CheckTCP {
			t.Errorf("%s: expected a check by a TCP connection, found %+v, %v", name, got.Set.Check, err)
		}
	}
}
