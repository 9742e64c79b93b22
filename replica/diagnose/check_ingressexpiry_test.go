package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/ingresscheck"
)

// withExpiryElsewhere returns a setup in which cluster eu-1 reports that the certificate shop/a expires after in. The
// certificate is a file of the Envoy at the given address, or a Kubernetes Secret if the address is zero.
func withExpiryElsewhere(envoy netip.Addr, in time.Duration) func(*View) {
	name := traffic.Name{Namespace: "shop", Name: "a"}
	stored := []ingresscheck.ClusterExpiries{{
		Region:       "eu-central",
		Cluster:      "eu-1",
		Certificates: []ingresscheck.Expiring{{Name: name, At: noon.Add(in), Gateway: name, Envoy: envoy}},
	}}
	return func(v *View) {
		v.Features = append(v.Features, ingresscheck.FederationSnapshot{
			Snapshot: ingresscheck.Snapshot{Source: fakeIngress{}},
			Expiries: func() []ingresscheck.ClusterExpiries { return stored },
		})
	}
}

var _ = registerCases(
	problemCase{
		name:  "a certificate file expires in another region",
		setup: withExpiryElsewhere(netip.MustParseAddr("10.0.0.9"), time.Hour),
		want: []finding{{
			Severity: "warning",
			Code:     "ingress-certificate-expiring",
			Subject:  "certificate shop/a of the Envoy at 10.0.0.9 in region eu-central",
		}},
		wantText: "replace tls.crt",
	},
	problemCase{
		name:     "a Secret has expired in another region",
		setup:    withExpiryElsewhere(netip.Addr{}, -time.Hour),
		want:     []finding{{Severity: "error", Code: "ingress-certificate-expiring", Subject: "Secret shop/a in cluster eu-1"}},
		wantText: "it expired at",
	},
)
