package drill

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
)

func TestPlanAndWhatIfNameTheNeedForAPromotion(t *testing.T) {
	db := serviceIn("db", "us-west", "eu-central") // even a second server that takes writes is no place to go
	db.Primary = &catalog.Primary{Serving: "us-west"}
	db.Primary.Rehearsed = time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)
	for i := range db.Backends {
		db.Backends[i].Role = catalog.NotPrimary
		if db.Backends[i].Region == "us-west" {
			db.Backends[i].Role = catalog.IsPrimary
		}
	}
	w := newWorld(db, serviceIn("web", "us-west", "eu-central")).policy("shop/db", catalog.Policy{SingleWriter: true})
	plan := MakePlan(w, evacuation("us-west"))
	warns := func(f Finding) bool { return f.Code == NeedsPromotion && strings.Contains(f.Found, "2027-01-05") }
	if !slices.ContainsFunc(plan.Findings, warns) || len(plan.Unsafe()) > 0 {
		t.Errorf("the drill must be able to start, and warn of the promotion: %v", plan.Findings)
	}
	world := whatif.World{Services: w.Services, Conditions: w.Conditions}
	if got := world.Breaks(whatif.Outage{{Region: "us-west"}}); len(got) != 1 || got[0].Cause != whatif.Promotion {
		t.Errorf("the loss of the primary breaks %v", got)
	}
	if got := world.Breaks(whatif.Outage{{Region: "eu-central"}}); len(got) != 0 {
		t.Errorf("the loss of the standby breaks %v", got)
	}
}
