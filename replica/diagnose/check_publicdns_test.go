package diagnose

import (
	"net/netip"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/publicdns"
)

// withPublicDNS returns a setup in which replica a serves the public zone app.example.com, and change adds the fault.
func withPublicDNS(change func(*publicdns.Snapshot)) func(*View) {
	return func(v *View) {
		clients := map[string][]netip.Prefix{"eu-central": nil}
		s := publicdns.Snapshot{Config: publiczone.Config{Zone: "app.example.com", Clients: clients}, Replica: "a"}
		change(&s)
		v.Features = append(v.Features, s)
	}
}

var _ = registerCases([]problemCase{{
	name:  "public DNS works",
	setup: withPublicDNS(func(*publicdns.Snapshot) {}),
}, {
	name:     "the port of public DNS is taken",
	setup:    withPublicDNS(func(s *publicdns.Snapshot) { s.Obstacles = []string{"port 53 is in use"} }),
	want:     []finding{{Severity: "error", Code: "public-dns-not-listening", Subject: "replica a"}},
	wantText: "port 53 is in use",
}, {
	name: "a host name is refused",
	setup: withPublicDNS(func(s *publicdns.Snapshot) {
		s.Refusals = []publicdns.Refusal{{
			Gateway: traffic.Name{Namespace: "shop", Name: "web"},
			Host:    "www.app.example.com",
			Reason:  "it is taken",
		}}
	}),
	want:     []finding{{Severity: "warning", Code: "public-name-refused", Subject: "Gateway shop/web"}},
	wantText: "www.app.example.com is not published: it is taken",
}, {
	name: "a gateway lacks its certificate",
	setup: withPublicDNS(func(s *publicdns.Snapshot) {
		s.Defects = map[traffic.Name][]string{{Namespace: "shop", Name: "web"}: {"it cannot load its files"}}
	}),
	want:     []finding{{Severity: "warning", Code: "public-gateway-degraded", Subject: "Gateway shop/web"}},
	wantText: "it cannot load its files",
}, {
	name: "two regions publish the addresses of a Gateway",
	setup: withPublicDNS(func(s *publicdns.Snapshot) {
		s.SharedAddresses = map[traffic.Name][]string{{Namespace: "shop", Name: "web"}: {"203.0.113.1"}}
	}),
	want:     []finding{{Severity: "warning", Code: "public-address-shared", Subject: "Gateway shop/web"}},
	wantText: "--advertise",
}, {
	name:     "a region of its clients is misspelt",
	setup:    withPublicDNS(func(s *publicdns.Snapshot) { s.Config.Clients["eu-centrl"] = nil }),
	want:     []finding{{Severity: "warning", Code: "public-dns-unknown-region", Subject: "replica a"}},
	wantText: "it lists eu-centrl,",
}}...)
