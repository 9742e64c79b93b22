package diagnose

import (
	"net/netip"

	"github.com/federator/federator/internal/ingress/publicdns"
	"github.com/federator/federator/internal/policy/publiczone"
	"github.com/federator/federator/internal/policy/traffic"
)

func withPublicDNS(change func(*publicdns.Snapshot)) func(*View) {
	return func(v *View) {
		clients := map[string][]netip.Prefix{"eu-central": nil}
		s := publicdns.Snapshot{Config: publiczone.Config{Zone: "app.example.com", Clients: clients}, Replica: "a"}
		change(&s)
		v.Features = append(v.Features, s)
	}
}

var _ = provoke([]problemCase{
	{"public DNS works", withPublicDNS(func(*publicdns.Snapshot) {}), "", ""},
	{"its port is taken", withPublicDNS(func(s *publicdns.Snapshot) { s.Obstacles = []string{"port 53 is in use"} }),
		"error public-dns-not-listening replica a", "port 53 is in use"},
	{"a host name is refused", withPublicDNS(func(s *publicdns.Snapshot) {
		s.Refusals = []publicdns.Refusal{{Gateway: traffic.Name{Namespace: "shop", Name: "web"}, Host: "www.app.example.com", Reason: "it is taken"}}
	}), "warning public-name-refused Gateway shop/web", "www.app.example.com is not published: it is taken"},
	{"a gateway lacks its certificate", withPublicDNS(func(s *publicdns.Snapshot) {
		s.Defects = map[traffic.Name][]string{{Namespace: "shop", Name: "web"}: {"it cannot load its files"}}
	}), "warning public-gateway-degraded Gateway shop/web", "it cannot load its files"},
	{"two regions publish the addresses of a Gateway", withPublicDNS(func(s *publicdns.Snapshot) {
		s.SharedAddresses = map[traffic.Name][]string{{Namespace: "shop", Name: "web"}: {"203.0.113.1"}}
	}), "warning public-address-shared Gateway shop/web", "--advertise"},
	{"a region of its clients is misspelt", withPublicDNS(func(s *publicdns.Snapshot) { s.Config.Clients["eu-centrl"] = nil }),
		"warning public-dns-unknown-region replica a", "it lists eu-centrl,"},
}...)
