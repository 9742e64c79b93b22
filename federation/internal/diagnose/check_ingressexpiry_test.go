package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/policy/traffic"
)

func withExpiryElsewhere(envoy netip.Addr, in time.Duration) func(*View) {
	name := traffic.Name{Namespace: "shop", Name: "a"}
	stored := []ingresscheck.ClusterExpiries{{
		Region:       "eu-central",
		Cluster:      "eu-1",
		Certificates: []ingresscheck.Expiring{{Name: name, At: noon.Add(in), Gateway: name, Envoy: envoy}},
	}}
	return func(v *View) {
		v.Features = append(v.Features, ingresscheck.FederationSnapshot{
			Snapshot: ingresscheck.Snapshot{Source: ingressVerdicts{}},
			Expiries: func() []ingresscheck.ClusterExpiries { return stored },
		})
	}
}

var _ = provoke(
	problemCase{"a certificate file expires in another region", withExpiryElsewhere(netip.MustParseAddr("10.0.0.9"), time.Hour),
		"warning ingress-certificate-expiring certificate shop/a of the Envoy at 10.0.0.9 in region eu-central", "replace tls.crt"},
	problemCase{"a Secret has expired in another region", withExpiryElsewhere(netip.Addr{}, -time.Hour),
		"error ingress-certificate-expiring Secret shop/a in cluster eu-1", "it expired at"},
)
