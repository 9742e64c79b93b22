package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/machine/lease"
	"github.com/federator/federator/internal/machine/leases"
)

func withLeases(change func(s *leases.Snapshot, now time.Time)) func(*View) {
	return func(v *View) {
		s := leases.Snapshot{Cluster: "west-1", Services: []leases.ServiceState{{Name: catalog.ServiceName{Namespace: "shop", Name: "cart"}}}}
		change(&s, v.Now)
		v.Features = append(v.Features, s)
	}
}

var _ = provoke([]problemCase{
	{"machines are reconnecting", withLeases(func(s *leases.Snapshot, now time.Time) {
		s.Services[0].Held = []leases.Held{{Endpoint: "10.0.0.7:80", Since: now.Add(-5 * time.Second)}}
		s.Services[0].WaitingSince = now.Add(-time.Second)
	}), "", ""},
	{"a machine has not returned", withLeases(func(s *leases.Snapshot, now time.Time) {
		s.Services[0].Held = []leases.Held{{Endpoint: "10.0.0.7:80", Since: now.Add(-time.Minute), Failing: true}}
	}), "warning lease-not-renewed service shop/cart in cluster west-1", "no renewals for 10.0.0.7:80"},
	{"a registration cannot be written", withLeases(func(s *leases.Snapshot, now time.Time) { s.Services[0].WaitingSince = now.Add(-time.Minute) }),
		"error registration-not-published service shop/cart in cluster west-1", "still waiting"},
	{"a registration is refused", withLeases(func(s *leases.Snapshot, _ time.Time) {
		key := lease.Key{Service: s.Services[0].Name, Endpoint: netip.MustParseAddrPort("10.0.0.7:80")}
		s.Refused = []lease.Refusal{{Key: key, Reason: "it is taken"}}
	}), "warning registration-refused service shop/cart in cluster west-1", "10.0.0.7:80 is not registered: it is taken"},
}...)
