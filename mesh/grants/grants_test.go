package grants

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
)

func TestAGrantHasThePortsThatTheRulesAllow(t *testing.T) {
	service := &external.Service{
		Origin: traffic.Origin{Namespace: "shop", Name: "api"},
		Within: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		Spec: external.Spec{Via: "exit", Hosts: []string{"api.example"}, Ports: []external.Port{
			{Port: 80, Protocol: external.HTTP, TLS: &external.Origination{}}, {Port: 25, Protocol: external.TCP},
		}},
	}
	allow := func(network string, ports ...uint16) *sidecar.EgressRules {
		return &sidecar.EgressRules{Allow: []sidecar.EgressException{{Network: netip.MustParsePrefix(network), Ports: ports}}}
	}
	const whole = "[{exit shop api [api.example] [443] [192.0.2.0/24] [25]}]"
	for _, tt := range []struct {
		rules sidecar.Egress
		want  string
	}{
		{sidecar.Egress{}, whole},
		{sidecar.Egress{DryRun: &sidecar.EgressRules{}}, whole},
		{sidecar.Egress{Enforced: &sidecar.EgressRules{Services: []string{"api"}}}, whole},
		{sidecar.Egress{Enforced: allow("0.0.0.0/0", 443)}, "[{exit shop api [api.example] [443] [] []}]"},
		{sidecar.Egress{Enforced: allow("0.0.0.0/0", 80)}, "[]"},
		{sidecar.Egress{Enforced: allow("192.0.2.0/24")}, "[]"},
	} {
		if got := fmt.Sprint(Of([]*external.Service{service}, func(string) sidecar.Egress { return tt.rules })); got != tt.want {
			t.Errorf("%+v: got %s, want %s", tt.rules.Enforced, got, tt.want)
		}
	}
}
