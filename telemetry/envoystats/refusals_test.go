package envoystats_test

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

func TestReportsThatFollowARemovalKeepTheirCause(t *testing.T) {
	s := xdsserver.New(t)
	set := xdsserver.Set("shop/web", "west", "10.0.0.1:80")
	s.Export(set)
	s.Object(catalog.KindAccessPolicy, "shop/web", access.Policy{DefaultDeny: true})
	view := ir.NewView(s.Catalog, xdsserver.TrustDomain)
	r := envoystats.NewReader(view, nil)
	start := time.Now()
	expect := func(after time.Duration, series string, want signals.Cause) {
		t.Helper()
		view.Take(catalog.Changes{All: true}, time.Now())
		var found signals.Cause
		for _, row := range read(r, start.Add(after), xdsserver.Counter("golden.failed.of.web.shop:80|"+series, 1)).Rows {
			found = row.Cause
		}
		if found != want {
			t.Errorf("after %s: expected %q, found %q", after, want, found)
		}
	}
	const reset, nowhere = "west/west-1||closed.WHY.reset", "|,UH.WHY.closed"
	expect(0, reset, signals.Denied)
	s.Object(catalog.KindAccessPolicy, "shop/web", nil)
	expect(5*time.Second, reset, signals.Denied)
	expect(time.Minute, reset, signals.Closed)
	s.Withdraw(set)
	expect(2*time.Minute, nowhere, signals.NoEndpoint)
	expect(time.Hour, nowhere, "")
}
