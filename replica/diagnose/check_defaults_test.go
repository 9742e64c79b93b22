package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/replica/policycheck"
)

const strictFederation = `{"mtls": {"mode": "Strict"}}`

// withDefault adds the FederationPolicy "all", whose settings are the defaults for every service.
func withDefault(v *View, spec string) {
	v.Conditions.Defaults = defaults.NewSet([]*defaults.Object{defaults.Decode("federationpolicy", "all", []byte(spec))})
}

// withAnonymousService adds the FederationPolicy spec, and the service shop/legacy at 10.7.0.1:80, which declares no identity.
// servers are the connected xDS clients.
func withAnonymousService(v *View, spec string, servers ...*pb.XDSClient) {
	addMTLSService(v, "legacy").Backends[0].Set.Identities = nil
	v.Conditions.MTLS = nil
	withDefault(v, spec)
	snapshotOf[*policycheck.Ports](v).Replicas = []*pb.XDSServer{{Clients: servers}}
}

// withGatewayOfLegacy makes mTLS strict everywhere, and declares shop/legacy to be the service of an egress gateway.
func withGatewayOfLegacy(v *View) {
	withAnonymousService(v, strictFederation)
	v.Objects = append(v.Objects, &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: "egressgateway", Name: "exit"},
		Spec:      []byte(`{"service": "shop/legacy", "namespaces": ["*"], "regions": [{"name": "us-west", "exitAddresses": ["203.0.113.7"]}]}`),
	})
}

var _ = registerCases(
	problemCase{
		name:     "a default is unreadable",
		setup:    func(v *View) { withDefault(v, `{"traffic": {"later": 1}}`) },
		want:     []finding{{Severity: "error", Code: "default-invalid", Subject: "federationpolicy/all"}},
		wantText: "later",
	},
	problemCase{
		name:     "a default misspells a region",
		setup:    func(v *View) { withDefault(v, `{"regions": ["us-wset"], "telemetry": {}}`) },
		want:     []finding{{Severity: "error", Code: "default-ineffective", Subject: "federationpolicy/all"}},
		wantText: "us-wset",
	},
	problemCase{
		name:     "a server without a sidecar cannot enforce strict mTLS",
		setup:    func(v *View) { withAnonymousService(v, strictFederation) },
		want:     []finding{{Severity: "warning", Code: "mtls-not-enforced", Subject: "service shop/legacy"}},
		wantText: "10.7.0.1:80",
	},
	problemCase{
		name:     "an egress gateway names a service that lacks the tunnel port",
		setup:    withGatewayOfLegacy,
		want:     []finding{{Severity: "warning", Code: "mtls-not-enforced", Subject: "service shop/legacy"}},
		wantText: "10.7.0.1:80",
	},
	problemCase{
		name: "a server without an identity is an egress gateway",
		setup: func(v *View) {
			withGatewayOfLegacy(v)
			for _, s := range v.Services {
				if s.Name.Name == "legacy" {
					s.Ports = []catalog.Port{{Name: s.Ports[0].Name, Number: gateway.TunnelPort, Protocol: catalog.TCP}}
				}
			}
		},
	},
	problemCase{
		name: "a server without an identity is exempt",
		setup: func(v *View) {
			withAnonymousService(v, `{"mtls": {"mode": "Strict", "exempt": [{"service": "shop/legacy"}]}}`)
		},
	},
	problemCase{
		name: "a strict xDS server has no declared identity",
		setup: func(v *View) {
			server := &pb.XDSClient{Address: "10.7.0.1:51000", Targets: []*pb.XDSTarget{{Name: "[::]:80", Role: "server"}}}
			withAnonymousService(v, strictFederation, server)
		},
		want:     []finding{{Severity: "error", Code: "mtls-identities-missing", Subject: "service shop/legacy"}},
		wantText: "identities",
	},
)
