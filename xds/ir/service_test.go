package ir

import (
	"testing"

	"github.com/federator/federator/catalog"
)

func TestATargetLeadsToItsPort(t *testing.T) {
	o := Config{Name: checkout, MTLS: &catalog.MTLS{Redirect: map[uint16]uint16{81: 443, 70: 443}},
		Ports: []catalog.Port{{Name: "admin", Number: 1}, {Name: "api", Number: 80, AppProtocol: "grpc"}, {Name: "old", Number: 81}, {Name: "tls", Number: 443}}}
	for target, want := range map[string]string{
		"checkout.shop": "80", "Checkout.Shop.svc.clusterset.local.": "80", "checkout.shop.svc.clusterset.local:1": "1", "checkout.shop:admin": "1",
		"checkout.shop:old": "443", "checkout.shop:70": "443",
		"checkout.shop:2": "", "checkout": "", "shop/checkout": "", "checkout.shop.svc.cluster.local": "",
	} {
		found := ""
		if name, port := ParseTarget(target, "clusterset.local"); name == checkout {
			if p, ok := o.RoutedPort(port, "grpc"); ok {
				found = PortNumber(p)
			}
		}
		if found != want {
			t.Errorf("%s: expected port %q, found %q", target, want, found)
		}
	}
}
