package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/leases"
)

// withLeases returns a setup in which machines of cluster west-1 register shop/cart through leases, and change adds the fault.
// An endpoint is Held if it is kept although its lease is not renewed. WaitingSince dates a change that is not published yet.
func withLeases(change func(s *leases.Snapshot, now time.Time)) func(*View) {
	return func(v *View) {
		s := leases.Snapshot{
			Cluster:  "west-1",
			Services: []leases.ServiceState{{Name: catalog.ServiceName{Namespace: "shop", Name: "cart"}}},
		}
		change(&s, v.Now)
		v.Features = append(v.Features, s)
	}
}

var _ = registerCases([]problemCase{{
	name: "machines are reconnecting",
	setup: withLeases(func(s *leases.Snapshot, now time.Time) {
		s.Services[0].Held = []leases.Held{{Endpoint: "10.0.0.7:80", Since: now.Add(-5 * time.Second)}}
		s.Services[0].WaitingSince = now.Add(-time.Second)
	}),
}, {
	name: "a machine has not returned",
	setup: withLeases(func(s *leases.Snapshot, now time.Time) {
		s.Services[0].Held = []leases.Held{{Endpoint: "10.0.0.7:80", Since: now.Add(-time.Minute), Failing: true}}
	}),
	want:     []finding{{Severity: "warning", Code: "lease-not-renewed", Subject: "service shop/cart in cluster west-1"}},
	wantText: "no renewals for 10.0.0.7:80",
}, {
	name:     "a registration cannot be written",
	setup:    withLeases(func(s *leases.Snapshot, now time.Time) { s.Services[0].WaitingSince = now.Add(-time.Minute) }),
	want:     []finding{{Severity: "error", Code: "registration-not-published", Subject: "service shop/cart in cluster west-1"}},
	wantText: "still waiting",
}, {
	name: "a registration is refused",
	setup: withLeases(func(s *leases.Snapshot, _ time.Time) {
		key := lease.Key{Service: s.Services[0].Name, Endpoint: netip.MustParseAddrPort("10.0.0.7:80")}
		s.Refused = []lease.Refusal{{Key: key, Reason: "it is taken"}}
	}),
	want:     []finding{{Severity: "warning", Code: "registration-refused", Subject: "service shop/cart in cluster west-1"}},
	wantText: "10.0.0.7:80 is not registered: it is taken",
}}...)
