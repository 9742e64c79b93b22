//go:build e2e

package xds

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/xdsserver"
)

// Java and Node report through the relay.
func TestLanguagesReportLoad(t *testing.T) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		var reported atomic.Uint64
		s.Reported = func(r lrs.Report) {
			for _, load := range r.Loads {
				if r.Caller == "spiffe://"+xdsserver.TrustDomain+"/ns/shop/sa/frontend" && load.Service.String() == "shop/checkout" && load.Locality.Region == "west" {
					reported.Add(load.Requests - load.Errors)
				}
			}
		}
		s.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "west")))
		c := l.client(t, l.bootstrap(t, s, "shop/frontend"))
		c.reaches(t, "west")
		await.Until(t, patience, "a load report", func() error {
			if _, _, err := c(); err != nil || reported.Load() == 0 {
				return fmt.Errorf("expected a report, found %d requests and the error %v", reported.Load(), err)
			}
			return nil
		})
	})
}
