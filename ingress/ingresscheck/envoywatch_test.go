package ingresscheck

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/publicdns"
)

func TestWhenAGatewayHasLostItsEnvoys(t *testing.T) {
	edge := traffic.Name{Namespace: "shop", Name: "edge"}
	envoy := publicdns.Connection{Envoy: publicdns.Envoy{Gateway: edge, Status: netip.MustParseAddrPort("10.0.0.7:27445")}}
	// Each step takes five seconds. It has an Envoy (e), none (.), none and a dead replica (d), none and a new
	// owner (o), or no Gateway (x). The record then says that the Gateway is served (s), lost (L), or nothing (-).
	for name, c := range map[string]struct{ steps, want string }{
		"it has never had one":      {"....", "----"},
		"its Envoy restarts":        {"e..e..e", "sssssss"},
		"its Envoy dies":            {"e....e", "sssLLs"},
		"the Envoy's replica dies":  {"edddddddde", "ssssssssss"},
		"both die":                  {"edddddddddd", "ssssssssssL"},
		"the owner restarts":        {"eo.........", "ssssssssssL"},
		"a loss outlasts the owner": {"e...o.d", "sssLLLL"},
		"it is deleted":             {"e...x..", "sssL---"},
	} {
		var stored []Presence
		w := &EnvoyWatch{}
		now := time.Now()
		found := ""
		for _, step := range c.steps {
			gateways := []*ingress.Gateway{{Name: edge}}
			var envoys []publicdns.Connection
			switch step {
			case 'e':
				envoys = append(envoys, envoy)
			case 'o':
				w = &EnvoyWatch{}
			case 'x':
				gateways = nil
			}
			w.AllAlive = func() bool { return step != 'd' }
			now = now.Add(5 * time.Second)
			switch stored = w.observe(stored, gateways, envoys, now); {
			case len(stored) == 0:
				found += "-"
			case stored[0].Lost.IsZero():
				found += "s"
			default:
				found += "L"
			}
		}
		if found != c.want {
			t.Errorf("%s: expected %s, found %s", name, c.want, found)
		}
	}
}
