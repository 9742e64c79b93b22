package diagnose

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/defaults"
	"github.com/federator/federator/internal/wiring/policycheck"
	"github.com/federator/federator/peering/pb"
)

const strictFederation = `{"mtls": {"mode": "Strict"}}`

func withDefault(v *View, spec string) {
	v.Conditions.Defaults = defaults.NewSet([]*defaults.Object{defaults.Decode("federationpolicy", "all", []byte(spec))})
}

// withAnonymousService adds a service whose server has neither a sidecar nor an identity.
func withAnonymousService(v *View, spec string, servers ...*pb.XDSClient) {
	securedService(v, "legacy").Backends[0].Set.Identities = nil
	v.Conditions.MTLS = nil
	withDefault(v, spec)
	snapshotOf[*policycheck.Ports](v).Replicas = []*pb.XDSServer{{Clients: servers}}
}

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
		want:     []finding{{Severity: "warning", Code: "default-ineffective", Subject: "federationpolicy/all"}},
		wantText: "us-wset",
	},
	problemCase{
		name:     "a server cannot be strict",
		setup:    func(v *View) { withAnonymousService(v, strictFederation) },
		want:     []finding{{Severity: "warning", Code: "mtls-not-enforced", Subject: "service shop/legacy"}},
		wantText: "10.7.0.1:80",
	},
	problemCase{
		name:     "an egress gateway names that service by mistake",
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
					s.Ports = []catalog.Port{{Name: s.Ports[0].Name, Number: 7441, Protocol: catalog.TCP}}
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
	problemCase{
		name: "a replica of another region ignores a default",
		setup: func(v *View) {
			v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "federationpolicy", Name: "all"}})
			v.member("eu-central-0").Replica.MaxProtocol = defaults.Protocol - 1
		},
		want:     []finding{{Severity: "error", Code: "route-old-replica", Subject: "replica eu-central/eu-central-0"}},
		wantText: "federationpolicy/all",
	},
)
