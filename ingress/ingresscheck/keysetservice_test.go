package ingresscheck

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/api/keysetspb"
)

func TestOnlyCurrentReportsOfAGatewayAboutItsOwnKeySetsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		used, unused := edgepolicy.JWKS{URL: "https://a.example/keys"}, edgepolicy.JWKS{URL: "https://b.example/keys"}
		policy := &edgepolicy.Resolved{Spec: &edgepolicy.Policy{JWT: &edgepolicy.JWT{Providers: []edgepolicy.Provider{{JWKS: used}}}}}
		hosts := []*ingress.Host{{Rules: []*ingress.Rule{{Edge: &edgepolicy.Effective{Tokens: []*edgepolicy.Resolved{policy}}}}}}
		gateways := map[string]*ingress.Gateway{
			"shop/public": {Ports: []*ingress.Port{{Listeners: []*ingress.Listener{{Hosts: hosts}}}}},
			"shop/other":  {},
		}
		var account string
		s := NewKeySetReports(KeySetConfig{
			Gateway:  func(name traffic.Name) *ingress.Gateway { return gateways[name.String()] },
			Siblings: func() []grpc.ClientConnInterface { return nil },
			Caller:   func(context.Context) identity.ID { return identity.WorkloadID("example", "shop", account) },
		})
		expect := func(what, want string) {
			t.Helper()
			found := ""
			for _, f := range s.Failures() {
				found += fmt.Sprint(f.Envoys, f.HasKeys)
			}
			if found != want {
				t.Errorf("%s: expected %q, found %q", what, want, found)
			}
		}
		for _, step := range []struct {
			what, account string
			keySet        edgepolicy.JWKS
			envoy, status string
			hasKeys       bool
			want          string
		}{
			{"a workload", "public", used, "192.0.2.1", "503", true, ""},
			{"another Gateway", ingress.Account("other"), used, "192.0.2.1", "503", true, ""},
			{"a key set of no policy", ingress.Account("public"), unused, "192.0.2.1", "503", true, ""},
			{"no address", ingress.Account("public"), used, "text", "503", true, ""},
			{"a failure", ingress.Account("public"), used, "192.0.2.1", "503", true, "[192.0.2.1] true"},
			{"an Envoy without keys", ingress.Account("public"), used, "192.0.2.2", "503", false, "[192.0.2.1 192.0.2.2] false"},
			{"its success", ingress.Account("public"), used, "192.0.2.2", "", true, "[192.0.2.1] true"},
		} {
			account = step.account
			report := &keysetspb.ReportRequest{KeySet: step.keySet.ID(), Envoy: step.envoy, Status: step.status, HasKeys: step.hasKeys}
			_, _ = s.Report(t.Context(), report)
			expect(step.what, step.want)
		}
		time.Sleep(reportValid + time.Second)
		expect("an Envoy that has ended", "")
	})
}
